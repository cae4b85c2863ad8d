/**
 * Tests a configuration with more hosts than feature level 4 allows: it can be exported and applied again, and updates
 * stay small.
 */
import { serialize } from 'node:v8';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Backup, restoreBackup } from '../../state-machine/index.ts';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const HOSTS_COUNT = 1_500;
const YAML = 'application/yaml';

const pools = Array.from({ length: HOSTS_COUNT }, (_, at) => ({
  name: `p${at}`,
  health: { protocol: 'none' },
  backends: [{ id: 'b1', address: '127.0.0.1:9' }],
}));
const routes = pools.map(({ name }) => ({ match: { host: `${name}.example.com` }, pool: name }));

let cluster: TestCluster;
let node: TestNode;
beforeAll(async () => {
  cluster = new TestCluster();
  [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
  const body = { listeners: [{ name: 'web', port: 8080, protocol: 'http', routes }], pools };
  const { status, text } = await node.request('/v1/config?wait=applied', { method: 'PUT', body });
  if (status !== 200) throw new Error(text);
  await waitFor('the proxy thread to apply the change', () => node.thread.snapshot?.pools.length === HOSTS_COUNT);
});
afterAll(() => cluster.close());

/** Sends a request and returns the names of the items that were published to the proxy thread as a result. */
async function sentBy(path: string, request: Parameters<TestNode['request']>[1]): Promise<string[]> {
  const before = node.thread.messages.length;
  const { status, text, body } = await node.request(path, request);
  expect(status, text).toBe(200);
  await waitFor('the proxy thread to apply the change', () => node.thread.snapshot?.revision === body.revision);
  return node.thread.messages.slice(before).flatMap((message) => {
    if (message.type !== 'snapshot') return [];
    expect(message.parts).toBeUndefined();
    const { listeners, pools: changed } = message.snapshot;
    return [...listeners, ...changed].map(({ name }) => name);
  });
}

it('publishes only the affected pool when a backend is added', async () => {
  const body = { address: '127.0.0.1:10' };
  expect(await sentBy('/v1/pools/p7/backends/b2', { method: 'PUT', body })).toEqual(['p7']);
});

it('accepts its own YAML export and publishes only the edited items', async () => {
  const { text } = await node.request('/v1/config', { headers: { accept: YAML } });
  expect(text.length).toBeGreaterThan(1_048_576);
  const request = { method: 'PUT', headers: { 'content-type': YAML } };
  expect((await node.request('/v1/config', { ...request, body: text })).body).toMatchObject({ changed: false });
  const edited = text.replace(/(name: p12\n[^]*?algorithm:) round-robin/, '$1 random');
  expect(await sentBy('/v1/config', { ...request, body: edited })).toEqual(['p12']);
  expect((await node.request('/v1/pools/p12')).body.algorithm).toBe('random');
});

it('validates a single change against the rest of a large configuration', async () => {
  expect((await node.request('/v1/pools/p1499', { method: 'DELETE' })).text).toContain('routes[1499]');
  const body = { ...pools[0], upstream: { tls: { ca: 'missing' } } };
  expect((await node.request('/v1/pools/p0', { method: 'PUT', body })).status).toBe(422);
});

it('publishes only the route that is changed, added or deleted', async () => {
  const path = '/v1/listeners/web/routes';
  for (const [method, url, body] of [
    ['PATCH', '/v1/listeners/web', { routes: routes.with(1, { ...routes[1]!, pool: 'p8' }) }],
    ['PATCH', `${path}/p2.example.com`, { pool: 'p9' }],
    ['PUT', `${path}/cart?before=p2.example.com`, { match: { path: '/cart' }, pool: 'p7' }],
    ['DELETE', `${path}/p0.example.com`, undefined],
  ] as const) {
    expect(await sentBy(url, { method, body })).toEqual([]);
    expect(serialize(node.thread.messages.findLast(({ type }) => type === 'snapshot')).length).toBeLessThan(1_000);
  }
  const expected = ['p8', 'p7', 'p9', 'p3'].map((pool) => ({ action: { split: [{ pool }] } }));
  expect(node.thread.snapshot?.listeners[0]?.routes.slice(0, 4)).toMatchObject(expected);
});

it('reports the errors of a single route with paths that start at the route', async () => {
  for (const [body, path] of [
    [{ pool: 'missing' }, 'pool'],
    [{ pool: 'p1', match: { pathRegex: '(' } }, 'match.pathRegex'],
  ] as const) {
    const { status, text } = await node.request('/v1/listeners/web/routes/bad', { method: 'PUT', body });
    expect([status, text]).toEqual([422, expect.stringContaining(`"path":"${path}"`)]);
  }
});

it('refuses to place a route where it opens a protected path, and warns if the client opens it', async () => {
  const send = (method: string, path: string, body?: object) =>
    node.request(`/v1/listeners/web${path}`, { method, body });
  const route = (pathPrefix: string) => ({ match: { host: 'p5.example.com', pathPrefix }, pool: 'p5' });
  const lost = (path: string) => [
    { message: expect.stringContaining(`http://p5.example.com:8080${path} without the deny filter`) },
  ];
  const open = (await send('GET', '')).body;
  expect(
    (await send('PUT', '/routes/admin', { ...route('/admin'), filters: [{ type: 'deny' }] })).body.warnings,
  ).toBeUndefined();
  expect((await send('PUT', '/routes/up', route('/admin/up'))).status).toBe(409);
  for (const query of ['before=admin&dryRun=true', 'force=true'])
    expect((await send('PUT', `/routes/up?${query}`, route('/admin/up'))).body.warnings).toMatchObject(
      lost('/admin/up'),
    );
  expect((await send('DELETE', '/routes/admin?dryRun=true')).body.warnings).toMatchObject(lost('/admin'));
  for (const query of ['?dryRun=true', ''])
    expect((await send('PUT', query, open)).body.warnings).toMatchObject(lost('/admin'));
});

it('writes a backup of a long list of routes that can be restored', async () => {
  const { text } = await node.request('/v1/backup');
  expect(restoreBackup(JSON.parse(text) as Backup, []).listeners.get('web')?.routes).toHaveLength(HOSTS_COUNT);
});
