/** Tests how a proxy thread follows the log time. */
import { expect, test } from 'vitest';
import { LogClock } from './log-clock.ts';

test.each([
  ['a delayed message', 19_500, 20_000],
  ['a log time that runs a tenth slower', 18_000, 18_000],
  ['an old entry after a partition', 1_000, 20_000],
  ['a jump ahead', 60_000, 60_000],
])('follows %s', (_name, passedMs, expectedMs) => {
  let nowMs = 0;
  const clock = new LogClock(() => nowMs);
  clock.set(1e12);
  nowMs = 20_000;
  clock.set(1e12 + passedMs);
  expect(clock.nowMs() - 1e12).toBe(expectedMs);
});
