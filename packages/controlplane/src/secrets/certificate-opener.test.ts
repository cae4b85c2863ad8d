/** Tests that OpenSSL receives the certificates that validation has seen. */
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { CertificateOpener } from './certificate-opener.ts';
import { Keyring } from './keyring.ts';

const [ONE, TWO] = [CERTIFICATE_ONE.certPem.trim(), CERTIFICATE_TWO.certPem.trim()];

it.each([
  ['indentation', ` ${ONE}\n ${TWO}`],
  ['a shell prompt', `${ONE}\n${TWO}%`],
  ['a truncated certificate', `${ONE}\n${TWO}\n${ONE.slice(0, 200)}`],
])('removes %s from the PEM text that is served', (_name, certPem) => {
  const opener = new CertificateOpener(
    new Keyring({ keys: [], clusterSecret: '', clusterName: 'test' }),
    () => undefined,
  );
  expect(opener.open([{ name: 'ca', certPem, keyPem: '' }])[0]?.certPem).toBe(`${ONE}\n${TWO}\n`);
});
