/** Tests the count and size limits on the entries that are retained before a snapshot. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { LogRetention } from './log-retention.ts';

const MIB = 1024 * 1024;

test('limits small retained entries by count', () => {
  const retention = new LogRetention(100, 64 * MIB);
  for (let index = 1; index <= 1_000; index++) retention.recordApplied(index, 100);
  expect(retention.compactTo(1_000)).toBe(900);
});

test('limits large retained entries by size', () => {
  const retention = new LogRetention(10_000, 64 * MIB);
  for (let index = 1; index <= 30; index++) retention.recordApplied(index, 10 * MIB);
  expect(retention.compactTo(30)).toBe(24);
});

test('retains only the last entry if it fills the byte limit exactly', () => {
  const retention = new LogRetention(Infinity, 3 * MIB);
  retention.recordApplied(1, 1);
  retention.recordApplied(2, 3 * MIB);
  expect(retention.compactTo(2)).toBe(1);
});

test('never exceeds the byte limit and drops at most one segment more than necessary', () => {
  fc.assert(
    fc.property(
      fc.array(fc.nat(3 * MIB), { minLength: 1, maxLength: 200 }),
      fc.integer({ min: 1, max: 20 }),
      (sizes, mib) => {
        const retention = new LogRetention(Infinity, mib * MIB);
        sizes.forEach((bytes, at) => retention.recordApplied(at + 1, bytes));
        const droppable = retention.compactTo(sizes.length);
        const kept = sizes.slice(droppable).reduce((sum, bytes) => sum + bytes, 0);
        expect(kept).toBeLessThanOrEqual(mib * MIB);
        const oneMore = sizes.slice(Math.max(0, droppable - 1)).reduce((sum, bytes) => sum + bytes, 0);
        expect(droppable === 0 || oneMore > (mib - 1) * MIB).toBe(true);
      },
    ),
  );
});
