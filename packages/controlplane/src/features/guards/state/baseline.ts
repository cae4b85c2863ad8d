/** Computes what a guard compares with: the traffic that the affected routes and listeners had before the change. */
import type { GuardSettings } from '@flotilla/shared/schema';
import {
  type Bin,
  type Counts,
  ERRORS_MIN_COUNT,
  NO_COUNTS,
  ratioOf,
  sum,
  TREND_MIN_COUNT,
} from '@flotilla/shared/harm-rule';
import { BASELINE_MAX_COUNT, BASELINE_MS } from './limits.ts';
import type { EarlierTraffic } from './attempts.ts';
import { baselineOf, isAbove } from './rule.ts';
import type { AffectedRoute, Scope } from './scope.ts';
import { ALL_ROUTES, listenerCounter, outcomesOf, routeCounts, routeSignals, seriesKey } from './series.ts';
import type { Baseline } from './tables.ts';

/** A route with such a share of errors is left out of the total, which would otherwise rise with the route's traffic. */
export const isBroken = (before: Counts): boolean => before.errors >= TREND_MIN_COUNT && ratioOf(before) > 0.5;

/** A baseline has this series for each pool that served its clients although its health checks failed. */
export const servingKey = (pool: string): string => `serving ${pool}`;

/** Whether a route had no pool that served, so that the change cannot have harmed it. */
export const wasDown = ({ poolsDown }: AffectedRoute, baseline: ReadonlyMap<string, Counts>): boolean =>
  poolsDown.length > 0 && !poolsDown.some((pool) => baseline.has(servingKey(pool)));

/** The series of a listener that the change has closed. It has only a baseline. */
export const closedKey = (listener: string): string => `port ${listener}`;

/** The series of the requests that a route has answered with a 4xx or a redirect. It is left out if there were none. */
export const turnedAwayKey = (route: string): string => `turned-away ${route}`;

export function turnedAwayCounts({ isStream }: AffectedRoute, row: readonly number[]): Counts {
  const { requests, clientErrors, redirects } = outcomesOf(row);
  return isStream ? NO_COUNTS : { requests, errors: clientErrors + redirects };
}

/** Prefers the baseline of an undone attempt if it has more requests, unless errors have begun since the undo. */
function choose(fresh: Counts, retained = NO_COUNTS): Counts {
  const hasRisen = fresh.errors >= ERRORS_MIN_COUNT && isAbove(fresh, { before: retained });
  return retained.requests > fresh.requests && !hasRisen ? retained : fresh;
}

export function computeBaseline(
  scope: Scope,
  settings: GuardSettings,
  { reports: all, retained, failingOpenMs }: EarlierTraffic,
  startMs: number,
): Baseline {
  const reports = all.filter(({ atMs }) => atMs > startMs - BASELINE_MS);
  const rows = new Map<string, { atMs: number; row: readonly number[] }[]>();
  const served = new Map<string, number>();
  for (const { atMs, routes } of reports)
    for (const [key, row] of Object.entries(routes)) {
      rows.getOrInsert(key, []).push({ atMs, row });
      const listener = key.slice(0, key.indexOf('/'));
      served.set(listener, (served.get(listener) ?? 0) + (row[0] ?? 0));
    }
  const inOrder = (bins: Bin[]): Counts =>
    baselineOf(
      bins.sort((a, b) => a.atMs - b.atMs),
      startMs,
    );
  const routes = new Map<string, Counts>();
  const others = new Map<string, Counts>();
  for (const { poolsDown, predecessors, isStream } of scope.routes.values())
    for (const pool of poolsDown) {
      const forMs = failingOpenMs.get(pool);
      if (forMs === undefined) continue;
      // Only requests after the verdict can show that it was wrong.
      const bins = predecessors
        .flatMap((from) => rows.get(from) ?? [])
        .filter(({ atMs }) => atMs > startMs - forMs)
        .map(({ atMs, row }) => ({ atMs, ...routeCounts('errors', row, { isStream, isBefore: true }, settings) }));
      const seen = choose(inOrder(bins), retained.get(servingKey(pool)));
      if (seen.errors < seen.requests / 2) others.set(servingKey(pool), seen);
    }
  for (const signal of routeSignals(settings)) {
    const total = new Map<string, Bin[]>();
    let reused = NO_COUNTS;
    for (const [key, route] of scope.routes) {
      const { predecessors, isStream } = route;
      const binsOf = (from: string): Bin[] =>
        (rows.get(from) ?? []).map(({ atMs, row }) => ({
          atMs,
          ...routeCounts(signal, row, { isStream, isBefore: true }, settings),
        }));
      const fresh = inOrder(predecessors.flatMap(binsOf));
      const before = choose(fresh, retained.get(seriesKey(signal, key)));
      // Idle routes are listed too, so that the next attempt knows which routes this one has affected.
      if (before.requests > 0 || signal === 'errors') routes.set(seriesKey(signal, key), before);
      if (wasDown(route, others) || isBroken(before)) continue;
      if (before === fresh) for (const from of predecessors) total.getOrInsertComputed(from, binsOf);
      else reused = sum(reused, before);
    }
    others.set(seriesKey(signal, ALL_ROUTES), sum(reused, inOrder([...total.values()].flat())));
  }
  const setIfUsed = (series: string, isUsed: boolean, fresh: Counts): void => {
    if (isUsed || retained.has(series)) others.set(series, choose(fresh, retained.get(series)));
  };
  const count = listenerCounter(scope);
  const ofListeners = reports.flatMap((report) => count(report, true).map((found) => [...found, report.atMs] as const));
  const hadTraffic = (requests = 0): boolean => requests >= ERRORS_MIN_COUNT;
  for (const [name, { previous, isChanged, removed }] of scope.listeners) {
    const bins = (wanted: string): Bin[] =>
      ofListeners.flatMap(([signal, subject, counts, atMs]) =>
        signal === wanted && subject === name ? { atMs, ...counts } : [],
      );
    // Without real clients before, the failures would be those of scanners.
    if (isChanged)
      setIfUsed(seriesKey('connections', name), hadTraffic(served.get(previous ?? '')), inOrder(bins('connections')));
    const wasRouted = removed.some((key) => rows.has(key));
    if (removed.length > 0) setIfUsed(seriesKey('no-route', name), wasRouted, bins('no-route').reduce(sum, NO_COUNTS));
  }
  for (const name of scope.closed.keys())
    setIfUsed(closedKey(name), hadTraffic(served.get(name)), { requests: served.get(name) ?? 0, errors: 0 });
  const turnedAway = Array.from(scope.routes, ([key, route]) => {
    const counts = route.predecessors
      .flatMap((from) => rows.get(from) ?? [])
      .map(({ row }) => turnedAwayCounts(route, row));
    return [turnedAwayKey(key), choose(counts.reduce(sum, NO_COUNTS), retained.get(turnedAwayKey(key)))] as const;
  }).filter(([, { errors }]) => errors > 0);
  const busiest = [...routes].sort(([, a], [, b]) => b.errors - a.errors || b.requests - a.requests);
  return [...others, ...busiest, ...turnedAway]
    .slice(0, BASELINE_MAX_COUNT)
    .map(([series, { requests, errors }]) => ({ series, requests, errors }));
}
