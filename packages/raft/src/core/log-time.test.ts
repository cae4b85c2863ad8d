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
