/** Creates the self-signed certificate of an ACME tls-alpn-01 challenge (RFC 8737 §3, RFC 8738 §6). */
import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import { type AcmeChallenge, addressBytes } from '@flotilla/shared';
import { der, DER_TAG, derSequence, type KeyPair, selfSign } from '@flotilla/shared/runtime';

/** The object identifier 2.5.29.17. */
const SUBJECT_ALT_NAME = Buffer.from('0603551d11', 'hex');
/** The object identifier 1.3.6.1.5.5.7.1.31. */
const ACME_IDENTIFIER = Buffer.from('06082b0601050507011f', 'hex');

export function challengeCertificate({ identifier, keyAuthorization }: AcmeChallenge): KeyPair {
  const name =
    isIP(identifier) === 0 ? der(DER_TAG.dnsName, identifier) : der(DER_TAG.ipAddress, addressBytes(identifier));
  const digest = createHash('sha256').update(keyAuthorization).digest();
  const critical = der(DER_TAG.boolean, Buffer.of(0xff));
  // The identifier may be too long for a common name.
  return selfSign('Flotilla ACME challenge', '000101000000Z', [
    derSequence(SUBJECT_ALT_NAME, der(DER_TAG.octetString, derSequence(name))),
    derSequence(ACME_IDENTIFIER, critical, der(DER_TAG.octetString, der(DER_TAG.octetString, digest))),
  ]);
}
