/** Tests `?ifVersion=`, the condition on a single resource. */
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { TestCluster, TestLog, type TestNode, type TestResponse, testToken } from '../../testing/index.ts';
import { resourceVersion } from './state/resource-version.ts';

const HEADER = 'x-flotilla-resource-version';
const BACKEND = { address: '127.0.0.1:9' };
const POOL = { health: { protocol: 'none' }, backends: [{ id: 'b1', ...BACKEND }] };
const seedConfig = { pools: [{ name: 'api', ...POOL }] };
const MISMATCH = '412 VERSION_MISMATCH';

const cluster = new TestCluster({ seedConfig });
let nodes: TestNode[];
let requestsCount = 0;
beforeAll(async () => {
  nodes = await cluster.start(3);
  await Promise.all(nodes.map((node) => node.whenReady()));
});
afterAll(() => cluster.close());

/** Sends each request to the next node. */
const call = (method: string, path: string, body?: object, headers = {}) =>
  nodes[requestsCount++ % nodes.length]!.request(path, { method, body, headers });
const outcome = ({ status, body }: TestResponse): string => `${status} ${body.error?.code ?? ''}`.trim();
const write = async (method: string, path: string, body?: object) => outcome(await call(method, path, body));
const conditional = async (path: string) => `${path}?ifVersion=${String((await call('GET', path)).headers[HEADER])}`;
const pems = ({ certPem, keyPem }: { certPem: string; keyPem: string }) => ({ certPem, keyPem });

it.each([
  ['/v1/pools/one', POOL, { slowStartMs: 5 }],
  ['/v1/pools/api/backends/weighted', BACKEND, { weight: 5 }],
  ['/v1/pools/api/backends/moved', BACKEND, { address: '127.0.0.1:10' }],
  ['/v1/listeners/one', { port: 18_080, protocol: 'http', routes: [{ pool: 'api' }] }, { port: 18_081 }],
  ['/v1/secrets/one', { value: 'first' }, { value: 'second' }],
  ['/v1/certificates/one', pems(CERTIFICATE_ONE), pems(CERTIFICATE_TWO)],
])('writes %s after a change of another resource, but not after a change of its own', async (path, value, patch) => {
  expect(await write('PUT', path, value)).toBe('200');
  const first = await conditional(path);
  expect(await write('PATCH', '/v1/pools/api/backends/b1', { weight: requestsCount })).toBe('200');
  expect(await write('PATCH', `${first}&dryRun=true`, patch)).toBe('200');
  expect(await write('PATCH', first, patch)).toBe('200');
  const second = await conditional(path);
  expect(await write('PATCH', `${first}&dryRun=true`, patch)).toBe(MISMATCH);
  expect(await write('PATCH', first, patch)).toBe(MISMATCH);
  expect(await write('PUT', first, value)).toBe(MISMATCH);
  expect(await write('DELETE', first)).toBe(MISMATCH);
  expect(await write('DELETE', second)).toBe('200');
  expect(await write('PATCH', second, patch), 'after the deletion').toBe(MISMATCH);
  expect(await write('PUT', second, value), 'after the deletion').toBe(MISMATCH);
  expect(await write('PUT', path, value)).toBe('200');
  expect(await write('DELETE', second), 'created again with other content').toBe(MISMATCH);
});

it('accepts one of several concurrent writes, and counts a change of a backend as a change of its pool', async () => {
  await write('PUT', '/v1/pools/race', POOL);
  const pool = await conditional('/v1/pools/race');
  const backend = await conditional('/v1/pools/race/backends/b1');
  const outcomes = await Promise.all([1, 2, 3, 4, 5, 6].map((weight) => write('PATCH', backend, { weight })));
  expect(outcomes.toSorted()).toEqual(['200', ...Array<string>(5).fill(MISMATCH)]);
  expect(await write('PUT', pool, POOL)).toBe(MISMATCH);
});

it.each([
  ['/v1/pools/replayed', POOL, { slowStartMs: 5 }],
  ['/v1/secrets/replayed', { value: 'first' }, { value: 'second' }],
])(
  'replays a write to %s with the same Idempotency-Key although the version has changed',
  async (path, value, patch) => {
    await write('PUT', path, value);
    const target = await conditional(path);
    for (const replayed of [false, true])
      expect((await call('PATCH', target, patch, { 'idempotency-key': path })).body).toMatchObject({ replayed });
  },
);

it('rejects a malformed version, and still checks If-Match', async () => {
  for (const version of ['', 'null', '7'])
    expect(await write('PATCH', `/v1/pools/api?ifVersion=${version}`, {})).toBe('400 BAD_REQUEST');
  const both = await call('PATCH', await conditional('/v1/pools/api'), {}, { 'if-match': '"0"' });
  expect(outcome(both)).toBe('412 REVISION_MISMATCH');
});

it('hides the version of a secret from viewers', async () => {
  const tokens = (['viewer', 'admin'] as const).map((role) => testToken(role, `token-of-the-${role}`));
  const withTokens = new TestCluster({ seedConfig, tokens });
  onTestFinished(() => withTokens.close());
  const [node] = (await withTokens.start(1)) as [TestNode];
  await node.whenReady();
  const as = (role: string) => ({ headers: { authorization: `Bearer token-of-the-${role}` } });
  const path = '/v1/secrets/one';
  await node.request(path, { ...as('admin'), method: 'PUT', body: { value: 'first' } });
  const viewed = await node.request(path, as('viewer'));
  expect([viewed.status, viewed.headers[HEADER]]).toEqual([200, undefined]);
  const version = String((await node.request(path, as('admin'))).headers[HEADER]);
  const { status } = await node.request(`${path}?ifVersion=${version}`, { ...as('admin'), method: 'DELETE' });
  expect(status).toBe(200);
});

it('computes the same version as every other release, because replicas must agree on it', () => {
  const log = new TestLog();
  log.run({ type: 'config.replace', document: seedConfig });
  expect(resourceVersion(log.state, { kind: 'pool', name: 'api' })).toMatchInlineSnapshot(`"962c98dc04b9b02c"`);
});
