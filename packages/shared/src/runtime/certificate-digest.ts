/** Stands in for a certificate that only needs to be compared, because certificates do not compress. */
import { hash } from 'node:crypto';

/** The result has the form of a certificate, so that its document stays valid. An ACME entry has no text. */
export const certificateDigest = (pem: string): string =>
  pem && `-----BEGIN CERTIFICATE-----\n${hash('sha256', pem, 'base64')}\n-----END CERTIFICATE-----\n`;
