/** Builds the row of a route in a report from named counters. */
import { DURATION_BUCKETS_SECONDS, STALLED_AFTER_MS } from '@flotilla/shared';
import { joinDetails } from '../state/series.ts';

const TOTALS = ['requests', 'errors', 'clientErrors', 'incomplete', 'shifted', 'stalled'] as const;
const DETAILS = ['redirects', 'shiftedErrors', 'failed', 'rejected', 'late', 'untested'] as const;

type Name = (typeof TOTALS)[number] | (typeof DETAILS)[number] | 'durationMs';

/** There are ten requests by default. `durationMs` applies to all of them. */
export function counts(given: Partial<Record<Name, number>> = {}): number[] {
  const all = { requests: 10, durationMs: 0, ...given };
  all.late ??= all.durationMs > STALLED_AFTER_MS ? all.requests : 0;
  const bucket = DURATION_BUCKETS_SECONDS.filter((seconds) => seconds * 1_000 < all.durationMs).length;
  const row = [...TOTALS.map((name) => all[name] ?? 0), ...new Array<number>(bucket).fill(0), all.requests];
  return [...joinDetails({ routes: { row }, details: { row: DETAILS.map((name) => all[name] ?? 0) } })['row']!];
}
