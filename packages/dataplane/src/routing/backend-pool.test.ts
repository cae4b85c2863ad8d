/** Tests backend selection by state, verdict, tier, zone, suspicion and slow start, and the effect of deltas. */
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Algorithm, BackendSpec, PoolSpec } from '@flotilla/shared';
import { seededRandom } from '../testing/random.ts';
import { backendSpec, poolSpec, routingSnapshot } from '../testing/snapshots.ts';
import { applyDelta } from './apply-delta.ts';
import { buildTable } from './build-table.ts';
import type { LiveTable } from './build-table.ts';
import { privateCounts, RuntimeRegistry } from './runtime-registry.ts';
import type { Backend, PickContext } from './table.ts';

const clock = { nowMs: 0, logNowMs: 0 };
const inputs = { nowMs: () => clock.nowMs, logNowMs: () => clock.logNowMs, random: seededRandom(3) };

function tableOf(backends: readonly BackendSpec[], spec: Partial<PoolSpec> = {}, zone = ''): LiveTable {
  clock.nowMs = 0;
  clock.logNowMs = 0;
  const numbered = backends.map((backend, slot) => ({ ...backend, slot }));
  const snapshot = routingSnapshot({ pools: [poolSpec('app', { ...spec, backends: numbered })] });
  return buildTable(snapshot, new RuntimeRegistry(privateCounts(1_024)), { ...inputs, zone });
}

function context(tried: Backend[] = [], clientIp = '10.0.0.1'): PickContext {
  return { clientIp, path: '/', query: '', header: () => undefined, tried };
}

/** Returns the distinct backend IDs that 100 picks choose. */
function reachable(table: LiveTable, tried: Backend[] = []): string[] {
  const pool = table.pools.get('app')!;
  const ids = Array.from({ length: 100 }, (_, index) => pool.pick(context(tried, `10.0.0.${index}`))?.id ?? 'none');
  return [...new Set(ids)].toSorted();
}

describe('eligibility for new requests', () => {
  test('picks only enabled backends that have a weight and are not down or ejected', () => {
    const table = tableOf([
      backendSpec('up'),
      backendSpec('unknown', { verdict: 'unknown' }),
      backendSpec('down', { verdict: 'down' }),
      backendSpec('ejected', { verdict: 'ejected' }),
      backendSpec('draining', { state: 'draining' }),
      backendSpec('maintenance', { state: 'maintenance' }),
      backendSpec('weightless', { weight: 0 }),
    ]);
    expect(reachable(table)).toEqual(['unknown', 'up']);
  });

  test('keeps a local verdict across deltas, and then restores the latest verdict of the cluster', () => {
    const table = tableOf([backendSpec('a'), backendSpec('b')]);
    const pool = table.pools.get('app')!;
    pool.override('a', 'down', 0);
    pool.override('b', 'up', 0);
    pool.update({ pool: 'app', id: 'b', weight: 1, state: 'enabled', verdict: 'down', upSinceMs: 0 });
    expect(reachable(table)).toEqual(['b']);
    for (const id of ['a', 'b']) pool.override(id, undefined, 0);
    expect(reachable(table)).toEqual(['a']);
  });

  test('uses a backup tier only if no higher tier is available', () => {
    const specs = [backendSpec('main'), backendSpec('backup', { priority: 1 }), backendSpec('last', { priority: 9 })];
    expect(reachable(tableOf(specs))).toEqual(['main']);
    const table = tableOf([{ ...specs[0]!, verdict: 'down' }, ...specs.slice(1)]);
    expect(reachable(table)).toEqual(['backup']);
    expect(reachable(table, [table.pools.get('app')!.backend('backup')!])).toEqual(['last']);
  });

  test('prefers the local zone and falls back to other zones of the same tier', () => {
    const inZone = (id: string, zone: string) => backendSpec(id, { tags: { zone } });
    const specs = [inZone('a', 'east'), inZone('b', 'west'), backendSpec('backup', { priority: 1 })];
    const table = tableOf(specs, {}, 'west');
    expect(reachable(table)).toEqual(['b']);
    expect(reachable(table, [table.pools.get('app')!.backend('b')!])).toEqual(['a']);
    expect(reachable(tableOf(specs, { algorithm: 'maglev' }, 'west'))).toEqual(['a', 'b']);
    expect(reachable(tableOf(specs))).toEqual(['a', 'b']);
  });

  test('fails open only with failOpen, and never to a backend in maintenance', () => {
    const specs = [backendSpec('a', { verdict: 'down' }), backendSpec('b', { state: 'maintenance', verdict: 'down' })];
    expect(reachable(tableOf(specs))).toEqual(['none']);
    expect(reachable(tableOf(specs, { failOpen: true }))).toEqual(['a']);
  });

  test('serves pinned sessions on a draining backend but not on a down one', () => {
    const table = tableOf([
      backendSpec('a', { state: 'draining' }),
      backendSpec('b', { verdict: 'down' }),
      backendSpec('c'),
    ]);
    const pool = table.pools.get('app')!;
    expect(['a', 'b', 'c'].map((id) => pool.servesPinned(pool.backend(id)!))).toEqual([true, false, true]);
  });
});

