/** `PUT /v1/config?keep=`: a saved document does not undo renewals and maintenance, unless it was edited to do so. */
import { CERTIFICATE_ONE as ONE, CERTIFICATE_TWO as TWO } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const documentWith = (state: string, weight = 100) => ({
  pools: [
    { name: 'api', health: { protocol: 'none' }, backends: [{ id: 'b1', address: '127.0.0.1:9', state, weight }] },
  ],
  certificates: [{ name: 'shop', ...ONE }],
});

let cluster: TestCluster;
let node: TestNode;
let base: number;
beforeAll(async () => {
  cluster = new TestCluster();
  [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
});
afterAll(() => cluster.close());

async function write(path: string, body: object, method = 'PUT') {
  const response = await node.request(path, { method, body });
  expect(response.status, response.text).toBe(200);
  return response.body;
}

beforeEach(async () => {
  base = (await write('/v1/config', documentWith('enabled'))).revision;
  await write('/v1/pools/api/backends/b1', { state: 'maintenance' }, 'PATCH');
  await write('/v1/certificates/shop', TWO);
});

async function current(): Promise<unknown> {
  const { pools, certificates } = (await node.request('/v1/config')).body;
  const [{ state, weight }] = pools[0].backends;
  return { state, weight, isRenewed: certificates[0].certPem === TWO.certPem };
}

describe.each(['known', 'unknown'])('when the revision of the document is %s', (kind) => {
  const path = (): string => `/v1/config?keep=certificates,states${kind === 'known' ? `&base=${base}` : ''}`;

  it('keeps a renewed certificate and a backend state, lists them in a dry run, and applies other edits', async () => {
    const { kept } = await write(`${path()}&dryRun=true`, documentWith('enabled', 5));
    expect(kept).toEqual(['certificates.shop', 'pools.api.backends.b1.state']);
    await write(path(), documentWith('enabled', 5));
    expect(await current()).toEqual({ state: 'maintenance', weight: 5, isRenewed: true });
  });

  it('applies a backend state that was edited in the document', async () => {
    await write(path(), documentWith('draining'));
    expect(await current()).toEqual({ state: 'draining', weight: 100, isRenewed: true });
  });
});

const KEEPING = '/v1/config?keep=certificates,states';

it('applies all of a document again after a guard has undone it', async () => {
  // A guarded preview waits until the new cluster has reached its feature level.
  await write('/v1/secrets/users?guardMs=60000&dryRun=true', { value: 'old' });
  await write('/v1/secrets/users', { value: 'old' });
  const document = { ...documentWith('draining', 5), secrets: [{ name: 'users', value: 'new' }] };
  base = (await write('/v1/config?guardMs=60000', document)).revision;
  expect((await write(`/v1/guards/${base}/abort`, {}, 'POST')).status).toBe('undone');
  const { kept = [], diff } = await write(`${KEEPING}&dryRun=true`, document);
  expect([kept, JSON.stringify(diff)]).toEqual([[], expect.stringContaining('secrets.users')]);
  await write(KEEPING, document);
  expect(await current()).toEqual({ state: 'draining', weight: 5, isRenewed: false });
});

it('keeps a secret without a base only if a rotation has replaced the value in the document', async () => {
  const withUsers = (value: string) => ({ secrets: [{ name: 'users', value }] });
  const kept = async (value: string) => (await write(`${KEEPING}&dryRun=true`, withUsers(value))).kept;
  await write('/v1/config', withUsers('alice'));
  for (const value of ['second', 'third']) await write('/v1/secrets/users', { value });
  const results = await Promise.all(['alice', 'second', 'third', 'new'].map(kept));
  expect(results).toEqual([['secrets.users'], ['secrets.users'], [], []]);
  await write(KEEPING, withUsers('alice, guest'));
  expect(await kept('alice')).toEqual([]);
});

it('replaces everything without `keep`, as released versions do', async () => {
  await write('/v1/config', documentWith('enabled'));
  expect(await current()).toEqual({ state: 'enabled', weight: 100, isRenewed: false });
});
