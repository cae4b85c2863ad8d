/** Tests which requests count as alike, and what is learned about them. */
import { allocateConditions, ConditionTable } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { type ClassNames, findClass, isLong, isQuick, learn, nameClass } from './request-class.ts';
import { CLASS } from './traffic-table.ts';

function namesOf(path: string): ClassNames {
  const names = { pattern: 0, parent: 0, hasExtension: false };
  nameClass(names, 1, path);
  return names;
}

test.each([
  ['/items/1', '/items/5f3a', 'pattern'],
  ['/api/v1/items', '/api/v2/items', 'parent'],
  ['/blog/spring', '/blog/summer', 'parent'],
  ['/spring', '/summer', 'parent'],
  ['/files/1.js', '/files/1.php', 'nothing'],
  ['/items/1', '/reports/1', 'nothing'],
])('%s and %s share: %s', (onePath, otherPath, shared) => {
  const [one, other] = [namesOf(onePath), namesOf(otherPath)];
  expect(one.pattern === other.pattern ? 'pattern' : one.parent === other.parent ? 'parent' : 'nothing').toBe(shared);
});

/** Returns a table that has learned these latencies of `/blog/spring`, one per second. */
function learned(latenciesMs: readonly number[]): Float64Array {
  const table = new ConditionTable(allocateConditions(0)).traffic;
  for (const [index, latencyMs] of latenciesMs.entries())
    learn(table, namesOf('/blog/spring'), { latencyMs, nowMs: 1_000 * (index + 1), isUsual: true });
  return table;
}

const usualMs = (table: Float64Array, path: string): number | undefined =>
  table[findClass(table, namesOf(path)) + CLASS.usualMs];

test('a new path is compared with its siblings, and otherwise with nothing', () => {
  const table = learned([100, 300]);
  expect([usualMs(table, '/blog/summer'), findClass(table, namesOf('/reports'))]).toEqual([200, -1]);
});

test('a bad minute hardly changes the usual latency', () => {
  const table = learned([...new Array<number>(16).fill(100), ...new Array<number>(60).fill(5_000)]);
  expect(usualMs(table, '/blog/spring')).toBeLessThan(170);
});

test.each([
  [[5], 'quick'],
  [[5, 5, 5, 400], 'page'],
  [[200], 'page'],
  [[2, 2, 2, 1_400, 2, 1_400, 2, 1_400, ...new Array<number>(20).fill(2)], 'page'],
  [[25_000], 'long'],
])('a class with the latencies %j is: %s', (latenciesMs, sort) => {
  const table = learned(latenciesMs);
  const cell = findClass(table, namesOf('/blog/spring'));
  expect(isQuick(table, cell) ? 'quick' : isLong(table, cell) ? 'long' : 'page').toBe(sort);
});
