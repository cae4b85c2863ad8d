/** Watches one change, or one step of a shift: collects its traffic and judges it. Pure: reports and time are parameters. */
import { type HarmKind, LEVEL_OF, type ResponseSlice } from '@flotilla/shared';
import * as rule from '@flotilla/shared/harm-rule';
import { DOUBT_MAX_MS } from '@flotilla/shared/releases';
import type { ProbedApp } from '../../../state/probe-states.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { readHistory } from '../../configuration/state/index.ts';
import { EVIDENCE_MAX_COUNT } from './limits.ts';
import { attemptsBefore } from './attempts.ts';
import { poolCondition } from './availability.ts';
import { isBroken, servingKey, wasDown } from './baseline.ts';
import type { StepVerdict } from './commands.ts';
import { Coverage } from './coverage.ts';
import { describe, describeAll, type Harm, type Objection, verdict } from './evidence.ts';
import { netChange } from './later-changes.ts';
import { doubtsAmong, isRising, objectionsTo, withStrength } from './objections.ts';
import { type BindErrors, Outages } from './outages.ts';
import { type ProbeEvidence, probeEvidence } from './probe-evidence.ts';
import { ResponseWatch } from './response-watch.ts';
import { isAbove, limitOf } from './rule.ts';
import { type AffectedRoute, type Scope, scopeOf } from './scope.ts';
import {
  ALL_ROUTES,
  endedPollsOf,
  listenerCounter,
  outcomesOf,
  type Report,
  routeCounts,
  type RouteSignal,
  routeSignals,
  seriesKey,
  type Signal,
} from './series.ts';
import { type AffectedByNode, suspectsOf } from './suspects.ts';
import type { Baseline, ChangeRow, GuardRow } from './tables.ts';
import { ALL_ROUTES_LABEL, allRunsOf, append, failuresOf, hasRecurred, type Series } from './tally.ts';

/** What the rule of `flotilla deploy` says about the two pools of a shift. */
export interface PoolComparison {
  readonly objections: readonly (Harm & { readonly strength: 'certain' | 'likely' | 'possible' })[];
  readonly notes: readonly string[];
  /** An objection rests on several bad responses, so it is worth the longest wait. */
  readonly hasDoubt?: boolean;
}

export const NO_COMPARISON: PoolComparison = { objections: [], notes: [] };

export class Watch {
  readonly scope: Scope;
  readonly row: GuardRow;
  /** When the change was first seen. */
  startMs: number;
  comparison = NO_COMPARISON;
  /** The apps with probes that the change affects. */
  probedApps: readonly ProbedApp[] = [];
  readonly #share: number;
  /** Whether only the errors of the new pool of a shift are harm. An undo would add to those of the old pool. */
  readonly #isByPool: boolean;
  readonly #coverage: Coverage;
  readonly #countListeners: ReturnType<typeof listenerCounter>;
  readonly #series = new Map<string, Series>();
  readonly #avoidances = new rule.Avoidances();
  readonly #outages: Outages;
  /** What later changes have affected, by the revision up to which they count. */
  #later = { revision: 0, scopes: new Map<number, Scope | null>() };
  #before: ReadonlyMap<string, rule.Counts> = new Map();
  #responses: ResponseWatch | null = null;
  /** What the rule has found in the latest round, in the series and in the responses. */
  #objections: readonly Objection[] = [];

  constructor(state: ReadonlyState, row: GuardRow, nowMs: number) {
    this.row = row;
    this.startMs = nowMs;
    const change = state.guardedChanges.get(String(row.revision)) as ChangeRow;
    this.#share = (row.shift?.percent ?? 100) / 100;
    this.scope = scopeOf(state, change, new Set(change.poolsDown));
    // A resumed shift repeats its step, and so changes no share.
    if (row.shift !== null) this.scope.gaining.add(row.shift.to);
    this.#countListeners = listenerCounter(this.scope);
    this.#isByPool = this.#share < 1 && clusterLevel(state) >= LEVEL_OF.guardDoubt;
    this.#coverage = new Coverage(this.scope, row);
    this.#outages = new Outages(change, this.scope);
  }

