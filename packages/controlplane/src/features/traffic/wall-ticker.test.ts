/** Checks that no period is reported twice when timers and the wall clock disagree. */
import { afterEach, expect, it, vi } from 'vitest';
import { wallInterval } from './wall-ticker.ts';

afterEach(() => void vi.useRealTimers());

it.each([
  { when: 'on time', shiftMs: 0, periods: [11, 12, 13] },
  { when: 'a millisecond early', shiftMs: -1, periods: [11, 12, 13] },
  { when: 'most of a period late', shiftMs: 700, periods: [11, 12, 13, 14] },
  { when: 'after the clock was set back', shiftMs: -5000, periods: [6, 7, 8] },
])('ticks once per period if the timer fires $when', ({ shiftMs, periods }) => {
  vi.useFakeTimers({ now: 10_400 });
  const seen: number[] = [];
  const stop = wallInterval(1000, (period) => seen.push(period));
  vi.setSystemTime(10_400 + shiftMs);
  vi.advanceTimersByTime(3000);
  stop();
  vi.advanceTimersByTime(3000);
  expect(seen).toEqual(periods);
});
