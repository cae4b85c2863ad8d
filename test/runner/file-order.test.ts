/** Tests the order in which test files start, with the recorded costs. */
import { expect, it } from 'vitest';
import type { TestSpecification, Vitest } from 'vitest/node';
import { readCosts } from './costs.ts';
import { FileOrder } from './file-order.ts';

const COSTS = readCosts();
const PATHS = [...COSTS.keys(), 'packages/raft/src/new.test.ts', 'test/long/new.test.ts'];

async function orderOf(shuffle: boolean, seed: number): Promise<string[]> {
  const files = PATHS.map((path) => ({
    moduleId: `/${path}`,
    project: { name: path.startsWith('test/') ? 'integration' : 'unit' },
  }));
  const order = new FileOrder({ config: { root: '/', sequence: { shuffle, seed } } } as Vitest);
  return (await order.sort(files as TestSpecification[])).map(({ moduleId }) => moduleId.slice(1));
}

it.each([false, true])('runs every file once, and the long ones in the first half (shuffled: %s)', async (shuffle) => {
  const order = await orderOf(shuffle, 1);
  expect(order.toSorted()).toEqual(PATHS.toSorted());
  const isLong = (path: string): boolean => (COSTS.get(path)?.seconds ?? 0) >= 100;
  expect(order.findLastIndex(isLong)).toBeGreaterThan(0);
  expect(order.findLastIndex(isLong)).toBeLessThan(order.length / 2);
});

it('lets the seed decide a shuffled order', async () => {
  expect(await orderOf(true, 1)).toEqual(await orderOf(true, 1));
  expect(await orderOf(true, 1)).not.toEqual(await orderOf(true, 2));
});
