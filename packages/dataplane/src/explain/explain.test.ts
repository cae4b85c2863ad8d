/** Tests every kind of explanation, and checks that it agrees with the routing table of a proxy thread. */
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Algorithm, ExplainRequest, PoolSpec, RoutingSnapshot } from '@flotilla/shared';
import { encodeCookie } from '../affinity/cookie.ts';
import { buildTable } from '../routing/build-table.ts';
import { privateCounts, RuntimeRegistry } from '../routing/runtime-registry.ts';
import { configuredSnapshot } from '../testing/configured-proxy.ts';
import { affinitySpec, backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../testing/snapshots.ts';
import { explain } from './explain.ts';

function snapshotWith(pool: Partial<PoolSpec>): RoutingSnapshot {
  const backends = ['b1', 'b2', 'b3'].map((id, slot) => backendSpec(id, { slot }));
  return routingSnapshot({
    index: 12,
    revision: 4,
    listeners: [listenerSpec('web', { routes: [routeTo('app', { host: 'example.com' })] })],
    pools: [poolSpec('app', { backends, ...pool })],
  });
}

const request: ExplainRequest = {
  listener: 'web',
  method: 'GET',
  host: 'Example.com:8080',
  path: '/cart?user=7',
  clientIp: '192.0.2.1',
  headers: [],
};

test('reports an unknown listener and an unmatched route', () => {
  expect(explain(snapshotWith({}), { ...request, listener: 'other' })).toBeNull();
  expect(explain(snapshotWith({}), { ...request, host: 'other' })).toMatchObject({ index: 12, route: -1, pools: [] });
});

test('marks a pool as adaptive only for HTTP requests', () => {
  const http = snapshotWith({ adaptive: true });
  const tcp = { ...http, listeners: [listenerSpec('web', { protocol: 'tcp', routes: [routeTo('app')] })] };
  const marks = [http, tcp, snapshotWith({})].map((snapshot) => explain(snapshot, request)!.pools[0]!.adaptive);
  expect(marks).toEqual([expect.any(String), undefined, undefined]);
});

test.each([
  [0, 'round-robin', 'avoids a backend that serves worse; in an overload, requests wait'],
  [4, 'round-robin', 'above maxConnections'],
  [0, 'rendezvous', 'stays with its backend'],
] as const)('says what an adaptive pool does with the limit %i and %s', (limit, algorithm, text) => {
  const upstream = { ...poolSpec('app').upstream, maxConnections: limit };
  const snapshot = snapshotWith({ adaptive: true, algorithm, upstream });
  expect(explain(snapshot, request)!.pools[0]!.adaptive).toContain(text);
});

test('names the pool of a filter that applies to only one share of a split', () => {
  const filters = [{ type: 'compress' } as const, { type: 'deny', forPool: 'b' } as const];
  const routes = [{ pool: 'a', split: [{ pool: 'b', weight: 50 }], filters }];
  expect(explain(configuredSnapshot({ routes }, { pools: { a: 1, b: 2 } }), request)?.filters).toEqual([
    { name: 'compress', scope: 'route', applies: true },
    { name: 'deny', scope: 'route', applies: true, forPool: 'b' },
  ]);
});

test.each([
  [{ type: 'maintenance' }, 503],
  [{ type: 'maintenance', enabled: false }, null],
  [{ type: 'maintenance', when: { pathPrefix: '/elsewhere' } }, null],
  [{ type: 'deny', status: 404 }, 404],
  [{ type: 'deny', ratio: 0.5 }, null],
] as const)('gives backends no share if the filter %j responds with %s', (filter, status) => {
  const routes = [{ pool: 'a', filters: [filter] }];
  const { action, pools } = explain(configuredSnapshot({ routes }, { pools: { a: 1 } }), request)!;
  expect([action, pools.length]).toMatchObject(status === null ? [{}, 1] : [{ type: 'respond', status }, 0]);
});

test('reports traffic shares instead of a backend for a non-deterministic algorithm', () => {
  const backends = [
    backendSpec('b1', { weight: 300 }),
    backendSpec('b2', { verdict: 'unknown' }),
    backendSpec('b3', { verdict: 'down' }),
    backendSpec('b4', { state: 'draining' }),
    backendSpec('b5', { priority: 1 }),
  ];
  const [pool] = explain(snapshotWith({ backends }), request)!.pools;
  expect(pool).toMatchObject({ pool: 'app', splitRatio: 1, choice: null, deterministic: false });
  expect(pool!.candidates.map(({ backend, shareRatio, reason }) => [backend, shareRatio, reason])).toEqual([
    ['b1', 0.75, ''],
    ['b2', 0.25, ''],
    ['b3', 0, 'down'],
    ['b4', 0, 'draining'],
    ['b5', 0, 'backends with a lower priority number are available'],
  ]);
});

test('names no backend for a kernel listener because the client port is unknown', () => {
  const snapshot = snapshotWith({});
  const listeners = [listenerSpec('db', { protocol: 'tcp', engine: 'kernel' })];
  const [pool] = explain({ ...snapshot, listeners }, { ...request, listener: 'db', host: '' })!.pools;
  expect(pool).toMatchObject({ choice: null, why: expect.stringContaining('kernel') as string });
});

test('marks the result as non-deterministic if the kernel may serve the listener', () => {
  const snapshot = snapshotWith({ algorithm: 'maglev' });
  const listeners = [listenerSpec('db', { protocol: 'tcp', engine: 'auto' })];
  const [pool] = explain({ ...snapshot, listeners }, { ...request, listener: 'db', host: '' })!.pools;
  expect(pool).toMatchObject({ choice: null, deterministic: false });
  expect(pool?.why).toMatch(
    /client's address, with these shares; if the proxy serves the listener instead: b\d, maglev/,
  );
});

test('reports that an empty pool has no available backend', () => {
  const [pool] = explain(snapshotWith({ backends: [] }), request)!.pools;
  expect(pool).toMatchObject({ choice: null, deterministic: true, why: 'no backend is available' });
});

describe.each(['rendezvous', 'maglev'] as Algorithm[])('%s', (algorithm) => {
  test('names the backend that the proxy threads choose', () => {
    const snapshot = snapshotWith({ algorithm, hash: { on: 'query', name: 'user' } });
    const inputs = { nowMs: () => 0, logNowMs: () => 0, random: () => 0 };
    const table = buildTable(snapshot, new RuntimeRegistry(privateCounts(16)), inputs);
    fc.assert(
      fc.property(fc.string({ unit: fc.constantFrom('a', 'b', 'c', '1') }), (user) => {
        const query = `user=${user}`;
        const context = { clientIp: '192.0.2.1', path: '/', query, header: () => undefined, tried: [] };
        const [pool] = explain(snapshot, { ...request, path: `/?${query}` })!.pools;
        expect(pool).toMatchObject({ deterministic: true, choice: table.pools.get('app')!.pick(context)!.id });
      }),
    );
  });
});

describe('sessions', () => {
  const affinity = affinitySpec({ ttlMs: 1_000 });

  test('honors a valid affinity cookie and ignores an expired or forged one', () => {
    const snapshot = snapshotWith({ affinity });
    const scope = { key: snapshot.settings.affinityKey, pool: 'app' };
    const explainCookie = (value: string) =>
      explain(snapshot, { ...request, headers: [{ name: 'Cookie', value: `LB=${value}` }] })!.pools[0];
    const live = encodeCookie(scope, { backendId: 'b2', expiresMs: snapshot.logTimeMs + 5_000 });
    expect(explainCookie(live)).toMatchObject({
      choice: 'b2',
      pin: 'b2',
      deterministic: true,
      why: 'pinned by cookie',
    });
    expect(
      explainCookie(encodeCookie(scope, { backendId: 'b2', expiresMs: snapshot.logTimeMs - 5_000 }))?.pin,
    ).toBeNull();
    expect(explainCookie(live.replace('b2', 'b3'))?.pin).toBeNull();
  });

  test('reports the pinned backend, or the initial choice for a new session', () => {
    const snapshot = snapshotWith({ affinity: { ...affinity, type: 'source-ip' } });
    const pinned = explain(snapshot, { ...request, pinOf: (_pool, key) => (key === '192.0.2.1' ? 'b3' : null) });
    expect(pinned?.pools[0]).toMatchObject({ choice: 'b3', pin: 'b3', key: '192.0.2.1' });
    const first = explain(snapshot, request)?.pools[0];
    expect(first).toMatchObject({ pin: null, deterministic: true });
    expect(first?.choice).toMatch(/^b[123]$/);
  });

  test('selects no backend if a strict session is pinned to one that is down', () => {
    const backends = [backendSpec('b1', { verdict: 'down' }), backendSpec('b2', { slot: 1 })];
    const snapshot = snapshotWith({ backends, affinity: { ...affinity, type: 'source-ip', strict: true } });
    const [pool] = explain(snapshot, { ...request, pinOf: () => 'b1' })!.pools;
    expect(pool).toMatchObject({ choice: null, pin: 'b1', deterministic: true });
  });
});

test('lists every pool of a traffic split with its ratio', () => {
  const snapshot = snapshotWith({});
  const split = [
    { pool: 'app', weight: 90 },
    { pool: 'next', weight: 10 },
  ];
  const route = { ...routeTo('app'), action: { type: 'pool', split } as const };
  const pools = [...snapshot.pools, poolSpec('next', { backends: [backendSpec('n1')] })];
  const explained = explain({ ...snapshot, pools, listeners: [listenerSpec('web', { routes: [route] })] }, request);
  expect(explained?.pools.map(({ pool, splitRatio }) => [pool, splitRatio])).toEqual([
    ['app', 0.9],
    ['next', 0.1],
  ]);
});
