/** Tests the order in which a lane offers its requests. */
import { seeds } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { seededRandom } from '../testing/random.ts';
import { Lane } from './queue-lane.ts';

/** The tickets wrap around in the middle of the lane. */
function laneOf(delaysMs: readonly number[]) {
  const lane = new Lane('', false, () => {});
  const waiting = delaysMs.map((queueDelayMs, serial) => ({
    request: { exchange: {}, queueKey: '', queueDelayMs, findBackend: () => true, leaveQueue() {}, fail() {} },
    ticket: (2 ** 31 - 20 + serial) | 0,
    serial,
    deadlineMs: Infinity,
    pausedMs: 0,
  }));
  for (const each of waiting) lane.add(each);
  return { lane, waiting };
}

test.each(seeds({ few: 5, many: 200 }))('serves by delay and then by arrival, while some leave (seed %i)', (seed) => {
  const random = seededRandom(seed);
  const { lane, waiting } = laneOf(Array.from({ length: 60 }, () => Math.floor(random() * 3) * 1_000));
  const staying = waiting.filter(() => random() < 0.7);
  for (const each of waiting) if (!staying.includes(each)) lane.delete(each.request);
  const served = staying.map(() => {
    const { request, serial } = lane.next().waiting;
    lane.delete(request);
    return serial;
  });
  const expected = staying.toSorted((a, b) => a.request.queueDelayMs - b.request.queueDelayMs);
  expect([served, lane.waitingCount]).toEqual([expected.map(({ serial }) => serial), 0]);
  expect(served).not.toEqual(staying.map(({ serial }) => serial));
});

test('finds the only undelayed request in a lane that is too long for one search', () => {
  const { lane } = laneOf(Array.from({ length: 640 }, (_, serial) => (serial === 637 ? 0 : 10_000)));
  expect(Array.from({ length: 10 }, () => lane.next().waiting.serial)).toContain(637);
});
