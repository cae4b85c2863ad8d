/** Tests the way of a route's counts from a proxy thread to a guard, also between this version and 0.4.0. */
import { ROUTE_COUNT, ROUTE_COUNTS_LENGTH } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { ReportLog } from './report-log.ts';
import { joinDetails, outcomesOf, type RouteSignal, routeCounts } from './state/series.ts';

const counts = new Uint32Array(ROUTE_COUNTS_LENGTH);
const named = { requests: 50, errors: 1, shifted: 9, redirects: 2, shiftedErrors: 3, failed: 4, rejected: 5, late: 6 };
for (const [name, count] of Object.entries(named)) counts[ROUTE_COUNT[name as keyof typeof named]] = count;
counts[ROUTE_COUNTS_LENGTH - 1] = 7;
const log = new ReportLog();
log.add({ keys: ['web/a'], names: [''], counts, listeners: {}, revision: 1 }, 0);
const report = log.read('', 0).items[0]!;

const SIGNALS: RouteSignal[] = ['errors', '4xx', 'stalled', 'latency'];
const errorsIn = (row: readonly number[], isStream = false): number[] =>
  SIGNALS.map((signal) => routeCounts(signal, row, { isStream, isBefore: true }, { maxLatencyMs: 100 }).errors);

test('adds the details to the signals of a guard', () => {
  const row = joinDetails(report)['web/a']!;
  expect(outcomesOf(row)).toEqual({
    requests: 50,
    clientErrors: 5,
    redirects: 2,
    shifted: 9,
    shiftedErrors: 3,
    untested: 50,
  });
  expect(errorsIn(row)).toEqual([5, 5, 6, 7]);
  expect(errorsIn(row, true)[0]).toBe(5);
});

test('sends the totals of a route apart from its details, and reads them alone', () => {
  const routes = { 'web/a': [50, 1, 0, 0, 9, 0, ...new Uint32Array(16), 7] };
  expect(report.routes).toEqual(routes);
  expect(errorsIn(joinDetails({ routes })['web/a']!)).toEqual([1, 0, 7, 7]);
});
