/**
 * Property tests over random pools: shares match weights within one percent, pool changes move few keys, and all nodes
 * agree on hashing and on slow start.
 */
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { rounds } from '@flotilla/shared/testing';
import type { Algorithm, BackendSpec, HashSource, PoolSpec } from '@flotilla/shared';
import { seededRandom } from '../testing/random.ts';
import { backendSpec, poolSpec, routingSnapshot } from '../testing/snapshots.ts';
import { buildTable } from './build-table.ts';
import { privateCounts, RuntimeRegistry } from './runtime-registry.ts';
import type { PickContext, Pool } from './table.ts';

const ALL: readonly Algorithm[] = ['round-robin', 'least-connections', 'p2c', 'ewma', 'random', 'rendezvous', 'maglev'];
const HASHING: readonly Algorithm[] = ['rendezvous', 'maglev'];
/** With this many draws, one percent is six standard deviations of a share. */
const DRAWS = 90_000;
/** Allowed share of keys that Maglev moves between backends that were not changed (see the Maglev paper). */
const MAGLEV_EXTRA_RATIO = 0.1;

interface NodeClock {
  logNowMs: number;
}

/** Builds the pool as one node would, with its own random source, clock and counters. */
function nodePool(
  backends: readonly BackendSpec[],
  spec: Partial<PoolSpec>,
  node = 1,
  clock: NodeClock = { logNowMs: 0 },
): Pool {
  const numbered = backends.map((backend, slot) => ({ ...backend, slot }));
  const snapshot = routingSnapshot({ pools: [poolSpec('app', { ...spec, backends: numbered })] });
  const inputs = { nowMs: () => 0, logNowMs: () => clock.logNowMs, random: seededRandom(node) };
  const pool = buildTable(snapshot, new RuntimeRegistry(privateCounts(1_024)), inputs).pools.get('app');
  if (pool === undefined) throw new Error('no pool');
  return pool;
}

const requestFrom = (clientIp: string): PickContext => ({
  clientIp,
  path: '/',
  query: '',
  header: () => undefined,
  tried: [],
});
const ipOf = (key: number): string => `10.${key >> 16}.${(key >> 8) & 255}.${key & 255}`;

function shares(pool: Pool, draws = DRAWS): Map<string, number> {
  const counts = new Map<string, number>();
  for (let key = 0; key < draws; key++) {
    const id = pool.pick(requestFrom(ipOf(key)))?.id ?? '';
    counts.set(id, (counts.get(id) ?? 0) + 1);
  }
  return new Map([...counts].map(([id, count]) => [id, count / draws]));
}

const assignments = (pool: Pool, keys: number): (string | undefined)[] =>
  Array.from({ length: keys }, (_, key) => pool.pick(requestFrom(ipOf(key)))?.id);

const weights = fc.array(fc.integer({ min: 1, max: 1_000 }), { minLength: 1, maxLength: 24 });
const backendsOf = (all: readonly number[]): BackendSpec[] =>
  all.map((weight, index) => backendSpec(`b${index}`, { weight }));
const runs = { numRuns: rounds(6, 100) };

describe.each(ALL)('%s', (algorithm) => {
  test('gives each backend its weighted share within one percent', () => {
    fc.assert(
      fc.property(weights, (all) => {
        const total = all.reduce((sum, weight) => sum + weight, 0);
        const actual = shares(nodePool(backendsOf(all), { algorithm }));
        for (const [index, weight] of all.entries())
          expect(Math.abs((actual.get(`b${index}`) ?? 0) - weight / total)).toBeLessThan(0.01);
      }),
      runs,
    );
  });
});

/** Returns a new backend's share of traffic on three nodes, at each of the given log times. */
function newcomerShares(algorithm: Algorithm, atMs: readonly number[]): number[][] {
  const clock = { logNowMs: 0 };
  const backends = [backendSpec('old'), backendSpec('new', { upSinceMs: 50_000 })];
  const nodes = [1, 2, 3].map((node) => nodePool(backends, { algorithm, slowStartMs: 10_000 }, node, clock));
  return atMs.map((logNowMs) => {
    clock.logNowMs = logNowMs;
    return nodes.map((pool) => shares(pool, 8_000).get('new') ?? 0);
  });
}

describe('slow start across nodes', () => {
  test.each(ALL.filter((algorithm) => !HASHING.includes(algorithm)))(
    '%s ramps a new backend up to its full share on every node',
    (algorithm) => {
      const expected = [1 / 21, 11 / 31, 1 / 2];
      const actual = newcomerShares(algorithm, [50_000, 55_000, 60_000]);
      for (const [index, shareOfNodes] of actual.entries())
        for (const share of shareOfNodes) expect(Math.abs(share - (expected[index] ?? 0))).toBeLessThan(0.03);
    },
  );

  test.each(HASHING)('%s skips slow start, because every step would move keys', (algorithm) => {
    for (const share of newcomerShares(algorithm, [50_000]).flat()) expect(share).toBeCloseTo(0.5, 1);
  });
});

