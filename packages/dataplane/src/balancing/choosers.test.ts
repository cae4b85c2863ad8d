/**
 * Tests the properties common to all algorithms: traffic follows the weights, and skipped candidates are never chosen.
 * Hashing algorithms must also be stable across versions and move few keys when the pool changes.
 */
import { hash32 } from '@flotilla/shared';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { seededRandom } from '../testing/random.ts';
import type { Chooser } from './chooser.ts';
import { leastConnections } from './least-connections.ts';
import { maglev } from './maglev.ts';
import { rendezvous } from './rendezvous.ts';
import { smoothRoundRobin } from './smooth-round-robin.ts';
import { p2c, peakEwma } from './two-choices.ts';
import { weightedRandom } from './weighted-random.ts';

type Build = (weights: readonly number[], ids?: readonly string[]) => Chooser;

const idle = (): number => 0;
const idsFor = (weights: readonly number[]): string[] =>
  weights.map((_, index) => `b${String(index).padStart(5, '0')}`);
const HASHING: Record<string, Build> = {
  rendezvous: (weights, ids = idsFor(weights)) => rendezvous(ids, weights),
  maglev: (weights, ids = idsFor(weights)) => maglev(ids, weights),
};
const ALL: Record<string, Build> = {
  'round-robin': (weights) => smoothRoundRobin(weights, seededRandom(1)),
  'least-connections': (weights) => leastConnections(weights, idle, seededRandom(2)),
  p2c: (weights) => p2c(weights, idle, seededRandom(3)),
  ewma: (weights) =>
    peakEwma(weights, { loadOf: idle, latencyMsOf: idle, isStale: () => false, random: seededRandom(4) }),
  random: (weights) => weightedRandom(weights, seededRandom(5)),
  ...HASHING,
};

const keyHash = (key: number): number => hash32(`client-${key}`, 7);

function shares(chooser: Chooser, count: number, draws: number): number[] {
  const counts = Array.from({ length: count }, () => 0);
  for (let key = 0; key < draws; key++) {
    const index = chooser.choose(keyHash(key), null);
    counts[index] = counts[index]! + 1;
  }
  return counts.map((value) => value / draws);
}

describe.each(Object.entries(ALL))('%s', (_name, build) => {
  test.each([
    [[1, 1, 1]],
    [[100, 50, 25, 25]],
    [[1000, 1, 500]],
    [[7]],
    [Array.from({ length: 100 }, (_, i) => (i % 5) + 1)],
  ])('distributes picks within 1 %% of the weights: %#', (weights) => {
    const total = weights.reduce((sum, weight) => sum + weight, 0);
    const actual = shares(build(weights), weights.length, 60_000);
    for (const [index, weight] of weights.entries())
      expect(Math.abs(actual[index]! - weight / total)).toBeLessThan(0.01);
  });

  test('never chooses a skipped candidate, and returns -1 only if all are skipped', () => {
    fc.assert(
      fc.property(
        fc.array(fc.record({ weight: fc.integer({ min: 1, max: 1000 }), skip: fc.boolean() }), {
          minLength: 1,
          maxLength: 90,
        }),
        fc.integer({ min: 0, max: 1_000_000 }),
        (candidates, key) => {
          const chooser = build(candidates.map(({ weight }) => weight));
          const chosen = chooser.choose(keyHash(key), (index) => candidates[index]!.skip);
          expect(chosen === -1).toBe(candidates.every(({ skip }) => skip));
          expect(candidates[chosen]?.skip).not.toBe(true);
        },
      ),
      { numRuns: 60 },
    );
  });

  test('returns -1 for an empty pool', () => {
    expect(build([]).choose(1, null)).toBe(-1);
  });
});

