/** Plants secrets through every entrance, and searches everything that a node discloses for them. */
import { CERTIFICATE_ONE, CERTIFICATE_TWO, waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import type { Resource } from '../features/providers/state/resources.ts';
import { readStoredLog } from '../recovery/stored-log.ts';
import { TestLog } from '../state-machine/testing/log.ts';
import { TestCluster } from '../testing/index.ts';
import { ScriptedProvider } from '../testing/scripted-provider.ts';

const MARK = 'Zq8xW3confidential';
const { certPem, keyPem } = CERTIFICATE_ONE;
/** The second line is the first that differs between keys. */
const KEY_TEXTS = [CERTIFICATE_ONE, CERTIFICATE_TWO].map((pair) => pair.keyPem.split('\n')[2]?.slice(0, 16) ?? '');
const misplacedKey = { respond: { status: 200, body: keyPem } };

const WRITES: readonly (readonly [status: number, method: string, path: string, body: object])[] = [
  [200, 'PUT', 'config', { certificates: [{ name: 'a', certPem, keyPem }], secrets: [{ name: 'a', value: MARK }] }],
  [200, 'PUT', 'certificates/b', CERTIFICATE_ONE],
  [200, 'PATCH', 'certificates/b', CERTIFICATE_TWO],
  [200, 'PUT', 'secrets/b', { value: `${MARK}1` }],
  [200, 'PATCH', 'secrets/b', { value: `${MARK}2` }],
  [422, 'PUT', 'certificates/c', { certPem: keyPem, keyPem: certPem }],
  [422, 'PUT', 'certificates/c', { certPem: certPem + keyPem }],
  [422, 'PUT', 'certificates/c', { certPem, key: keyPem }],
  [422, 'PUT', 'certificates/c', { certPem, keyPem: keyPem.split('\n').slice(1).join('') }],
  [422, 'PUT', 'listeners/c', { port: 8080, protocol: 'http', routes: [misplacedKey] }],
  [422, 'PUT', 'pools/c', { health: { protocol: 'redis', password: MARK } }],
  [422, 'PUT', 'pools/c', { backends: [`http://user:${MARK}@127.0.0.1`] }],
  [422, 'PUT', 'config', { steering: { bgp: { neighbors: [{ password: MARK }] } } }],
];

const PROVIDED = [
  { kind: 'secret', name: 'p', value: { value: MARK } },
  { kind: 'secret', name: 'Invalid Name', value: { value: MARK } },
  { kind: 'certificate', name: 'p', value: CERTIFICATE_ONE },
  { kind: 'certificate', name: 'q', value: { certPem, keyPem: CERTIFICATE_TWO.keyPem } },
  { kind: 'route', name: 'p', value: { listener: 'web', order: '', route: misplacedKey } },
].map((resource) => ({ ...resource, object: 'test' }) as Resource);

it.each([
  ['with an encryption key', 'between us'],
  ['without an encryption key', ''],
])('discloses no secret in responses, ordinary backups or the printed log %s', async (_, clusterSecret) => {
  const provider = new ScriptedProvider('scripted', 'leader');
  const cluster = new TestCluster({ clusterSecret }, { providers: [provider] });
  onTestFinished(() => cluster.close());
  const log = new TestLog();
  log.join('n1');
  // Older versions stored a private key in the chain.
  for (const pair of [CERTIFICATE_TWO, CERTIFICATE_ONE]) {
    const value = { ...pair, certPem: pair.certPem + pair.keyPem };
    expect(log.run({ type: 'resource.put', kind: 'certificate', name: 'old', value }).ok).toBe(true);
  }
  const node = await cluster.startFrom(log.state);
  const disclosed = new Map<string, string>();
  const read = async (...paths: string[]): Promise<void> => {
    for (const path of paths) {
      const { status, text } = await node.request(path);
      expect(status, path).toBe(200);
      disclosed.set(`${disclosed.size} ${path}`, text);
    }
  };
  await read('/v1/config', '/v1/certificates/old', '/v1/backup');
  for (const [at, [status, method, path, body]] of WRITES.entries())
    for (const query of ['?dryRun=true', '']) {
      const headers = { 'idempotency-key': `write-${at}` };
      const response = await node.request(`/v1/${path}${query}`, { method, body, headers });
      expect(response.status, response.text).toBe(status);
      disclosed.set(`${at} ${method} ${path}${query}`, response.text);
    }
  expect((await provider.list(PROVIDED)).rejected).toHaveLength(3);
  const { items } = (await node.request('/v1/config/history')).body as { items: { revision: number }[] };
  const lists = ['config', 'certificates', 'secrets', 'providers', 'audit', 'events', 'status', 'backup'];
  const revisions = items.map(({ revision }) => `config/history/${revision}`);
  const { meta, tables } = await waitFor('the generated secrets', async () => {
    const { body } = await node.request('/v1/backup?secrets=true');
    return body.meta.affinityKey !== '' && body.tables.ticketSecrets !== undefined && body;
  });
  await read('/metrics', ...[...lists, ...revisions].map((path) => `/v1/${path}`));
  await node.stop();
  const { entries } = await readStoredLog(node.settings.dataDir, { from: 0, to: Infinity, last: 1_000 });
  const printed = JSON.stringify(await Array.fromAsync(entries));
  expect(printed).toContain('provider.update');
  disclosed.set('the printed log', printed).set('the output', node.logLines.join(''));
  const ticketSecret = JSON.stringify(tables.ticketSecrets[0][1].sealed).slice(1, -1);
  const secrets = [MARK, ...KEY_TEXTS, 'SEALED', meta.affinityKey as string, ticketSecret];
  const leaks = [...disclosed].flatMap(([where, text]) =>
    secrets.filter((secret) => text.includes(secret)).map((secret) => `${where}: ${secret}`),
  );
  expect(leaks).toEqual([]);
});