describe.each(HASHING)('%s', (algorithm) => {
  // With this many keys, three percent are six standard deviations of a share.
  const keys = 10_000;

  test('all nodes map a key to the same backend regardless of configuration order', () => {
    fc.assert(
      fc.property(weights, fc.nat(), (all, seed) => {
        const backends = backendsOf(all);
        const random = seededRandom(seed);
        const shuffled = backends.toSorted(() => random() - 0.5);
        expect(assignments(nodePool(shuffled, { algorithm }, 2), 300)).toEqual(
          assignments(nodePool(backends, { algorithm }, 1), 300),
        );
      }),
      runs,
    );
  });

  test('adding or removing a backend moves its share of keys and few others', () => {
    const maxMovedRatio = algorithm === 'rendezvous' ? 0 : MAGLEV_EXTRA_RATIO;
    fc.assert(
      fc.property(
        fc.array(fc.integer({ min: 50, max: 200 }), { minLength: 3, maxLength: 16 }),
        fc.nat(),
        (all, removedIndex) => {
          const backends = backendsOf(all);
          const removed = backends[removedIndex % backends.length]?.id;
          const withAll = assignments(nodePool(backends, { algorithm }), keys);
          const without = assignments(
            nodePool(
              backends.filter(({ id }) => id !== removed),
              { algorithm },
            ),
            keys,
          );
          const movedCount = withAll.filter((id, key) => id !== removed && id !== without[key]).length;
          expect(movedCount / keys).toBeLessThanOrEqual(maxMovedRatio);
          const share = (all[removedIndex % all.length] ?? 0) / all.reduce((sum, weight) => sum + weight, 0);
          expect(Math.abs(withAll.filter((id) => id === removed).length / keys - share)).toBeLessThan(0.03);
        },
      ),
      runs,
    );
  });

  test.each([
    ['source-ip', { on: 'source-ip' }, (key: string) => ({ clientIp: key })],
    ['path', { on: 'path' }, (key: string) => ({ path: `/${key}` })],
    ['query', { on: 'query', name: 'user' }, (key: string) => ({ query: `a=b&user=${key}` })],
    [
      'header',
      { on: 'header', name: 'X-User' },
      (key: string) => ({ header: (name: string) => (name === 'x-user' ? key : undefined) }),
    ],
    [
      'cookie',
      { on: 'cookie', name: 'sid' },
      (key: string) => ({ header: (name: string) => (name === 'cookie' ? `a=b; sid=${key}` : undefined) }),
    ],
  ] as readonly [string, HashSource, (key: string) => Partial<PickContext>][])(
    'hashes only the configured key: %s',
    (_, hash, request) => {
      const pool = nodePool(backendsOf([1, 1, 1, 1, 1]), { algorithm, hash });
      const pickFor = (key: string, overrides: Partial<PickContext> = {}) =>
        pool.pick({ ...requestFrom('192.0.2.1'), ...overrides, ...request(key) })?.id;
      const others: Partial<PickContext>[] = [{ clientIp: '192.0.2.9' }, { path: '/other' }, { query: 'x=y' }];
      for (const key of ['ada', 'bob', 'eve'])
        for (const other of others) expect(pickFor(key, other)).toBe(pickFor(key));
      expect(new Set(Array.from({ length: 60 }, (__, index) => pickFor(`key${index}`))).size).toBe(5);
    },
  );
});

test('bounded load spills a hot key over to other backends in the same order on all nodes', () => {
  const pools = [1, 2].map((node) =>
    nodePool(backendsOf([1, 1, 1]), { algorithm: 'rendezvous', boundedLoadRatio: 1.25 }, node),
  );
  const orders = pools.map((pool) => {
    const order: string[] = [];
    for (let request = 0; request < 30; request++) {
      const backend = pool.pick(requestFrom('10.0.0.1'));
      backend?.runtime.begin();
      order.push(backend?.id ?? '');
    }
    return order;
  });
  expect(orders[0]).toEqual(orders[1]);
  const load = new Map<string, number>();
  for (const id of orders[0] ?? []) load.set(id, (load.get(id) ?? 0) + 1);
  expect(load.size).toBe(3);
  for (const count of load.values()) expect(count).toBeLessThanOrEqual(Math.ceil(10 * 1.25));
});
