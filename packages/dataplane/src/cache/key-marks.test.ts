/** Tests that the end of a fetch wakes those who wait for it. Their timeout is longer than a test may take. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { KeyMarks, MARK, MARKS_BYTES } from './key-marks.ts';

const HOUR_MS = 3_600_000;
const [HASH, NOW_MS] = [7, 1_000_000];

it('wakes a waiter when another user of the memory ends the fetch, and not before', async () => {
  const memory = new SharedArrayBuffer(MARKS_BYTES);
  const [leader, other] = [new KeyMarks(memory), new KeyMarks(memory)];
  leader.claim(HASH, NOW_MS, 30_000);
  const woken = other.changed(HASH, NOW_MS, HOUR_MS).then(() => 'woken');
  expect(await Promise.race([woken, nextTurn('waiting')])).toBe('waiting');
  leader.set(HASH, MARK.none, NOW_MS, 0);
  expect(await woken).toBe('woken');
});

it('does not wait for a fetch that has just ended', async () => {
  const marks = new KeyMarks(new SharedArrayBuffer(MARKS_BYTES));
  marks.claim(HASH, NOW_MS, 30_000);
  marks.set(HASH, MARK.passing, NOW_MS, 30_000);
  await expect(marks.changed(HASH, NOW_MS, HOUR_MS)).resolves.toBeUndefined();
});
