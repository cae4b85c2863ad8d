/** Leases rely on log time neither stopping nor jumping ahead, despite leader changes and wrong wall clocks. */
import { expect, it } from 'vitest';
import { type LogClock, nextStamp, noteStamp } from './log-time.ts';

const HOUR_MS = 3_600_000;

it('does not jump log time when the clocks of the old and the new leader have drifted apart for hours', () => {
  // The leader's wall clock is far behind, so it slews backward. The follower receives one entry per second.
  const leader: LogClock = { nowMs: 0, wallMs: 0, wallAtMs: 0, logLeadMs: 10 * HOUR_MS, stampedAtMs: 0 };
  const follower: LogClock = { nowMs: 0, wallMs: 0, wallAtMs: 0, logLeadMs: null, stampedAtMs: 0 };
  let stampMs = 0;
  for (let nowMs = 1_000; nowMs <= HOUR_MS; nowMs += 1_000) {
    leader.nowMs = follower.nowMs = nowMs;
    stampMs = nextStamp(leader, { stampMs });
    noteStamp(follower, { stampMs });
  }
  follower.nowMs += 500;
  const passedMs = nextStamp(follower, { stampMs }) - stampMs;
  expect(passedMs).toBeLessThanOrEqual(501);
  expect(passedMs).toBeGreaterThanOrEqual(498);
});

it('advances log time after a full restart with the wall clocks set back', () => {
  const clock: LogClock = { nowMs: 0, wallMs: 0, wallAtMs: 0, logLeadMs: null, stampedAtMs: 0 };
  const first = nextStamp(clock, { stampMs: HOUR_MS });
  expect(first).toBe(HOUR_MS);
  clock.nowMs = 10_000;
  expect(nextStamp(clock, { stampMs: first }) - first).toBeGreaterThanOrEqual(9_990);
});

const coldClock = (wallMs: number): LogClock => ({ nowMs: 0, wallMs, wallAtMs: 0, logLeadMs: null, stampedAtMs: 0 });
const agreeing = (leadMs: number, maySlowDown = true) => ({ lowLeadMs: leadMs, highLeadMs: leadMs, maySlowDown });

it('skips an outage only as far as a majority supports, and the rest once another clock confirms it', () => {
  const clock = coldClock(9 * HOUR_MS);
  const undecided = { lowLeadMs: 2 * HOUR_MS, highLeadMs: 9 * HOUR_MS, maySlowDown: true };
  expect(nextStamp(clock, { stampMs: HOUR_MS }, undecided)).toBe(2 * HOUR_MS);
  expect(nextStamp(clock, undefined, undecided)).toBe(2 * HOUR_MS);
  expect(nextStamp(clock, undefined, agreeing(9 * HOUR_MS))).toBe(9 * HOUR_MS);
  expect(nextStamp(clock, undefined, agreeing(20 * HOUR_MS)), 'a later jump of all clocks').toBe(9 * HOUR_MS);
});

it.each([
  [true, 30_000],
  [false, 0.99 * HOUR_MS],
])(
  'with maySlowDown %s, log time that was an hour ahead is about %i ms ahead after 11 hours',
  (maySlowDown, aheadMs) => {
    const [leader, follower] = [{ ...coldClock(0), logLeadMs: HOUR_MS }, coldClock(0)];
    let stampMs = HOUR_MS;
    const faults: string[] = [];
    for (let nowMs = 1_000; nowMs <= 11 * HOUR_MS; nowMs += 1_000) {
      leader.nowMs = follower.nowMs = nowMs;
      const stepMs = nextStamp(leader, { stampMs }, agreeing(0, maySlowDown)) - stampMs;
      if (stepMs < (nowMs < 600_000 ? 999 : 899) || stepMs > 1_000) faults.push(`a step of ${stepMs} ms at ${nowMs}`);
      stampMs += stepMs;
      noteStamp(follower, { stampMs });
      if (follower.logLeadMs !== stampMs - nowMs) faults.push(`a new leader would jump at ${nowMs}`);
    }
    expect(faults.slice(0, 3)).toEqual([]);
    expect(Math.abs(stampMs - 11 * HOUR_MS - aheadMs)).toBeLessThan(30_000);
  },
);
