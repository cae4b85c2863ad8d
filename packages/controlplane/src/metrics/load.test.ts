/** Tests packing and merging of load samples. Merged percentiles must be accurate to the width of a bucket. */
import { DURATION_BUCKETS_SECONDS } from '@flotilla/shared';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { BUCKETS_COUNT, isPacked, Load, packedEnd, packedMaxCount } from './load.ts';

const BOUNDS_MS = [0, ...DURATION_BUCKETS_SECONDS.map((seconds) => seconds * 1000)];
const LAST_MS = BOUNDS_MS.at(-1)!;

function loadOf(durationsMs: readonly number[]): Load {
  const load = new Load();
  for (const duration of durationsMs) {
    const bucket = BOUNDS_MS.slice(1).findIndex((bound) => duration <= bound);
    const at = bucket === -1 ? BUCKETS_COUNT - 1 : bucket;
    load.buckets[at] = load.buckets[at]! + 1;
    load.requests += 1;
  }
  return load;
}

const durations = fc.array(fc.double({ min: 0, max: LAST_MS * 2, noNaN: true }), { maxLength: 50 });

/** Returns the bounds of the bucket that contains the exact percentile. */
function exactBucket(durationsMs: readonly number[], ratio: number): readonly [number, number] {
  const exact = durationsMs.toSorted((a, b) => a - b)[Math.max(1, Math.ceil(durationsMs.length * ratio)) - 1]!;
  const upper = BOUNDS_MS.findIndex((bound, at) => at > 0 && exact <= bound);
  return upper === -1 ? [LAST_MS, LAST_MS] : [BOUNDS_MS[upper - 1]!, BOUNDS_MS[upper]!];
}

it('computes percentiles of merged loads to within one bucket', () => {
  const nodes = fc.array(durations, { minLength: 1, maxLength: 5 }).filter((load) => load.flat().length > 0);
  fc.assert(
    fc.property(nodes, fc.constantFrom(0.5, 0.9, 0.99, 1), (perNode, ratio) => {
      const merged = new Load();
      for (const load of perNode) merged.add(loadOf(load).packed());
      const [lower, upper] = exactBucket(perNode.flat(), ratio);
      expect(merged.percentileMs(ratio)).toBeGreaterThanOrEqual(lower);
      expect(merged.percentileMs(ratio)).toBeLessThanOrEqual(upper);
    }),
  );
  expect(new Load().percentileMs(0.5)).toBe(null);
});

it('unpacks consecutive packed loads to their original values', () => {
  const [load, other] = [loadOf([1, 70_000, 3]), loadOf([])];
  Object.assign(load, { errors: 2, connections: 5 });
  Object.assign(other, { requests: 9, isDown: true });
  const packed = [...load.packed(), ...other.packed()];
  const again = [new Load(), new Load()] as const;
  again[0].add(packed);
  again[1].add(packed, packedEnd(packed, 0));
  expect(again).toEqual([load, other]);
  expect(packedEnd(packed, packedEnd(packed, 0))).toBe(packed.length);
});

it('accepts a valid packed load and rejects malformed ones', () => {
  expect(isPacked(loadOf([1, 2]).packed())).toBe(true);
  for (const junk of [
    null,
    7,
    'x',
    {},
    [1, 2, 3],
    [1, 2, 3, -1],
    [1, 2, 3, '4'],
    new Array(packedMaxCount + 1).fill(0),
  ])
    expect(isPacked(junk)).toBe(false);
});
