/**
 * Tests `If-None-Match: *`: one of several concurrent creators succeeds and nothing is replaced, including at the
 * feature level of the first release.
 */
import { afterEach, expect, it } from 'vitest';
import { type TestResponse, TestCluster, type TestNode } from '../../testing/index.ts';

const DOCUMENT = {
  pools: [{ name: 'api', health: { protocol: 'none' }, backends: [{ id: 'b1', address: '10.0.0.1:80' }] }],
};
const CREATORS_COUNT = 12;
const ABSENT = { 'if-none-match': '*' };

let cluster: TestCluster | null = null;
afterEach(async () => {
  await cluster?.close();
  cluster = null;
});

async function started(): Promise<TestNode[]> {
  cluster = new TestCluster({ seedConfig: DOCUMENT });
  const nodes = await cluster.start(3);
  await Promise.all(nodes.map((node) => node.whenReady()));
  return nodes;
}

const outcome = ({ status, body }: TestResponse): string => `${status} ${body.error?.code ?? ''}`.trim();

it('accepts exactly one of several concurrent creates', async () => {
  const nodes = await started();
  const create = (path: string, value: (at: number) => object) =>
    Promise.all(
      Array.from({ length: CREATORS_COUNT }, (_, at) =>
        nodes[at % nodes.length]!.request(path, { method: 'PUT', headers: ABSENT, body: value(at) }),
      ),
    );
  for (const [path, value] of [
    ['/v1/pools/new', (at: number) => ({ slowStartMs: at })],
    ['/v1/pools/api/backends/b9', (at: number) => ({ address: '10.0.0.9:80', weight: at })],
  ] as const) {
    const responses = await create(path, value);
    const winners = responses.flatMap(({ status }, at) => (status === 200 ? [at] : []));
    expect(winners, responses.map(outcome).join()).toHaveLength(1);
    expect(responses.filter(({ status }) => status === 412)).toHaveLength(CREATORS_COUNT - 1);
    expect((await nodes[0]!.request(path)).body).toMatchObject(value(winners[0]!));
    const late = await nodes[1]!.request(path, { method: 'PUT', headers: ABSENT, body: value(0) });
    expect(outcome(late)).toBe('412 ALREADY_EXISTS');
    expect((await nodes[1]!.request(path, { method: 'PUT', body: value(0) })).status, 'without the condition').toBe(
      200,
    );
  }
});

it('replays a create with the same idempotency key, and never replaces an existing configuration', async () => {
  const [node] = await started();
  const request = { method: 'PUT', headers: { ...ABSENT, 'idempotency-key': 'once' }, body: { slowStartMs: 5 } };
  expect((await node!.request('/v1/pools/new', request)).body).toMatchObject({ created: true, replayed: false });
  expect((await node!.request('/v1/pools/new', request)).body).toMatchObject({ created: true, replayed: true });
  const dry = await node!.request('/v1/pools/new?dryRun=true', { ...request, headers: ABSENT });
  expect(outcome(dry)).toBe('412 ALREADY_EXISTS');
  const whole = await node!.request('/v1/config', { method: 'PUT', headers: ABSENT, body: {} });
  expect(outcome(whole)).toBe('412 REVISION_MISMATCH');
  expect((await node!.request('/v1/pools')).body.items).toHaveLength(2);
});
