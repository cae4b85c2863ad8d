/** Tests the description of pasted PEM text against what Node.js reads from it. */
import { X509Certificate } from 'node:crypto';
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { describeCertificate } from './describe-certificate.ts';

const { certPem, keyPem } = CERTIFICATE_ONE;
const { validFromDate, validToDate, fingerprint256 } = new X509Certificate(certPem);
const [from, to] = [validFromDate, validToDate].map((date) => date.toISOString().slice(0, 10));
const TEXT = `one.example, valid ${from} to ${to}, SHA-256 ${fingerprint256.slice(0, 11)}…`;
const DAMAGED = certPem.split('\n').toSpliced(3, 1).join('\n');

it.each([
  ['a certificate', certPem, TEXT],
  ['indented text with CRLF', certPem.replaceAll('\n', '\r\n    '), TEXT],
  ['a file that starts with the key', keyPem + certPem, TEXT],
  ['a chain', certPem + CERTIFICATE_TWO.certPem, `${TEXT}, followed by 1 more`],
  ['a chain with a damaged part', certPem + DAMAGED, `${TEXT}, followed by 1 more (1 damaged)`],
  ['a missing line', DAMAGED, 'a damaged certificate'],
  ['a missing end', certPem.slice(0, 200), 'a damaged certificate'],
  ['characters that are not base64', certPem.replace('MII', 'M?I'), 'a damaged certificate'],
  ['a private key', keyPem, 'no PEM certificate'],
])('describes %s', async (_title, pem, expected) => {
  expect(await describeCertificate(pem)).toBe(expected);
});
