/** Tests how a node keeps and adds up the use of limits. */
import type { LimitUsage } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { HISTORY_MS, UsageHistory } from './usage-history.ts';
import { shownKeys, sumUsage } from './usage-sum.ts';

function report(id: string, counts: Record<string, number>, admitted = 0): LimitUsage {
  const keys = Object.entries(counts).map(([value, n]) => [{ type: 'client', value, sha256: null }, n] as const);
  return { id, admitted, exceeded: keys.reduce((sum, [, n]) => sum + n, 0), keys, countError: 0 };
}

const distinct = (prefix: string, count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`${prefix}-${at}`, 1]));

it('reports a steady rate for steady traffic, at any time between two reports', () => {
  const history = new UsageHistory();
  for (let at = 1; at <= 20; at++) history.add([report('a', { x: 51 }, 102)], 1_020, at * 1_020);
  for (const afterMs of [0, 300, 990]) {
    const [usage] = history.read(20 * 1_020 + afterMs);
    expect(usage?.admittedRate).toBeCloseTo(100);
    expect(usage?.exceededRate).toBeCloseTo(50);
  }
});

it('expires rates after seconds and keys after minutes', () => {
  const history = new UsageHistory();
  history.add([report('a', { old: 5, both: 1 }, 9)], 1_000, 1_000);
  history.add([report('a', { both: 2 })], 1_000, 100_000);
  expect(history.read(120_000)).toMatchObject([
    {
      admittedRate: 0,
      exceededRate: 0,
      exceededCount: 8,
      keys: [
        { value: 'old', count: 5, lastSeenAgoMs: 119_000 },
        { value: 'both', count: 3, lastSeenAgoMs: 20_000 },
      ],
    },
  ]);
  expect(history.read(1_000 + HISTORY_MS)).toMatchObject([{ exceededCount: 2, keys: [{ value: 'both', count: 2 }] }]);
  expect(history.read(100_000 + HISTORY_MS)).toEqual([]);
});

it('keeps the heavy key of a flooded limit, and exact counts for another limit', () => {
  const history = new UsageHistory();
  for (let at = 0; at < 100; at++) {
    const flood = report('flooded', { ...distinct(String(at), 500), heavy: 5 });
    history.add([flood, ...(at === 0 ? [report('quiet', { light: 1 })] : [])], 1_000, at * 1_000);
  }
  const usages = new Map(history.read(100_000).map((usage) => [usage.id, usage]));
  expect(usages.get('quiet')).toMatchObject({ countError: 0, keys: [{ value: 'light', count: 1 }] });
  const { exceededCount, keys, countError } = usages.get('flooded')!;
  expect(exceededCount).toBe(50_500);
  expect(keys[0]).toMatchObject({ value: 'heavy', count: 500 });
  expect(keys.length).toBeLessThanOrEqual(256);
  expect(countError).toBeGreaterThan(0);
});

it('keeps few keys for each limit if thousands of limits are exceeded', () => {
  const history = new UsageHistory();
  const reports = Array.from({ length: 2_000 }, (_, at) => report(`limit-${at}`, { ...distinct('c', 9), top: 7 }));
  history.add(reports, 1_000, 0);
  const usages = history.read(0);
  expect(usages.filter(({ keys }) => keys[0]?.value === 'top')).toHaveLength(2_000);
  expect(usages.flatMap(({ keys }) => keys).length).toBeLessThanOrEqual(4_000);
});

it('shows a key that is limited now, although many keys with higher counts have stopped', () => {
  const history = new UsageHistory();
  for (const atMs of [0, 1_000]) history.add([report('a', distinct('earlier', 30))], 1_000, atMs);
  history.add([report('a', { now: 1 })], 1_000, 60_000);
  const keys = shownKeys(history.read(60_000)[0]!.keys);
  expect(keys.map(({ count }) => count)).toEqual([...Array(19).fill(2), 1]);
});

it('adds the counts and errors of several nodes, and takes the latest time of a key', () => {
  const nodes = [0, 4_000].map((atMs) => {
    const history = new UsageHistory();
    history.add([{ ...report('a', { both: 2, [`only-${atMs}`]: 3 }), countError: 1 }], 1_000, atMs);
    return history.read(5_000);
  });
  expect(sumUsage(nodes.flat())).toMatchObject([
    { exceededCount: 10, countError: 2, keys: [{ value: 'both', count: 4, lastSeenAgoMs: 1_000 }, {}, {}] },
  ]);
});
