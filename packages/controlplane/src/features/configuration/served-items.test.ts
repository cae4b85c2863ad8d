/** Tests how a node that was restored from a backup with provided resources shows and protects them. */
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { restoreInto } from '../../recovery/restore.ts';
import { type Backup, captureBackup } from '../../state-machine/index.ts';
import { sampleDocument, TestLog } from '../../state-machine/testing/log.ts';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const OWNER = { provider: 'test', object: 'Service shop/cart' };
const RESOURCES = [
  ['pool', { health: { protocol: 'none' } }],
  ['endpoints', [{ address: '127.0.0.1:1', state: 'ready' }]],
  ['listener', { port: 8081, protocol: 'tcp' }],
  ['route', { listener: 'web', order: '', route: { match: { host: 'cart.test' }, pool: 'cart' } }],
] as const;

const cluster = new TestCluster();
let node: TestNode;
const get = async (path: string) => (await node.request(path)).body;

beforeAll(async () => {
  const log = new TestLog();
  log.join('n1');
  log.run({ type: 'config.replace', document: sampleDocument(0) });
  const put = RESOURCES.map(([kind, value]) => ({ kind, name: 'cart', object: OWNER.object, value, fingerprint: '' }));
  log.run({ type: 'provider.update', provider: OWNER.provider, put, remove: [] });
  restoreInto(join(cluster.directory, 'n1'), JSON.parse([...captureBackup(log.state, true)].join('')) as Backup);
  [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
});
afterAll(() => cluster.close());

it('shows provided resources with their owner, but not in the configuration', async () => {
  expect((await get('/v1/pools')).items).toMatchObject([{ name: 'api' }, { name: 'cart', owner: OWNER }]);
  expect(await get('/v1/listeners/cart')).toMatchObject({ port: 8081, owner: OWNER });
  expect((await get('/v1/listeners/web')).routes).toMatchObject([{ pool: 'cart', owner: OWNER }, { pool: 'api' }]);
  expect((await get('/v1/pools/cart/backends')).items).toMatchObject([{ id: '127-0-0-1-1' }]);
  expect((await node.request('/v1/config')).text).not.toContain('cart');
});

it('accepts a listener that is written back with its provided routes, without copying them', async () => {
  const written = await node.request('/v1/listeners/web', { method: 'PUT', body: await get('/v1/listeners/web') });
  expect(written.body).toMatchObject({ changed: false });
});

it('rejects changes to a provided pool, but lets its backends be drained', async () => {
  const { error } = (await node.request('/v1/pools/cart', { method: 'PATCH', body: { failOpen: true } })).body;
  expect(error).toMatchObject({ code: 'CONFLICT', message: expect.stringContaining(OWNER.object) as unknown });
  await node.request('/v1/pools/cart/backends/127-0-0-1-1', { method: 'PATCH', body: { state: 'draining' } });
  await waitFor('the drain', () => node.thread.deltas.some(({ state }) => state === 'draining'));
  expect((await node.request('/v1/config')).text).not.toContain('cart');
});

it('stays ready and warns if a provided listener cannot open its port', async () => {
  node.thread.send({ type: 'listener', name: 'cart', port: 8081, bound: false, error: 'in use' });
  const warning = 'listener cart cannot open port 8081: in use';
  await waitFor('the warning', async () => (await get('/v1/status')).warnings.includes(warning));
  expect((await node.request('/ready')).status).toBe(200);
});
