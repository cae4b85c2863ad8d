/** Tests the error bound and the memory bound of the table of frequent keys. */
import { expect, it } from 'vitest';
import { rounds } from '../testing/index.ts';
import { TopCounts } from './top-counts.ts';

const CAPACITY = 256;

function count(table: TopCounts<number>, key: number, amount = 1): void {
  table.add(key, amount, () => key);
  table.trim(CAPACITY);
}

it('counts exactly while there are few keys', () => {
  const table = new TopCounts<number>();
  for (let at = 0; at < 6 * CAPACITY; at++) count(table, at % (2 * CAPACITY));
  expect(table.entries().map((entry) => entry.count)).toEqual(Array(2 * CAPACITY).fill(3));
  expect(table.error).toBe(0);
});

it('finds a key that starts late and has 0.5 percent of a flood of distinct keys', () => {
  const floodCount = rounds(200_000, 10_000_000);
  const table = new TopCounts<number>();
  for (let key = 0; key < floodCount; key++) {
    count(table, key);
    if (key >= floodCount / 2 && key % 200 === 0) count(table, -1);
  }
  expect(table.entries().length).toBeLessThanOrEqual(2 * CAPACITY);
  // The key's first occurrences cannot be distinguished from the flood, so they may be dropped.
  expect(table.entries().find(({ item }) => item === -1)?.count).toBeGreaterThan(floodCount / 400 - 5);
});

it('never counts too much, and never misses more than the error, for skewed keys and amounts', () => {
  const table = new TopCounts<number>();
  const truth = new Map<number, number>();
  let total = 0;
  for (let at = 0; at < 50_000; at++) {
    const [key, amount] = [Math.floor(20_000 ** ((at * Math.SQRT2) % 1)), 1 + (at % 5)];
    truth.set(key, (truth.get(key) ?? 0) + amount);
    total += amount;
    count(table, key, amount);
  }
  const counted = new Map(table.entries().map((entry) => [entry.item, entry.count]));
  const missed = [...truth].map(([key, actual]) => actual - (counted.get(key) ?? 0));
  expect(Math.min(...missed)).toBe(0);
  expect(Math.max(...missed)).toBeLessThanOrEqual(table.error);
  expect(table.error).toBeLessThanOrEqual(total / CAPACITY);
});
