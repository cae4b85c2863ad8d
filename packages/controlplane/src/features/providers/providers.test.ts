/** The reconciler in a real cluster, with providers whose updates the tests script. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ProviderStatus } from '@flotilla/shared';
import { CERTIFICATE_ONE, CERTIFICATE_TWO, waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { TestCluster, type TestNode } from '../../testing/index.ts';
import { ScriptedProvider } from '../../testing/scripted-provider.ts';
import type { Resource, RouteInput } from './state/resources.ts';

const pool = (name: string): Resource => ({
  kind: 'pool',
  name,
  object: `Service ${name}`,
  value: { health: { protocol: 'none' } },
});
const endpoints = (name: string, ...ports: number[]): Resource => ({
  kind: 'endpoints',
  name,
  object: `Service ${name}`,
  value: ports.map((port) => ({ address: `127.0.0.1:${port}`, state: 'ready' })),
});
const route = (name: string, value: RouteInput): Resource => ({
  kind: 'route',
  name,
  object: `Route ${name}`,
  value: { listener: 'web', order: '', route: value },
});
const certificate = (name: string, keyPem: string): Resource => ({
  kind: 'certificate',
  name,
  object: `Secret ${name}`,
  value: { certPem: CERTIFICATE_ONE.certPem, keyPem },
});
const WEB: Resource = { kind: 'listener', name: 'web', object: 'Gateway web', value: { port: 8080, protocol: 'http' } };
const service = (name: string): Resource[] => [
  route(name, { match: { pathPrefix: `/${name}` }, pool: name }),
  endpoints(name, 81),
  pool(name),
];

const central = new ScriptedProvider('central', 'leader');
const local = new ScriptedProvider('local', 'node');
const unused = Object.assign(new ScriptedProvider('unused', 'node'), { isEnabled: () => false });
const cluster = new TestCluster({}, { providers: [central, local, unused] });

beforeAll(async () => void (await Promise.all((await cluster.start(3)).map((node) => node.whenReady()))));
beforeEach(async () => void (await central.list([WEB, ...service('shop')])));
afterAll(() => cluster.close());

const anyNode = (): TestNode => cluster.nodes[0]!;
const warnings = async (): Promise<string[]> => (await anyNode().request('/v1/status')).body.warnings;

async function statusOf(name: string, node: string | null = null): Promise<ProviderStatus | undefined> {
  const { items } = (await anyNode().request('/v1/providers')).body as { items: ProviderStatus[] };
  return items.find((item) => item.name === name && item.node === node);
}

async function whenAllServe(name: string, ports: readonly number[] | null): Promise<void> {
  for (const { thread } of cluster.nodes)
    await waitFor(`pool ${name} to have ${JSON.stringify(ports)}`, () => {
      const found = thread.snapshot?.pools.find((other) => other.name === name);
      return found?.backends.map(({ port }) => port).join() === ports?.join();
    });
}

async function changeLeader(): Promise<void> {
  const previous = await cluster.leader();
  const { nodeId: to } = cluster.nodes.find((node) => node !== previous)!.settings;
  const response = await previous.request('/v1/leader/transfer', { method: 'POST', body: { to } });
  expect(response.status, response.text).toBe(200);
  await waitFor('the previous watch to end', () => !central.watches.has(previous.settings.nodeId));
}

/** The log index of the routing that the leader has published last. */
const routingIndex = async (): Promise<number> => (await cluster.leader()).thread.snapshot!.index;

it('serves provided resources on every node, scales to zero, and loads no disabled provider', async () => {
  await whenAllServe('shop', [81]);
  const { revision } = (await anyNode().request('/v1/providers')).body;
  await central.send({ type: 'changed', resources: [endpoints('shop')], removed: [] });
  await whenAllServe('shop', []);
  expect((await anyNode().request('/v1/providers')).body.revision).toBe(revision);
  expect(await statusOf('central')).toMatchObject({ state: 'running', resources: { listener: 1, pool: 1, route: 1 } });
  expect((await anyNode().request('/metrics')).text).toMatch(/^flotilla_provider_resources{.*"central".*} 4$/m);
  expect([central.watches.size, unused.loadsCount]).toEqual([1, 0]);
});

it('commits a burst of changes in few log entries, ending with the last one', async () => {
  const before = await routingIndex();
  const watch = await central.watchOf();
  for (let port = 1; port <= 1_000; port++)
    watch.emit('update', { type: 'changed', resources: [endpoints('shop', port)], removed: [] });
  await whenAllServe('shop', [1_000]);
  expect(await routingIndex()).toBeLessThan(before + 100);
});

it('removes nothing while the source is unreachable, and catches up afterwards', async () => {
  await central.send({ type: 'error', message: 'connection refused' });
  await central.send({ type: 'changed', resources: service('cart'), removed: service('shop') });
  await whenAllServe('cart', [81]);
  await whenAllServe('shop', [81]);
  expect(await warnings()).toEqual([
    'provider central: connection refused; its resources stay in use but may be stale',
  ]);
  await central.send({ type: 'error', message: null });
  await whenAllServe('shop', null);
  expect(await warnings()).toEqual([]);
});

