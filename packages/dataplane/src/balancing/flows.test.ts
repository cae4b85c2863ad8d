/** Tests which requests of an adaptive pool have to let others pass. */
import { allocateConditions, ConditionTable } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { ClientTimeouts } from './client-timeouts.ts';
import { type Cells, cellsOf, Fairness, RANK } from './flows.ts';

const NOW_MS = 100_000;
const flow = (client: string, path = '/'): Cells => cellsOf({ pool: 'app', client, host: 'a', path });

function startPool() {
  const fairness = new Fairness(new ConditionTable(allocateConditions(0)).flows);
  const add = (cells: Cells, presentCount: number, openCount: number): void => {
    fairness.noteSeen(cells, NOW_MS);
    fairness.count(cells, 'present', presentCount);
    fairness.count(cells, 'open', openCount);
  };
  return { fairness, add };
}

test('treats paths that differ only in an ID as one flow', () => {
  expect(flow('a', '/v1/items/17')).toEqual(flow('a', '/v1/items/x42'));
  expect(flow('a', '/v1/items/17')).not.toEqual(flow('a', '/v2/items/17'));
});

test.each<[string, { presentCount?: number; openCount?: number; hasOther?: boolean }, number]>([
  ['many requests beside another client', { presentCount: 20 }, RANK.heavyClientPath],
  ['as many requests as a browser', { presentCount: 6 }, RANK.light],
  ['no worker', { openCount: 0 }, RANK.light],
  ['the pool to itself', { hasOther: false }, RANK.light],
])('ranks a client that has %s', (_name, { presentCount = 20, openCount = 2, hasOther = true }, rank) => {
  const { fairness, add } = startPool();
  add(flow('crawler'), presentCount, openCount);
  if (hasOther) add(flow('other'), 1, 0);
  expect(fairness.rank(flow('crawler'), NOW_MS)).toBe(rank);
});

test('lets the other paths of a heavy client pass the one that it floods', () => {
  const { fairness, add } = startPool();
  const flows = [flow('visitor', '/cart'), flow('office', '/cart'), flow('office', '/search')] as const;
  add(flows[0], 1, 1);
  add(flows[1], 2, 1);
  add(flows[2], 20, 4);
  expect(flows.map((cells) => fairness.rank(cells, NOW_MS))).toEqual([
    RANK.light,
    RANK.heavyClient,
    RANK.heavyClientPath,
  ]);
});

test('lets requests pass a flood with which they share only the host or the path', () => {
  const { fairness, add } = startPool();
  const to = (client: string, host: string, path: string): Cells => cellsOf({ pool: 'app', client, host, path });
  const others = [to('a', 'quiet', '/cart'), to('b', 'quiet', '/items'), to('c', 'busy', '/cart')];
  for (const cells of others) add(cells, 1, 0);
  for (let client = 0; client < 20; client++) add(to(`visitor ${client}`, 'busy', '/items'), 1, 1);
  expect([...others, to('d', 'busy', '/items')].map((cells) => fairness.rank(cells, NOW_MS))).toEqual([
    RANK.light,
    RANK.heavyTarget,
    RANK.heavyTarget,
    RANK.heavyHostPath,
  ]);
});

test('diverts a request only if it takes much longer than the last one for its path', () => {
  const { fairness } = startPool();
  const cells = flow('a', '/generate');
  fairness.noteLatency(cells, 5_000);
  const isDiverted = (waitedMs: number): boolean => fairness.takeDiversion(cells, NOW_MS - waitedMs, NOW_MS);
  expect([1_000, 5_500, 10_000].map(isDiverted)).toEqual([false, false, true]);
});

test('holds a stuck path only while workers are short, and until it gets a timely response', () => {
  const { fairness, add } = startPool();
  const [stuck, other] = [flow('a', '/reports'), flow('b', '/cart')];
  add(stuck, 4, 4);
  add(other, 1, 1);
  fairness.noteStuck(stuck, NOW_MS - 2_000, NOW_MS);
  fairness.noteTimely(other, NOW_MS - 100);
  expect(fairness.heldCell(stuck, 1, NOW_MS)).toBeNull();
  expect(fairness.heldCell(stuck, 0, NOW_MS)).not.toBeNull();
  expect(fairness.heldCell(other, 0, NOW_MS)).toBeNull();
  fairness.noteTimely(stuck, NOW_MS - 50);
  expect(fairness.heldCell(stuck, 0, NOW_MS)).toBeNull();
});

test('knows a path as merely slow for a while after a response to a stuck request', () => {
  const { fairness } = startPool();
  const [polls, reports] = [flow('a', '/polls'), flow('a', '/reports')];
  fairness.noteSlow(polls, NOW_MS);
  fairness.table.clear();
  expect([polls, reports].map((cells) => fairness.isMerelySlow(cells, NOW_MS + 60_000))).toEqual([true, false]);
  expect(fairness.isMerelySlow(polls, NOW_MS + 600_000)).toBe(false);
});

test.each([
  ['many clients give up in a long queue', 20, 10_000, [false, true, false]],
  ['one client gives up', 1, 10_000, [false, false, false]],
  ['the queue is short', 20, 100, [false, false, false]],
])('puts only requests near the timeout at risk if %s', (_name, leftCount, drainMs, expected) => {
  const timeouts = new ClientTimeouts();
  for (let count = 0; count < leftCount; count++) timeouts.noteLeft(3_000);
  timeouts.noteQueue(drainMs, NOW_MS);
  expect([100, 2_900, 9_000].map((ageMs) => timeouts.isAtRisk(ageMs, NOW_MS))).toEqual(expected);
  expect(timeouts.isAtRisk(2_900, NOW_MS + 60_000)).toBe(false);
});
