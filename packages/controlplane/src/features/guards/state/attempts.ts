/** Keeps the traffic of changes that were undone or taken over out of the baseline of the next attempt. */
import type { Counts } from '@flotilla/shared/harm-rule';
import type { ReadonlyState } from '../../../state/state.ts';
import { withTakenOver } from './lifecycle.ts';
import { BASELINE_MS } from './limits.ts';
import { type Report, seriesKey } from './series.ts';
import type { GuardRow } from './tables.ts';

export interface EarlierTraffic {
  /** In order, without the routes and listeners that such a change was affecting at the time. */
  readonly reports: readonly Report[];
  /** The baselines of those changes, by series. */
  readonly retained: ReadonlyMap<string, Counts>;
  /** For how long each pool with `failOpen` had been without a healthy backend. */
  readonly failingOpenMs: ReadonlyMap<string, number>;
}

/** Returns the revisions during which such changes were in effect, and their baselines. */
export function attemptsBefore(state: ReadonlyState, row: GuardRow) {
  const guards = Array.from(state.guards.entries(), ([, guard]) => guard).sort((a, b) => a.revision - b.revision);
  const isJustUndone = ({ status, endedAt }: GuardRow): boolean =>
    status === 'undone' && (endedAt ?? 0) > row.startedAt - BASELINE_MS;
  return guards
    .filter((guard) => guard.revision < row.revision && (guard.successor === row.revision || isJustUndone(guard)))
    .flatMap((last) =>
      withTakenOver(state, last).map((guard) => ({
        from: Math.min(...withTakenOver(state, guard).map(({ revision }) => revision)),
        until: last.undoRevision ?? row.revision,
        baseline: new Map(
          state.guardBaselines.get(String(guard.revision))?.map(({ series, ...counts }) => [series, counts]),
        ),
      })),
    );
}

export function trafficBefore(
  state: ReadonlyState,
  row: GuardRow,
  all: readonly Report[],
  startMs: number,
): EarlierTraffic {
  const attempts = attemptsBefore(state, row);
  const runningAt = ({ revision }: Report) =>
    attempts.filter(({ from, until }) => revision >= from && revision < until);
  const recent = all.filter(({ revision, atMs }) => revision < row.revision && atMs > startMs - BASELINE_MS);
  // An attempt without a baseline may have affected anything, so its time counts only where no other is known.
  const undisturbed = attempts.some(({ baseline }) => baseline.size === 0)
    ? recent.filter((report) => runningAt(report).length === 0)
    : [];
  const known = new Set(
    undisturbed.flatMap(({ routes, listeners }) => [
      ...Object.keys(routes).map((key) => seriesKey('errors', key)),
      ...Object.keys(listeners).map((name) => seriesKey('connections', name)),
    ]),
  );
  const reports = recent.map((report) => {
    const running = runningAt(report);
    if (running.length === 0) return report;
    const isClean = (series: string): boolean =>
      !running.some(({ baseline }) => (baseline.size === 0 ? known : baseline).has(series));
    const routes = Object.entries(report.routes).filter(([key]) => isClean(seriesKey('errors', key)));
    const listeners = Object.entries(report.listeners).filter(
      ([name]) => isClean(seriesKey('connections', name)) && isClean(seriesKey('no-route', name)),
    );
    return { ...report, routes: Object.fromEntries(routes), listeners: Object.fromEntries(listeners) };
  });
  const { failingOpen = [] } = state.guardedChanges.get(String(row.revision)) ?? {};
  const failingOpenMs = new Map(failingOpen.map(({ pool, sinceMs }) => [pool, row.startedAt - sinceMs]));
  return { reports, failingOpenMs, retained: new Map(attempts.flatMap(({ baseline }) => [...baseline])) };
}