it('restarts a provider that throws, and removes nothing until it has listed its source again', async () => {
  (await central.watchOf()).emit('error', new Error('out of order'));
  await waitFor('the error', async () => (await statusOf('central'))?.error === 'out of order');
  await central.send({ type: 'error', message: null });
  await central.send({ type: 'changed', resources: service('cart'), removed: service('shop') });
  await whenAllServe('cart', [81]);
  await whenAllServe('shop', [81]);
  await central.list([]);
  await whenAllServe('shop', null);
});

it('continues on a new leader, which rewrites nothing and removes what was deleted meanwhile', async () => {
  const resources = [WEB, ...service('shop'), certificate('site', CERTIFICATE_ONE.keyPem)];
  await central.list([...resources, ...service('cart')]);
  await changeLeader();
  await central.watchOf();
  await whenAllServe('cart', [81]);
  const { dataDir } = (await cluster.leader()).settings;
  const putsCount = (): number => storedText(dataDir).split('fingerprint').length - 1;
  const before = putsCount();
  expect(await central.list(structuredClone(resources))).toEqual({ rejected: [], addresses: {} });
  expect(before).toBeGreaterThan(0);
  expect(putsCount()).toBe(before);
  await whenAllServe('cart', null);
});

it('rejects invalid resources one by one, and stores no key or secret in plain text', async () => {
  const { rejected } = await central.list([
    WEB,
    ...service('cart'),
    route('regex', { match: { pathRegex: '(' }, pool: 'cart' }),
    route('long'.repeat(1_000), { match: { pathPrefix: '/long' }, pool: 'cart' }),
    route('deep', { pool: 'cart', split: JSON.parse(`${'['.repeat(100)}${']'.repeat(100)}`) }),
    route('dangling', { match: { pathPrefix: '/dangling' }, pool: 'later' }),
    certificate('site', CERTIFICATE_ONE.keyPem),
    certificate('mismatch', CERTIFICATE_TWO.keyPem),
    { kind: 'secret', name: 'users', object: 'Secret users', value: { value: 'open-sesame' } },
  ]);
  expect(Object.fromEntries(rejected.map(({ name, reason }) => [name, reason]))).toEqual({
    regex: expect.stringContaining('match.pathRegex is not a valid regular expression'),
    deep: 'is nested too deeply',
    dangling: expect.stringContaining('later'),
    mismatch: 'keyPem is not the key of the first certificate in certPem',
  });
  await whenAllServe('cart', [81]);
  expect((await statusOf('central'))?.rejected).toContainEqual(expect.objectContaining({ object: 'Route regex' }));
  expect((await warnings()).join()).toContain('and 3 more');
  const stored = storedText(cluster.directory);
  expect(stored).toContain('SEALED SECRET');
  for (const text of ['open-sesame', '-----BEGIN PRIVATE KEY', '-----BEGIN EC PRIVATE KEY'])
    expect(stored).not.toContain(text);

  const configured = await anyNode().request('/v1/pools/later', { method: 'PUT', body: {} });
  expect(configured.status, configured.text).toBeLessThan(300);
  await waitFor('the new outcome', () => central.outcomes.at(-1)?.rejected.length === 3);
});

function storedText(directory: string): string {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'latin1')).join();
}

it('unites the endpoints of all nodes, and lets an admin remove those of a disabled provider', async () => {
  await local.list([pool('app'), endpoints('app', 81)], 'n1');
  await local.send(
    {
      type: 'complete',
      resources: [pool('app'), endpoints('app', 82)],
      problems: [{ object: 'container db', reason: 'bad label' }],
    },
    'n2',
  );
  await whenAllServe('app', [81, 82]);
  expect(await warnings()).toEqual(['provider local on n2: container db is rejected: bad label']);
  const remove = () => anyNode().request('/v1/providers/local?node=n2', { method: 'DELETE' });
  expect((await remove()).status).toBe(409);
  local.disabled.add('n2');
  await (await cluster.restart(cluster.nodes[1]!)).whenReady();
  await waitFor('the warning', async () => (await warnings()).join().includes('node n2 lacks its settings'));
  // The pool has no health check, so nothing would notice if the address were reused.
  await whenAllServe('app', [81]);
  expect((await remove()).body).toEqual({ name: 'local', found: true, removed: 2 });
  await whenAllServe('app', [81]);
  expect(await statusOf('local', 'n2')).toBeUndefined();
  // Other tests compare the complete list of warnings.
  await local.list([], 'n1');
  await waitFor('all warnings to end', async () => (await warnings()).length === 0);
});

it('warns if the leader lacks the settings', async () => {
  const script = new ScriptedProvider('central', 'leader');
  const single = new TestCluster({}, { providers: [script] });
  onTestFinished(() => single.close());
  const [first] = (await single.start(1)) as [TestNode];
  await script.list(service('shop').slice(1));
  script.disabled.add('n1');
  const node = await single.restart(first);
  await waitFor('the warning', async () =>
    (await node.request('/v1/status')).text.includes('the leader n1 lacks its settings'),
  );
  expect(node.thread.snapshot?.pools.map(({ name }) => name)).toEqual(['shop']);
});
