/** Tests the log time of nodes that exchange timestamps through a store. */
import { expect, it } from 'vitest';
import { LogTime } from './log-time.ts';

it('keeps log time at the wall clock for an hour, although all timestamps arrive late', () => {
  let nowMs = 0;
  const clocks = () => ({ nowMs, wallMs: nowMs });
  const [leader, follower] = [new LogTime(clocks), new LogTime(clocks)];
  while (nowMs < 3_600_000) {
    const stampMs = leader.next(0);
    nowMs += 250;
    follower.observe(stampMs);
    const heartbeatMs = follower.nowMs!;
    nowMs += 500;
    leader.observe(heartbeatMs);
    nowMs += 250;
  }
  expect([leader.nowMs, follower.nowMs]).toEqual([nowMs, nowMs]);
});

it('does not follow its own clock after an outage if that is ahead of its peers', () => {
  const time = new LogTime(() => ({ nowMs: 1_000, wallMs: 8 * 3_600_000 }));
  time.observePeers([{ logTimeMs: null, wallMs: 60_000, lastSeenMs: 500 }]);
  expect([time.next(0), time.next(0)]).toEqual([60_500, 60_500]);
});
