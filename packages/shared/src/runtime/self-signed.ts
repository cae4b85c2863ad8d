/**
 * Creates self-signed certificates (RFC 5280 §4.1). Their structure is fixed and encoded here, because the X.509 library
 * is asynchronous and slow to load: it would stall the traffic of a proxy thread, and translators are synchronous.
 */
import { generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto';

export const DER_TAG = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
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
/** The object identifier 2.5.4.3. */
const COMMON_NAME = Buffer.from('0603550403', 'hex');
/** The object identifier 1.2.840.10045.4.3.2. */
const ECDSA_WITH_SHA256 = Buffer.from('06082a8648ce3d040302', 'hex');
const VERSION_3 = 2;
const SERIAL_RANDOM_BYTES = 15;

export interface KeyPair {
  readonly certPem: string;
  readonly keyPem: string;
}

/** Returns a certificate that never expires, and its new private key. `notBefore` has the form YYMMDDHHMMSSZ. */
export function selfSign(commonName: string, notBefore: string, extensions: readonly Buffer[] = []): KeyPair {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const algorithm = derSequence(ECDSA_WITH_SHA256);
  const name = derSequence(der(DER_TAG.set, derSequence(COMMON_NAME, der(DER_TAG.utf8String, commonName))));
  const signed = derSequence(
    der(DER_TAG.version, der(DER_TAG.integer, Buffer.of(VERSION_3))),
    // The first byte makes the serial number positive and its encoding minimal.
    der(DER_TAG.integer, Buffer.of(1), randomBytes(SERIAL_RANDOM_BYTES)),
    algorithm,
    name,
    // No client trusts this certificate, so its validity need not depend on a clock (RFC 5280 §4.1.2.5).
    derSequence(der(DER_TAG.utcTime, notBefore), der(DER_TAG.generalizedTime, '99991231235959Z')),
    name,
    publicKey.export({ type: 'spki', format: 'der' }),
    ...(extensions.length === 0 ? [] : [der(DER_TAG.extensions, derSequence(...extensions))]),
  );
  const signature = der(DER_TAG.bitString, Buffer.of(0), sign('sha256', signed, privateKey));
  const certPem = new X509Certificate(derSequence(signed, algorithm, signature)).toString();
  return { certPem, keyPem: privateKey.export({ type: 'pkcs8', format: 'pem' }) };
}

export const derSequence = (...parts: readonly Buffer[]): Buffer => der(DER_TAG.sequence, ...parts);

/** Encodes one element of less than 64 KiB. */
export function der(tag: number, ...parts: readonly (Buffer | string)[]): Buffer {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const { length } = content;
  const longForm = length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(tag, ...(length < 0x80 ? [length] : longForm)), content]);
}
