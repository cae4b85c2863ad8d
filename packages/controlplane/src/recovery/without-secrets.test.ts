/** What opens something is left out of a command, wherever it stands; everything else stays. */
import { expect, it } from 'vitest';
import type { Command } from '../state-machine/index.ts';
import { LEFT_OUT, withoutSecrets } from './without-secrets.ts';

const PEM = '-----BEGIN PRIVATE KEY-----\nmine\n-----END PRIVATE KEY-----';

it('leaves out private keys, wherever they got to', () => {
  const certificate = { name: 'a', certPem: 'all', keyPem: 'mine' };
  const document = { certificates: [certificate, { ...certificate, certPem: PEM, keyPem: '' }], [PEM]: 1, text: PEM };
  expect(withoutSecrets({ v: 1, type: 'config.replace', document })).toEqual({
    v: 1,
    type: 'config.replace',
    document: {
      certificates: [
        { name: 'a', certPem: 'all', keyPem: LEFT_OUT },
        { name: 'a', certPem: LEFT_OUT, keyPem: '' },
      ],
      [LEFT_OUT]: 1,
      text: LEFT_OUT,
    },
  });
});

it('leaves out credentials among header fields', () => {
  const set = { Authorization: 'Basic mine', 'X-Api-Key': 'mine', 'x-region': 'eu' };
  const value = { routes: [{ pool: 'api', headers: { set }, match: { header: { cookie: 'mine', host: 'a' } } }] };
  const told = withoutSecrets({ v: 1, type: 'resource.put', kind: 'listener', name: 'web', value } as Command);
  expect(JSON.stringify(told)).not.toContain('mine');
  expect(told).toMatchObject({
    value: { routes: [{ headers: { set: { 'x-region': 'eu' } }, match: { header: { host: 'a' } } }] },
  });
});

it('leaves out the key that signs cookies, and keys of sessions', () => {
  const items = Int32Array.from({ length: 12 }, () => 0x656e696d);
  const told = [
    withoutSecrets({ v: 1, type: 'cluster.init', affinityKey: 'mine'.repeat(4) }),
    withoutSecrets({ v: 1, type: 'pins.delete', pool: 'api', session: 'mine', author: 'al' }),
    withoutSecrets({ v: 1, type: 'pins.put', items }),
  ];
  expect(told).toEqual([
    { v: 1, type: 'cluster.init', affinityKey: LEFT_OUT },
    { v: 1, type: 'pins.delete', pool: 'api', session: LEFT_OUT, author: 'al' },
    { v: 1, type: 'pins.put', count: 2 },
  ]);
});
