/** Tests certificate validation with matching, mismatched and missing keys, and with expired certificates. */
import { expect, it } from 'vitest';
import { checkCertificates } from './certificate-checks.ts';
import { CERTIFICATES_END_MS, ONE, TWO } from '../schema/testing/certificates.ts';

const DAY_MS = 86_400_000;
const NOW_MS = CERTIFICATES_END_MS - 100 * DAY_MS;

it('accepts a certificate with its key, and a CA bundle without a key', () => {
  const bundle = { name: 'ca', certPem: ONE.certPem + TWO.certPem, keyPem: '' };
  expect(checkCertificates([{ name: 'site', ...ONE }, bundle], NOW_MS)).toEqual({ errors: [], warnings: [] });
});

it('rejects mismatched keys, malformed PEM and invalid keys', () => {
  const broken = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----';
  const noKey = '-----BEGIN PRIVATE KEY-----\nhush\n-----END PRIVATE KEY-----';
  const { errors: faults } = checkCertificates(
    [
      { name: 'a', certPem: ONE.certPem, keyPem: TWO.keyPem },
      { name: 'b', certPem: broken, keyPem: '' },
      { name: 'c', certPem: 'text', keyPem: '' },
      { name: 'd', certPem: ONE.certPem, keyPem: noKey },
    ],
    NOW_MS,
  );
  expect(faults.map(({ path }) => path)).toEqual([
    'certificates[0].keyPem',
    'certificates[1].certPem',
    'certificates[2].certPem',
    'certificates[3].keyPem',
  ]);
  expect(JSON.stringify(faults)).not.toContain('hush');
});

it.each([
  [CERTIFICATES_END_MS + DAY_MS, 'expired on'],
  [CERTIFICATES_END_MS - 3 * DAY_MS, 'expires on'],
  [0, 'is not valid before'],
])('warns at time %d that the certificate "%s" a date', (nowMs, expected) => {
  const { errors: faults, warnings } = checkCertificates([{ name: 'a', ...ONE }], nowMs);
  expect(faults).toEqual([]);
  expect(warnings).toHaveLength(1);
  expect(warnings[0]?.message).toContain(`"CN=one.example" ${expected}`);
});

it('rejects a truncated chain, and warns about a truncated CA bundle', () => {
  const certPem = ONE.certPem + TWO.certPem.slice(0, 200);
  const entries = [ONE.keyPem, ''].map((keyPem) => ({ name: 'a', certPem, keyPem }));
  expect(checkCertificates(entries, NOW_MS)).toMatchObject({
    errors: [{ path: 'certificates[0].certPem' }],
    warnings: [{ path: 'certificates[1].certPem' }],
  });
});

it('warns about a key on a curve that TLS clients do not support', () => {
  const certPem = `-----BEGIN CERTIFICATE-----
MIIBbTCCARKgAwIBAgIUJLq9rZRTAhFhN+NdPUleLpc0GQowCgYIKoZIzj0EAwIw
DDEKMAgGA1UEAwwBazAgFw0yNjEyMzAwNjMxMzdaGA8yMTI2MTIwNjA2MzEzN1ow
DDEKMAgGA1UEAwwBazBWMBAGByqGSM49AgEGBSuBBAAKA0IABDbVGrhtqgl75J1N
XncYY9cGi2vaQRv7uzWX5h213JLUZQPZ7aLddtUdtnUCvoPMK3I7nqGKBIHY9EpA
peyGBSujUzBRMB0GA1UdDgQWBBRRVpvG6SQRaMaiLS6r8PbGe/58djAfBgNVHSME
GDAWgBRRVpvG6SQRaMaiLS6r8PbGe/58djAPBgNVHRMBAf8EBTADAQH/MAoGCCqG
SM49BAMCA0kAMEYCIQDBl+B9Yxau3DI0jLpQ19IZRANMORqboeXbdz23FPsEdQIh
AIWaaoF3nQEvcFdwXWlIkSMK8WNOjm8lZwj4jjXH2EdG
-----END CERTIFICATE-----`;
  const keyPem = `-----BEGIN PRIVATE KEY-----
MIGEAgEAMBAGByqGSM49AgEGBSuBBAAKBG0wawIBAQQgxw2zbnCY+lp3iMKy3KH1
loJjDBZpyoo1LnGzMfqznI6hRANCAAQ21Rq4baoJe+SdTV53GGPXBotr2kEb+7s1
l+YdtdyS1GUD2e2i3XbVHbZ1Ar6DzCtyO56higSB2PRKQKXshgUr
-----END PRIVATE KEY-----`;
  const { errors, warnings } = checkCertificates([{ name: 'a', certPem, keyPem }], NOW_MS);
  expect([errors, warnings[0]?.message]).toEqual([[], expect.stringContaining('secp256k1')]);
});
