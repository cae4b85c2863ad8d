/** Tests the duration sum of a route at the limits of its 32 bits. */
import { ROUTE_COUNT } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { routeTo } from '../testing/snapshots.ts';
import { StatsRecorder } from './stats-recorder.ts';

test('carries fractions and overflows of the duration sum into the next report', () => {
  const stats = new StatsRecorder();
  const route = { spec: routeTo('app'), counters: null };
  const report = (durationMs: number) => {
    stats.listener('web').route(route).request(200, durationMs);
    return [...stats.takeRouteCounts(1)][0]!.counts[ROUTE_COUNT.durationSum]!;
  };
  expect([report(0.0625), report(0.0625), report(12)]).toEqual([0, 1, 120]);
  expect(report(5e8) + report(0)).toBe(5e9);
});
