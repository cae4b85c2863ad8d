/** Turns the reports of the proxy threads into the series of requests and errors that a guard judges. */
import { DURATION_BUCKETS_SECONDS, type HarmKind, type NodeReports, STALLED_AFTER_MS } from '@flotilla/shared';
import type { GuardSettings } from '@flotilla/shared/schema';
import { type Counts, NO_COUNTS, sum } from '@flotilla/shared/harm-rule';
import type { Scope } from './scope.ts';

/** What one proxy thread has counted in a short period that ended at `atMs`. */
export interface Report extends Omit<NodeReports['items'][number], 'ageMs' | 'details'> {
  readonly atMs: number;
}

export type RouteSignal = Extract<HarmKind, 'errors' | 'stalled' | 'latency' | '4xx'>;
export type Signal = RouteSignal | Extract<HarmKind, 'no-route' | 'connections'>;

/** The subject of the series that sums all affected routes. */
export const ALL_ROUTES = '*';

export const seriesKey = (signal: Signal, subject: string): string => `${signal} ${subject}`;

export function routeSignals({ maxLatencyMs, max4xxPercent }: GuardSettings): RouteSignal[] {
  return [
    'errors',
    'stalled',
    ...(maxLatencyMs === undefined ? [] : ['latency' as const]),
    ...(max4xxPercent === undefined ? [] : ['4xx' as const]),
  ];
}

/** The position of the requests that the target of a shift has served, in the row of a route. */
const SHIFTED_AT = 4;

const BUCKETS_AT = 6;
/** The position of the details in a row that `joinDetails` has extended. */
const DETAILS_AT = BUCKETS_AT + DURATION_BUCKETS_SECONDS.length + 1;

/** Appends the details of each route to its row. Nodes send them in a separate field. */
export function joinDetails({
  routes,
  details,
}: Pick<NodeReports['items'][number], 'routes' | 'details'>): Report['routes'] {
  const join = (key: string, row: readonly number[]): number[] => [
    ...Array.from({ length: DETAILS_AT }, (_, at) => row[at] ?? 0),
    ...(details?.[key] ?? []),
  ];
  return Object.fromEntries(Object.entries(routes).map(([key, row]) => [key, join(key, row)]));
}

function detailsOf(row: readonly number[]) {
  const [redirects = 0, shiftedErrors = 0, failed = 0, rejected = 0, late, untested = 0] = row.slice(DETAILS_AT);
  return { redirects, shiftedErrors, failed, rejected, late, untested };
}

/** Returns how the requests of a row ended. For streams, `clientErrors` are routine endings such as idle timeouts. */
export function outcomesOf(
  row: readonly number[],
): Record<'requests' | 'clientErrors' | 'redirects' | 'shifted' | 'shiftedErrors' | 'untested', number> {
  const [requests = 0, , clientErrors = 0] = row;
  const { redirects, shiftedErrors, rejected, untested } = detailsOf(row);
  // Streams that are still open or reach no backend are counted only as errors.
  const shifted = Math.max(row[SHIFTED_AT] ?? 0, shiftedErrors);
  return { requests, clientErrors: clientErrors + rejected, redirects, shifted, shiftedErrors, untested };
}

/** Returns how many requests of a row may be long polls that their clients have ended. */
export function endedPollsOf(row: readonly number[]): number {
  const [, , , incomplete = 0] = row;
  return Math.min(incomplete, detailsOf(row).late ?? 0);
}

/** Returns by how much a row changes the number of requests that have stalled and are still waiting. */
export function openStallsOf(row: readonly number[]): number {
  const [, , , , , stalled = 0] = row;
  return stalled - (detailsOf(row).late ?? 0);
}

export function routeCounts(
  signal: RouteSignal,
  row: readonly number[],
  { isStream, isBefore }: { readonly isStream: boolean; readonly isBefore: boolean },
  { maxLatencyMs = 0 }: GuardSettings,
): Counts {
  const [requests = 0, errors = 0, clientErrors = 0, incomplete = 0, , stalled = 0] = row;
  const { failed, rejected, late, untested } = detailsOf(row);
  const slowerThan = (ms: number): number =>
    row
      .slice(BUCKETS_AT + DURATION_BUCKETS_SECONDS.findIndex((seconds) => seconds * 1_000 >= ms) + 1, DETAILS_AT)
      .reduce((total, count) => total + count, 0);
  switch (signal) {
    case 'errors':
      if (!isStream) {
        const count = errors + incomplete + failed;
        return { requests: Math.max(requests - untested, Math.min(requests, count)), errors: count };
      }
      // A stream that reaches no backend is not counted as a request.
      return { requests: Math.max(requests + incomplete, errors + failed), errors: errors + failed - clientErrors };
    case '4xx':
      return isStream ? NO_COUNTS : { requests, errors: clientErrors + rejected };
    case 'latency':
      return { requests, errors: slowerThan(maxLatencyMs) };
    case 'stalled':
      // Before the change, open requests were not checked, but they were counted when their long wait ended.
      // A row without details has only how long whole responses took.
      return isBefore
        ? { requests: Math.max(requests, late ?? 0), errors: late ?? slowerThan(STALLED_AFTER_MS) }
        : { requests: requests + stalled, errors: stalled };
  }
}

/** Prepares the counting of the signals that belong to listeners. The function takes a report from before or after the change. */
export function listenerCounter(scope: Scope): (report: Report, isBefore: boolean) => [Signal, string, Counts][] {
  const listeners = [...scope.listeners].map(([name, listener]) => ({
    ...listener,
    name,
    removed: new Set(listener.removed),
    notFound: new Set(listener.notFound),
  }));
  return (report, isBefore) =>
    listeners.flatMap(({ name, previous, isChanged, removed, notFound }) => {
      if (previous === null) return [];
      const [connections = 0, failed = 0, unrouted = 0] = report.listeners[isBefore ? previous : name] ?? [];
      const found: [Signal, string, Counts][] = [];
      if (isChanged) found.push(['connections', name, { requests: Math.max(connections, failed), errors: failed }]);
      if (removed.size === 0) return found;
      // The requests of the removed routes now reach their successors, or no route.
      let counts: Counts = { requests: unrouted, errors: unrouted };
      for (const [key, [requests = 0]] of Object.entries(report.routes)) {
        const isSuccessor =
          !isBefore && scope.routes.get(key)?.predecessors.some((other) => removed.has(other)) === true;
        if (notFound.has(key)) counts = sum(counts, { requests, errors: requests });
        else if (isSuccessor || (isBefore && removed.has(key))) counts = sum(counts, { ...NO_COUNTS, requests });
      }
      return [...found, ['no-route', name, counts]];
    });
}