  /** Sets the traffic from before the change, which determines the limits. Call it before `add` and `judge`. */
  compareWith(state: ReadonlyState, baseline: Baseline): void {
    this.#before = new Map(baseline.map(({ series, ...counts }) => [series, counts]));
    const attempts = attemptsBefore(state, this.row);
    this.#responses = new ResponseWatch(this.scope, this.row, {
      baseline: this.#before,
      isComparable: (revision) => !attempts.some(({ from, until }) => revision >= from && revision < until),
    });
    // The failures of earlier runs must outlast a run in which their route has no requests.
    const failed = new Set(this.row.shift?.failures?.map(({ series }) => series));
    for (const signal of failed.size === 0 ? [] : routeSignals(this.row.settings))
      for (const [key, { label }] of [...this.scope.routes, [ALL_ROUTES, { label: ALL_ROUTES_LABEL }] as const])
        if (failed.has(seriesKey(signal, key))) this.#seriesOf(signal, key, label);
  }

  add(state: ReadonlyState, report: Report): void {
    const { stepRevision, settings } = this.row;
    this.#responses?.addReport(report);
    if (report.revision < stepRevision) return;
    // A new leader gets the reports from before its election.
    this.startMs = Math.min(this.startMs, report.atMs);
    const later = this.#laterScope(state, report.revision);
    this.#coverage.add(report, later);
    const record = (series: Series, counts: rule.Counts, isShared: boolean): boolean => {
      // Errors that begin after a later change of the same route are attributed to that change.
      const isIgnored = isShared && !isAbove(series.total, series);
      if (!isIgnored) append(series, { ...counts, atMs: report.atMs });
      return !isIgnored;
    };
    for (const signal of routeSignals(settings)) {
      let total = rule.NO_COUNTS;
      for (const [key, row] of Object.entries(report.routes)) {
        const route = this.scope.routes.get(key);
        if (route === undefined || wasDown(route, this.#before)) continue;
        const series = this.#seriesOf(signal, key, route.label);
        const counts = this.#countsOf(signal, key, route, row);
        const isComparable = !isBroken(series.before) && !series.mayBePolls;
        if (record(series, counts, later?.routes.has(key) === true) && isComparable) total = rule.sum(total, counts);
      }
      record(this.#seriesOf(signal, ALL_ROUTES, ALL_ROUTES_LABEL), total, false);
    }
    for (const [signal, name, counts] of this.#countListeners(report, false)) {
      const changed = later?.listeners.get(name);
      const isShared = signal === 'connections' ? changed?.isChanged === true : (changed?.removed.length ?? 0) > 0;
      if (this.#before.has(seriesKey(signal, name)))
        record(this.#seriesOf(signal, name, `listener ${name}`), counts, isShared);
    }
  }

  /** The routes whose responses `addResponses` needs. */
  get comparedRoutes(): readonly string[] {
    return this.#responses?.routeKeys ?? [];
  }

  addResponses(state: ReadonlyState, slices: readonly ResponseSlice[], nowMs: number): void {
    this.#responses?.add(slices, this.#laterScope(state, state.meta.revision), { startMs: this.startMs, nowMs });
  }

  addAffected(state: ReadonlyState, affected: AffectedByNode, nowMs: number): void {
    this.#avoidances.add(suspectsOf(state, affected, this.scope, this.#laterScope(state, state.meta.revision)), nowMs);
  }

  #countsOf(signal: RouteSignal, key: string, route: AffectedRoute, row: readonly number[]): rule.Counts {
    const counts =
      signal === 'errors' && this.#isByPool
        ? newPoolCounts(row)
        : routeCounts(signal, row, { isStream: route.isStream, isBefore: false }, this.row.settings);
    if (signal !== 'errors' || !this.#mayPoll(key)) return counts;
    return { ...counts, errors: Math.max(0, counts.errors - endedPollsOf(row)) };
  }

  /**
   * True if long polls cannot be distinguished from stalled requests. That is so if the route has no baseline, or if it
   * is new and may have taken over the long polls of another route.
   */
  #mayPoll(key: string): boolean {
    const waits = this.#before.get(seriesKey('stalled', key)) ?? rule.NO_COUNTS;
    return (
      waits.requests === 0 || (waits.errors > 0 && this.scope.routes.get(key)?.predecessors.includes(key) === false)
    );
  }

  /** Returns null while there is no verdict. `overdueMs` is negative until the time of the guard is over. */
  judge(state: ReadonlyState, bindErrors: BindErrors, nowMs: number, overdueMs: number): StepVerdict | null {
    // Without a baseline, errors of a route that was not itself changed may well be old. They count only in the total.
    const judged = [...this.#series].flatMap(([key, series]) => {
      const isIndirect = this.scope.routes.get(key.slice(key.indexOf(' ') + 1))?.isDirect === false;
      // Long waits may be normal too, as in long polling.
      return series.before.requests === 0 && (isIndirect || series.signal === 'stalled') ? [] : series;
    });
    const isOldPoolBehind = this.#isOldPoolBehind();
    const suspects = judged.filter(
      ({ signal, mayBePolls }) => !mayBePolls && !(signal === 'stalled' && isOldPoolBehind),
    );
    this.#objections = [...objectionsTo(suspects, this.row, nowMs), ...(this.#responses?.objections ?? [])];
    const recurred = suspects
      .filter((series) => overdueMs >= 0 && hasRecurred(series))
      .map((series) => ({ series, harm: allRunsOf(series) }));
    const harmed = [
      ...withStrength(this.#objections, 'certain', ...(overdueMs >= DOUBT_MAX_MS ? (['likely'] as const) : [])),
      ...describeAll(recurred, this.row),
    ];
    const avoided = this.#avoidances.current.filter(({ isHarm }) => isHarm).map(findingOf);
    const later = this.#laterScope(state, state.meta.revision);
    const outages = this.#outages.check({ state, bindErrors, baseline: this.#before, later }, nowMs);
    const { objections } = this.comparison;
    const certain = objections.filter(({ strength }) => strength === 'certain');
    const probes = probeEvidence(this, this.probedApps, (revision) => this.#laterScope(state, revision));
    const findings = [...outages, ...harmed, ...avoided, ...certain, ...probes.harm];
    if (findings[0] !== undefined)
      return verdict(
        findings[0].kind,
        findings.map(({ text }) => text),
      );
    if (overdueMs < 0) return null;
    const silent = [...bindErrors].flatMap(([id, errors]) =>
      errors === null && state.members.get(id)?.alive === true ? id : [],
    );
    const isPending = this.#outages.current.length + this.#avoidances.current.length + objections.length > 0;
    const isUnsettled =
      silent.length > 0 || isPending || probes.isPending || judged.some((series) => isRising(series, nowMs));
    if (isUnsettled && overdueMs < rule.RISE_MS) return null;
    const hasDoubt = doubtsAmong(this.#objections).length > 0 || this.comparison.hasDoubt === true;
    if (hasDoubt && overdueMs < DOUBT_MAX_MS) return null;
    const likely = objections.filter(({ strength }) => strength === 'likely');
    if (likely[0] !== undefined && poolCondition(state, this.row.shift?.from ?? '') === 'up')
      return verdict(
        likely[0].kind,
        likely.map(({ text }) => text),
      );
    const found = this.#finalVerdict(state, judged, { silent, probes }, nowMs);
    const mayBeResumed = this.row.shift !== null && found.result === 'inconclusive';
    return mayBeResumed && clusterLevel(state) >= LEVEL_OF.pastEvidence
      ? { ...found, failures: failuresOf(suspects) }
      : found;
  }

  /** Stalls are not counted by pool, but a pool that hangs falls short of its share of the successful requests. */
  #isOldPoolBehind(): boolean {
    return this.#isByPool && this.#coverage.newPoolShare > this.#share;
  }

  #finalVerdict(
    state: ReadonlyState,
    judged: readonly Series[],
    { silent, probes }: { readonly silent: readonly string[]; readonly probes: ProbeEvidence },
    nowMs: number,
  ): StepVerdict {
    const { total } = this.#coverage;
    const failing = [...this.#failing(state, judged, nowMs), ...probes.failing];
    const texts = failing.map(({ text }) => text);
    const blamed = failing.find(({ kind }) => this.#isNewPoolToBlame(state, kind));
    if (blamed !== undefined) return verdict(blamed.kind, [...new Set([blamed.text, ...texts])]);
    const unseen = [
      ...silent.map((id) => `node ${id} did not report its requests`),
      ...this.#coverage.unseen(this.#before, probes.provenRoutes),
    ];
    const reasons = [...texts, ...unseen];
    if (reasons.length === 0) {
      const all = this.#seriesOf('errors', ALL_ROUTES, ALL_ROUTES_LABEL);
      const summary = describe(all, { ...total, forMs: nowMs - this.startMs }, this.row);
      const unproven = this.#objections.map(({ text }) => `unproven: ${text}`);
      return verdict('healthy', [
        ...(total.requests > 0 ? [summary] : []),
        ...unproven,
        ...probes.notes,
        ...this.comparison.notes,
      ]);
    }
    const shown = reasons.slice(0, EVIDENCE_MAX_COUNT - 1);
    const more = reasons.length > shown.length ? `and ${reasons.length - shown.length} more; ` : '';
    const found = verdict('inconclusive', [
      ...shown,
      `${more}in total, ${total.errors} of ${total.requests} requests failed`,
    ]);
    return clusterLevel(state) < LEVEL_OF.guardDoubt
      ? found
      : { ...found, doubt: failing.length > 0 ? 'failing' : 'unseen' };
  }

  /** A shift never stays on a failing pool, unless the old one is no better or the user has accepted the responses. */
  #isNewPoolToBlame(state: ReadonlyState, kind: HarmKind): boolean {
    const { shift } = this.row;
    if (shift === null || clusterLevel(state) < LEVEL_OF.deployments) return false;
    const { total, newPoolTotal } = this.#coverage;
    const isAccepted = kind === '4xx' && shift.accept !== undefined;
    if (isAccepted || poolCondition(state, shift.from) !== 'up') return false;
    if (kind === 'pool') return poolCondition(state, shift.to) !== 'up';
    if (kind === 'stalled' && this.#isOldPoolBehind()) return false;
    if (this.#isByPool) return rule.ratioOf(newPoolTotal) >= rule.ratioOf(total);
    return ![...this.scope.routes].some(
      ([key, route]) =>
        wasDown(route, this.#before) || isBroken(this.#before.get(seriesKey('errors', key)) ?? rule.NO_COUNTS),
    );
  }

  /** Describes the failures that make a verdict inconclusive, but are not clear enough for an undo. */
  #failing(state: ReadonlyState, judged: readonly Series[], nowMs: number): Harm[] {
    const risen = judged
      .filter((series) => {
        const { total, limit } = series;
        const isAllFailing = total.errors > 0 && total.errors >= total.requests && limit < 1;
        return isAllFailing || (total.errors >= rule.ERRORS_MIN_COUNT && isAbove(total, series));
      })
      .map((series) => ({ series, harm: { ...series.total, forMs: nowMs - this.startMs } }));
    // A run without requests must not let a failing pool advance to a larger share.
    const untested = judged
      .filter(({ earlier, total }) => earlier.errors > 0 && total.requests === 0)
      .map((series) => ({ series, harm: allRunsOf(series) }));
    const described = new Set(risen.flatMap(({ series }) => (series.signal === 'errors' ? series.label : [])));
    const down = [...new Set(this.scope.routes.values().flatMap(({ pools }) => pools))]
      .filter((pool) => state.pools.has(pool) && poolCondition(state, pool) !== 'up')
      .filter((pool) => state.pools.get(pool)?.failOpen !== true || !this.#before.has(servingKey(pool)))
      .map((pool) => `pool ${pool} has no healthy backend`);
    return [
      ...Array.from(new Set([...down, ...this.#outages.current]), (text): Harm => ({ kind: 'pool', text })),
      ...this.#avoidances.current.map(findingOf),
      ...this.comparison.objections.filter(({ strength }) => strength === 'likely'),
      ...describeAll([...risen, ...untested], this.row).map(({ kind, text }) => ({
        kind,
        text: this.#isNewPoolToBlame(state, kind) ? text : `${text}, which is not clear enough for an undo`,
      })),
      ...doubtsAmong(this.#responses?.objections ?? []),
      ...this.#coverage.failing(this.#before, nowMs).filter(({ label }) => !described.has(label)),
    ];
  }

  #seriesOf(signal: Signal, subject: string, label: string): Series {
    return this.#series.getOrInsertComputed(seriesKey(signal, subject), (key) => {
      const before = this.#before.get(key) ?? rule.NO_COUNTS;
      const floor = signal === '4xx' ? (this.row.settings.max4xxPercent ?? 0) / 100 : undefined;
      return {
        key,
        signal,
        label,
        before,
        earlier: this.row.shift?.failures?.find(({ series }) => series === key) ?? rule.NO_COUNTS,
        floor,
        limit: limitOf({ before, floor }),
        mayBePolls: signal === 'stalled' && this.#mayPoll(subject),
        total: rule.NO_COUNTS,
        bins: [],
      };
    });
  }

  /** Returns what the changes after this one had affected at `revision`, or null if there were none. */
  #laterScope(state: ReadonlyState, revision: number): Scope | null {
    const { stepRevision } = this.row;
    if (revision <= stepRevision) return null;
    if (this.#later.revision !== state.meta.revision)
      this.#later = { revision: state.meta.revision, scopes: new Map() };
    return this.#later.scopes.getOrInsertComputed(revision, () => {
      const rows = readHistory(state)
        .filter((row) => row.revision > stepRevision)
        .reverse();
      return scopeOf(state, netChange(state, rows, rows.filter((row) => row.revision <= revision).length));
    });
  }
}

const findingOf = ({ reason, text }: rule.Avoidance): Harm => ({
  kind: reason === 'slow' ? 'latency' : 'errors',
  text,
});

function newPoolCounts(row: readonly number[]): rule.Counts {
  const { shifted, shiftedErrors } = outcomesOf(row);
  return { requests: shifted, errors: shiftedErrors };
}
