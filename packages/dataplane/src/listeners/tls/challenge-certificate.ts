/**
 * Creates the self-signed certificate of an ACME tls-alpn-01 challenge (RFC 8737 §3, RFC 8738 §6).
 *
 * Its structure is fixed and encoded here, because loading an X.509 library would stall the traffic of a proxy thread.
 */
import { createHash, generateKeyPairSync, randomBytes, sign } from 'node:crypto';
import { isIP } from 'node:net';
import { type AcmeChallenge, addressBytes } from '@flotilla/shared';

const TAG = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  oid: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  dnsName: 0x82,
  ipAddress: 0x87,
  version: 0xa0,
  extensions: 0xa3,
} as const;
const OID = {
  /** 2.5.4.3 */
  commonName: '550403',
  /** 2.5.29.17 */
  subjectAltName: '551d11',
  /** 1.2.840.10045.4.3.2 */
  ecdsaWithSha256: '2a8648ce3d040302',
  /** 1.3.6.1.5.5.7.1.31 */
  acmeIdentifier: '2b0601050507011f',
} as const;
const VERSION_3 = 2;
const SERIAL_RANDOM_BYTES = 15;

/** Returns the certificate and its new private key as PEM. */
export function challengeCertificate(challenge: AcmeChallenge): { readonly cert: string; readonly key: string } {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const algorithm = sequence(oid(OID.ecdsaWithSha256));
  // The identifier may be too long for a common name.
  const name = sequence(der(TAG.set, sequence(oid(OID.commonName), text(TAG.utf8String, 'Flotilla ACME challenge'))));
  const signed = sequence(
    der(TAG.version, der(TAG.integer, Buffer.of(VERSION_3))),
    // The first byte makes the serial number positive and its encoding minimal.
    der(TAG.integer, Buffer.of(1), randomBytes(SERIAL_RANDOM_BYTES)),
    algorithm,
    name,
    // No client trusts this certificate, so its validity need not depend on a clock (RFC 5280 §4.1.2.5).
    sequence(text(TAG.utcTime, '000101000000Z'), text(TAG.generalizedTime, '99991231235959Z')),
    name,
    publicKey.export({ type: 'spki', format: 'der' }),
    der(TAG.extensions, extensions(challenge)),
  );
  const signature = der(TAG.bitString, Buffer.of(0), sign('sha256', signed, privateKey));
  const lines = sequence(signed, algorithm, signature)
    .toString('base64')
    .replace(/.{1,64}/g, '$&\n');
  return {
    cert: `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`,
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}

function extensions({ identifier, keyAuthorization }: AcmeChallenge): Buffer {
  const name = isIP(identifier) === 0 ? text(TAG.dnsName, identifier) : der(TAG.ipAddress, addressBytes(identifier));
  const digest = createHash('sha256').update(keyAuthorization).digest();
  const critical = der(TAG.boolean, Buffer.of(0xff));
  return sequence(
    sequence(oid(OID.subjectAltName), der(TAG.octetString, sequence(name))),
    sequence(oid(OID.acmeIdentifier), critical, der(TAG.octetString, der(TAG.octetString, digest))),
  );
}

const sequence = (...parts: readonly Buffer[]): Buffer => der(TAG.sequence, ...parts);
const oid = (hex: string): Buffer => der(TAG.oid, Buffer.from(hex, 'hex'));
const text = (tag: number, value: string): Buffer => der(tag, Buffer.from(value));

/** Encodes one element of less than 64 KiB. */
function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const long = length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(tag, ...(length < 0x80 ? [length] : long)), content]);
}