describe('suspicion', () => {
  test('skips a suspect backend unless all backends are suspect', () => {
    const table = tableOf([backendSpec('a'), backendSpec('b')]);
    const pool = table.pools.get('app')!;
    pool.backend('a')!.runtime.suspectUntilMs = 2_000;
    expect(reachable(table)).toEqual(['b']);
    pool.backend('b')!.runtime.suspectUntilMs = 2_000;
    expect(reachable(table)).toEqual(['a', 'b']);
    clock.nowMs = 2_001;
    expect(reachable(table)).toEqual(['a', 'b']);
  });

  test('skips a backend that this node cannot reach', () => {
    const table = tableOf([backendSpec('a'), backendSpec('b')]);
    const { runtime } = table.pools.get('app')!.backend('b')!;
    runtime.locallyDown = true;
    expect(reachable(table)).toEqual(['a']);
    runtime.locallyDown = false;
    expect(reachable(table)).toEqual(['a', 'b']);
  });
});

test('slow start ramps a new backend from a small share to its full share', () => {
  const table = tableOf([backendSpec('old', { upSinceMs: -60_000 }), backendSpec('new')], { slowStartMs: 20_000 });
  const pool = table.pools.get('app')!;
  const shareOfNew = (): number =>
    Array.from({ length: 2_100 }, () => pool.pick(context())?.id).filter((id) => id === 'new').length / 2_100;
  expect(shareOfNew()).toBeCloseTo(1 / 21, 2);
  clock.logNowMs = 10_000;
  expect(shareOfNew()).toBeCloseTo(11 / 31, 2);
  clock.logNowMs = 20_000;
  expect(shareOfNew()).toBeCloseTo(1 / 2, 2);
});

describe.each(['round-robin', 'least-connections', 'p2c', 'ewma', 'random', 'rendezvous', 'maglev'] as Algorithm[])(
  '%s',
  (algorithm) => {
    test('retries try every backend once and then return null', () => {
      const specs = ['a', 'b', 'c', 'd'].map((id, index) =>
        backendSpec(id, { weight: 10 ** index, priority: index % 2 }),
      );
      const pool = tableOf(specs, { algorithm }).pools.get('app')!;
      const tried: Backend[] = [];
      for (let attempt = 0; attempt < specs.length; attempt++) tried.push(pool.pick(context(tried))!);
      expect(new Set(tried.map((backend) => backend.id)).size).toBe(4);
      expect(pool.pick(context(tried))).toBeNull();
    });
  },
);

test.each(['rendezvous', 'maglev'] as Algorithm[])(
  '%s picks the same backend regardless of backend order',
  (algorithm) => {
    const specs = Array.from({ length: 12 }, (_, index) => backendSpec(`b${index}`, { weight: (index % 4) + 1 }));
    const pick = (table: LiveTable, ip: string): string | undefined =>
      table.pools.get('app')!.pick(context([], ip))?.id;
    fc.assert(
      fc.property(fc.shuffledSubarray(specs, { minLength: specs.length }), fc.ipV4(), (shuffled, ip) => {
        expect(pick(tableOf(shuffled, { algorithm }), ip)).toBe(pick(tableOf(specs, { algorithm }), ip));
      }),
      { numRuns: 20 },
    );
  },
);

describe('deltas', () => {
  const head = { index: 7, revision: 3, logTimeMs: 9_000 };
  const values = { weight: 100, state: 'enabled', verdict: 'up', upSinceMs: 0 } as const;

  test('a delta updates one backend and the table index', () => {
    const before = tableOf([backendSpec('a'), backendSpec('b')]);
    expect(reachable(before)).toEqual(['a', 'b']);
    const after = applyDelta(before, head, [{ pool: 'app', id: 'b', ...values, verdict: 'down' }]);
    expect(after).toMatchObject({ index: 7, revision: 3 });
    expect(after.pools.get('app')?.backends.map(({ spec }) => spec.verdict)).toEqual(['up', 'down']);
    expect(reachable(after)).toEqual(['a']);
    expect(after.listeners).toBe(before.listeners);
  });

  test('ignores a delta for an unknown backend or pool', () => {
    const table = tableOf([backendSpec('a')]);
    const after = applyDelta(table, head, [
      { pool: 'app', id: 'zz', ...values },
      { pool: 'zz', id: 'a', ...values },
    ]);
    expect(reachable(after)).toEqual(['a']);
    expect(after.index).toBe(7);
  });
});

describe('runtimes', () => {
  test('keeps a runtime across table swaps and retires it with its backend', () => {
    const retired: string[] = [];
    const registry = new RuntimeRegistry(privateCounts(1_024), (runtime) => retired.push(runtime.key));
    const [a, b] = [backendSpec('a', { slot: 1 }), backendSpec('b', { slot: 2 })];
    const runtime = registry.get('app', a);
    registry.get('app', b);
    runtime.begin();
    expect(registry.get('app', { ...a, weight: 1 }).inFlight()).toBe(1);
    registry.sweep(new Set([runtime]));
    expect(retired).toEqual(['app/b/127.0.0.1:9100#2']);
    runtime.end();
    expect(registry.get('app', a).inFlight()).toBe(0);
  });

  test('the latency average rises to a peak immediately and then decays', () => {
    const runtime = new RuntimeRegistry(privateCounts(1_024)).get('app', backendSpec('a'));
    runtime.observeLatency(10, 1_000);
    runtime.observeLatency(100, 1_010);
    expect(runtime.latencyMs(1_010)).toBe(100);
    runtime.observeLatency(10, 1_020);
    expect(runtime.latencyMs(1_020)).toBeGreaterThan(90);
    expect(runtime.latencyMs(60_000)).toBeLessThan(1);
  });
});
