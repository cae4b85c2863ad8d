/** Tests that secrets are redacted from commands and that other fields are preserved. */
import { expect, it } from 'vitest';
import type { Command } from '../state-machine/index.ts';
import { REDACTED } from '../state/secrecy.ts';
import { withoutSecrets } from './without-secrets.ts';

const PEM = '-----BEGIN PRIVATE KEY-----\nmine\n-----END PRIVATE KEY-----';

it('redacts private keys in any field or field name', () => {
  const certificate = { name: 'a', certPem: 'all', keyPem: 'mine' };
  const document = { certificates: [certificate, { ...certificate, certPem: PEM, keyPem: '' }], [PEM]: 1, text: PEM };
  expect(withoutSecrets({ v: 1, type: 'config.replace', document })).toEqual({
    v: 1,
    type: 'config.replace',
    document: {
      certificates: [
        { name: 'a', certPem: 'all', keyPem: REDACTED },
        { name: 'a', certPem: REDACTED, keyPem: '' },
      ],
      [REDACTED]: 1,
      text: REDACTED,
    },
  });
});

it('redacts header values that are credentials', () => {
  const set = { Authorization: 'Basic mine', 'X-Api-Key': 'mine', 'x-region': 'eu' };
  const value = { routes: [{ pool: 'api', headers: { set }, match: { header: { cookie: 'mine', host: 'a' } } }] };
  const redacted = withoutSecrets({ v: 1, type: 'resource.put', kind: 'listener', name: 'web', value } as Command);
  expect(JSON.stringify(redacted)).not.toContain('mine');
  expect(redacted).toMatchObject({
    value: { routes: [{ headers: { set: { 'x-region': 'eu' } }, match: { header: { host: 'a' } } }] },
  });
});

it('redacts the cookie signing key and session keys', () => {
  const items = Int32Array.from({ length: 12 }, () => 0x656e696d);
  const redacted = [
    withoutSecrets({ v: 1, type: 'cluster.init', affinityKey: 'mine'.repeat(4) }),
    withoutSecrets({ v: 1, type: 'pins.delete', pool: 'api', session: 'mine', author: 'al' }),
    withoutSecrets({ v: 1, type: 'pins.put', items }),
  ];
  expect(redacted).toEqual([
    { v: 1, type: 'cluster.init', affinityKey: REDACTED },
    { v: 1, type: 'pins.delete', pool: 'api', session: REDACTED, author: 'al' },
    { v: 1, type: 'pins.put', count: 2 },
  ]);
});

it('redacts the secrets that a provider submits', () => {
  const put = [
    { kind: 'secret', name: 'users', object: 'Secret a/b', value: { value: 'mine' }, fingerprint: '' },
  ] as const;
  const redacted = withoutSecrets({ v: 1, type: 'provider.update', provider: 'test', put, remove: [] });
  expect(redacted).toMatchObject({ put: [{ name: 'users', value: REDACTED }] });
});
