/** Parses a certificate without `crypto.subtle`, which pages served over plain HTTP lack. Import this file lazily. */
// The dependency injection container of the X.509 library requires this import to come first.
import 'reflect-metadata';
import { sha256 } from '@noble/hashes/sha2.js';
import { SubjectAlternativeNameExtension, X509Certificate } from '@peculiar/x509';
import { abbreviated } from '../ui/format.ts';

const NAMED_COUNT = 3;
const ID_BYTES = 4;
const CONTENT = /-----([^-]+)-----END/;

/** Dates are in UTC, as in the output of `flotilla diff`. */
const day = (date: Date): string => date.toISOString().slice(0, 'YYYY-MM-DD'.length);

function namesOf(certificate: X509Certificate): string {
  const alternatives = certificate.getExtension(SubjectAlternativeNameExtension)?.names.items ?? [];
  if (alternatives.length > 0)
    return abbreviated(
      alternatives.map(({ value }) => value),
      NAMED_COUNT,
    );
  return certificate.subjectName.getField('CN').at(-1) ?? (certificate.subject || 'no name');
}

/** Takes one result of `certificateBlocks`. Returns null if it is damaged. */
export function summarize(block: string): string | null {
  try {
    const der = Uint8Array.from(atob(CONTENT.exec(block)?.[1] ?? ''), (letter) => letter.charCodeAt(0));
    const certificate = new X509Certificate(der);
    const { notBefore, notAfter } = certificate;
    const state = notAfter.getTime() < Date.now() ? ' (expired)' : '';
    // Names, dates and even serial numbers can be equal in different certificates. OpenSSL prints the same fingerprint.
    const bytes = [...sha256(new Uint8Array(certificate.rawData)).subarray(0, ID_BYTES)];
    const id = bytes
      .map((byte) => byte.toString(16).padStart(2, '0'))
      .join(':')
      .toUpperCase();
    return `${namesOf(certificate)}, valid ${day(notBefore)} to ${day(notAfter)}${state}, SHA-256 ${id}…`;
  } catch {
    return null;
  }
}
