/** Keeps the traffic of changes that were undone out of the baseline of the next attempt. */
import type { ReadonlyState } from '../../../state/state.ts';
import { BASELINE_MS } from './limits.ts';
import type { Counts } from './rule.ts';
import { type Report, seriesKey } from './series.ts';
import type { GuardRow } from './tables.ts';

export interface EarlierTraffic {
  /** In order, without the routes and listeners that an undone change was affecting at the time. */
  readonly reports: readonly Report[];
  /** The baselines of those changes, by series. */
  readonly retained: ReadonlyMap<string, Counts>;
}

export function trafficBefore(state: ReadonlyState, row: GuardRow, all: readonly Report[]): EarlierTraffic {
  const guards = Array.from(state.guards.entries(), ([, guard]) => guard).sort((a, b) => a.revision - b.revision);
  // An undo also covers the changes that its guard has taken over.
  const firstOf = (revision: number): number =>
    Math.min(revision, ...guards.flatMap((guard) => (guard.successor === revision ? firstOf(guard.revision) : [])));
  const attempts = guards
    .filter(({ status, endedAt }) => status === 'undone' && (endedAt ?? 0) > row.startedAt - BASELINE_MS)
    .filter(({ revision }) => revision < row.revision)
    .map(({ revision, undoRevision }) => ({
      from: firstOf(revision),
      until: undoRevision ?? row.revision,
      baseline: new Map(state.guardBaselines.get(String(revision))?.map(({ series, ...counts }) => [series, counts])),
    }));
  const reports = all
    .filter(({ revision }) => revision < row.revision)
    .map((report) => {
      const running = attempts.filter(({ from, until }) => report.revision >= from && report.revision < until);
      if (running.length === 0) return report;
      const isClean = (series: string): boolean => !running.some(({ baseline }) => baseline.has(series));
      const routes = Object.entries(report.routes).filter(([key]) => isClean(seriesKey('errors', key)));
      const listeners = Object.entries(report.listeners).filter(
        ([name]) => isClean(seriesKey('connections', name)) && isClean(seriesKey('no-route', name)),
      );
      return { ...report, routes: Object.fromEntries(routes), listeners: Object.fromEntries(listeners) };
    });
  return { reports, retained: new Map(attempts.flatMap(({ baseline }) => [...baseline])) };
}