describe.each(Object.entries(HASHING))('%s hashing', (_name, build) => {
  const KEYS = 20_000;
  const assignments = (ids: readonly string[], weights: readonly number[]): string[] => {
    const chooser = build(weights, ids);
    return Array.from({ length: KEYS }, (_, key) => ids[chooser.choose(keyHash(key), null)]!);
  };
  const moved = (before: readonly string[], after: readonly string[]): number =>
    before.filter((id, key) => id !== after[key]).length / KEYS;

  test('maps keys to the same backends as earlier versions', () => {
    // These values must not change, or an upgrade would move the clients of every cluster to other backends.
    const frozen = build === HASHING.rendezvous ? 'ddddbaaaacadcbadabdddbbd' : 'dbdbdddbdbddccbabaadaddb';
    const actual = assignments(['a', 'b', 'c', 'd'], [100, 100, 50, 200]).slice(0, 24).join('');
    expect(actual).toBe(frozen);
  });

  test('removing a backend moves its own keys and few others', () => {
    const ids = idsFor(Array.from({ length: 10 }));
    const before = assignments(
      ids,
      ids.map(() => 100),
    );
    const remaining = ids.filter((id) => id !== 'b00004');
    const after = assignments(
      remaining,
      remaining.map(() => 100),
    );
    const mustMove = before.filter((id) => id === 'b00004').length / KEYS;
    // Rendezvous moves no other keys. The Maglev paper measures a few percent.
    expect(moved(before, after)).toBeLessThan(mustMove + (build === HASHING.rendezvous ? 1e-9 : 0.06));
  });

  test('raising a weight moves keys to that backend and few elsewhere (none with rendezvous)', () => {
    const ids = idsFor(Array.from({ length: 8 }));
    const before = assignments(
      ids,
      ids.map(() => 100),
    );
    const after = assignments(
      ids,
      ids.map((id) => (id === 'b00002' ? 200 : 100)),
    );
    const movedElsewhere = before.filter((id, key) => id !== after[key] && after[key] !== 'b00002').length / KEYS;
    expect(movedElsewhere).toBeLessThan(build === HASHING.rendezvous ? 1e-9 : 0.1);
    expect(after.filter((id) => id === 'b00002').length).toBeGreaterThan(before.filter((id) => id === 'b00002').length);
  });
});

describe('smooth round-robin', () => {
  test('interleaves the heaviest backend with the others as nginx does', () => {
    const chooser = smoothRoundRobin([5, 1, 1], () => 0);
    const turns = Array.from({ length: 7 }, () => 'abc'[chooser.choose(0, null)]).join('');
    expect(turns).toBe('aabacaa');
  });

  test('distributes picks exactly by weight in a large pool', () => {
    const weights = Array.from({ length: 1_000 }, (_, index) => (index % 3) + 1);
    const total = weights.reduce((sum, weight) => sum + weight, 0);
    const chooser = smoothRoundRobin(weights, () => 0);
    const counts = weights.map(() => 0);
    for (let turn = 0; turn < total * 3; turn++) {
      const index = chooser.choose(0, null);
      counts[index] = counts[index]! + 1;
    }
    expect(Math.max(...weights.map((weight, index) => Math.abs(counts[index]! - weight * 3)))).toBeLessThanOrEqual(1);
  });
});

describe('load-aware', () => {
  test('least connections chooses the lowest load per weight', () => {
    const loads = [10, 4, 3];
    const chooser = leastConnections(
      [100, 100, 50],
      (index) => loads[index]!,
      () => 0,
    );
    expect(chooser.choose(0, null)).toBe(1);
    loads[1] = 8;
    expect(chooser.choose(0, null)).toBe(2);
  });

  test('p2c keeps the load evenly spread', () => {
    const loads = [0, 0, 0, 0];
    const chooser = p2c([1, 1, 1, 1], (index) => loads[index]!, seededRandom(9));
    for (let turn = 0; turn < 400; turn++) {
      const index = chooser.choose(0, null);
      loads[index]!++;
    }
    expect(Math.max(...loads) - Math.min(...loads)).toBeLessThan(10);
  });

  test('ewma avoids the backend with high latency', () => {
    const latencies = [5, 5, 500];
    const chooser = peakEwma([1, 1, 1], {
      isStale: () => false,
      loadOf: idle,
      latencyMsOf: (index) => latencies[index]!,
      random: seededRandom(6),
    });
    expect(shares(chooser, 3, 3_000)[2]).toBe(0);
  });
});
