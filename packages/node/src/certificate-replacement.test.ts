/** Tests which certificates may replace those of a running node. */
import { TestAuthority, type TestCertificate } from '@flotilla/dataplane/testing';
import { expect, test } from 'vitest';
import { replacementError } from './certificate-replacement.ts';

const [root, other] = [await TestAuthority.create(), await TestAuthority.create('other')];
const intermediate = await root.issueAuthority('intermediate');

function files({ certPem, keyPem: key }: TestCertificate, ca = root.certPem, chain = '') {
  const cert = `${certPem}\n${chain}`;
  return { tls: { ca, cert, key }, apiTls: { cert, key } };
}

const working = files(await root.issue('n1'));
const [foreign, indirect] = [await other.issue('n1'), await intermediate.issue('n1')];
const expired = files(await root.issue('n1', undefined, new Date('2021-01-01')));

test('accepts a complete chain, and a new CA together with its certificate', async () => {
  for (const next of [files(indirect, root.certPem, intermediate.certPem), files(foreign, other.certPem)])
    expect(await replacementError(working, next)).toBeNull();
});

test('rejects an unknown CA, an incomplete chain and an expired API certificate', async () => {
  for (const next of [files(foreign), files(indirect), files(indirect, intermediate.certPem)])
    expect(await replacementError(working, next)).toContain('would reject tlsCert (UNABLE_TO_');
  expect(await replacementError(working, expired)).toContain('apiTlsCert expired on');
});

test('skips a check that the present certificates fail too', async () => {
  expect(await replacementError(files(foreign), files(await other.issue('n1')))).toBeNull();
  expect(await replacementError(expired, expired)).toBeNull();
});
