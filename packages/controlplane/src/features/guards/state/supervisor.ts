/** The leader's part of all guards: turns the reports of the nodes into commands. Pure: the time is a parameter. */
import type { AffectedBackend, ResponseSlice } from '@flotilla/shared';
import { RISE_MS } from '@flotilla/shared/harm-rule';
import type { ProbeStates } from '../../../state/probe-states.ts';
import { isFullMesh } from '../../../state/full-mesh.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { BASELINE_WAIT_MS, LEADER_KEPT_ROWS_COUNT, REPORTS_KEPT_MS } from './limits.ts';
import { trafficBefore } from './attempts.ts';
import { computeBaseline } from './baseline.ts';
import type { GuardBaseline, GuardDecision, GuardVerdict } from './commands.ts';
import type { Report } from './series.ts';
import { sumReports } from './sum-reports.ts';
import type { BindErrors } from './outages.ts';
import { affectedApps } from './probe-evidence.ts';
import { NO_COMPARISON, type PoolComparison, Watch } from './watch.ts';

/** A change of a shared listener affects all apps. The probes of the others keep their usual interval. */
const HURRIED_APPS_MAX_COUNT = 16;

export type GuardProposal =
  | Omit<GuardBaseline, 'v'>
  | Omit<GuardVerdict, 'v'>
  | Omit<GuardDecision<'guard.expire'>, 'v'>;

/** Create a new one for each term of leadership. It needs nothing from its predecessor. */
export class GuardSupervisor {
  /** The backends that each node avoids or limits. The caller keeps it up to date. */
  readonly affected = new Map<string, readonly AffectedBackend[]>();
  /** What the new pool of each shift refuses to serve, by the revision of its guard. The caller keeps it up to date. */
  readonly comparisons = new Map<number, PoolComparison>();
  /** The caller sets it once the probes of apps are known. */
  probes: ProbeStates | undefined;
  /** By `stepRevision`. `isFed` is set once the watch has its baseline and the reports so far. */
  readonly #watches = new Map<number, { readonly watch: Watch; isFed: boolean }>();
  /** The latest reports of all nodes. */
  #reports: Report[] = [];
  readonly #rowCounts = new WeakMap<Report, number>();

  /** Takes the reports since the last call, and returns the commands that are due. They may be repeated or lost. */
  review(state: ReadonlyState, received: readonly Report[], bindErrors: BindErrors, nowMs: number): GuardProposal[] {
    const combine = (all: readonly Report[]): readonly Report[] => (isFullMesh(state) ? all : sumReports(all));
    const reports = combine(received);
    this.#keep(combine([...this.#reports, ...reports]), nowMs);
    const { logTimeMs } = state.meta;
    const proposals: GuardProposal[] = [];
    const ended = new Set(this.#watches.keys());
    // The newest change comes first, so that changes of the same field are undone in the reverse order.
    for (const key of [...state.guardedChanges.keys()].reverse()) {
      const row = state.guards.get(key);
      if (row === undefined) continue;
      const { revision, stepRevision, watchUntilMs, confirmUntilMs } = row;
      if (logTimeMs >= (confirmUntilMs ?? Infinity)) proposals.push({ type: 'guard.expire', revision });
      if (watchUntilMs === null) continue;
      ended.delete(stepRevision);
      const entry = this.#watches.getOrInsertComputed(stepRevision, () => ({
        watch: new Watch(state, row, nowMs),
        isFed: false,
      }));
      const { watch } = entry;
      watch.probedApps = affectedApps(watch.scope, this.probes?.apps() ?? []);
      for (const { name } of watch.probedApps.slice(0, HURRIED_APPS_MAX_COUNT))
        this.probes?.hurry(name, row.shift?.to ?? null);
      const baseline = state.guardBaselines.get(key);
      if (baseline === undefined) {
        if (nowMs - watch.startMs < BASELINE_WAIT_MS) continue;
        const before = trafficBefore(state, row, this.#reports, watch.startMs);
        proposals.push({
          type: 'guard.baseline',
          revision,
          items: computeBaseline(watch.scope, row.settings, before, watch.startMs),
        });
        continue;
      }
      if (!entry.isFed) watch.compareWith(state, baseline);
      for (const report of entry.isFed ? reports : this.#reports) watch.add(state, report);
      entry.isFed = true;
      watch.addAffected(state, this.affected, nowMs);
      watch.comparison = this.comparisons.get(revision) ?? NO_COMPARISON;
      // After all nodes have restarted, the earlier reports are gone, so the time that was really watched counts too.
      const overdueMs = Math.min(
        logTimeMs - watchUntilMs,
        nowMs - watch.startMs - Math.min(row.settings.watchMs ?? 0, RISE_MS),
      );
      const verdict = watch.judge(state, bindErrors, nowMs, overdueMs);
      if (verdict !== null) proposals.push({ type: 'guard.verdict', revision, stepRevision, ...verdict });
    }
    for (const stepRevision of ended) this.#watches.delete(stepRevision);
    return proposals;
  }

  /** Returns the routes whose responses each watch needs, by `stepRevision`. */
  wantedRoutes(): Map<number, readonly string[]> {
    const wanted = Array.from(this.#watches, ([step, { watch }]) => [step, watch.comparedRoutes] as const);
    return new Map(wanted.filter(([, routes]) => routes.length > 0));
  }

  /** Takes the responses of those routes since the previous call. The first call must have all that the nodes have kept. */
  addResponses(state: ReadonlyState, stepRevision: number, slices: readonly ResponseSlice[], nowMs: number): void {
    this.#watches.get(stepRevision)?.watch.addResponses(state, slices, nowMs);
  }

  #keep(reports: readonly Report[], nowMs: number): void {
    const rowsIn = (report: Report): number =>
      this.#rowCounts.getOrInsertComputed(report, ({ routes }) => Object.keys(routes).length + 1);
    let rowsCount = reports.reduce((sum, report) => sum + rowsIn(report), 0);
    const all = reports.toSorted((a, b) => a.atMs - b.atMs);
    let droppedCount = 0;
    for (const report of all) {
      if (report.atMs > nowMs - REPORTS_KEPT_MS && rowsCount <= LEADER_KEPT_ROWS_COUNT) break;
      rowsCount -= rowsIn(report);
      droppedCount += 1;
    }
    this.#reports = all.slice(droppedCount);
  }
}
