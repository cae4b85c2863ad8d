/** Watches one change, or one step of a shift: collects its traffic and judges it. Pure: reports and time are parameters. */
import { type HarmKind, LEVEL_OF, STALLED_AFTER_MS } from '@flotilla/shared';
import * as rule from '@flotilla/shared/harm-rule';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { readHistory } from '../../configuration/state/index.ts';
import {
  ADDRESS_GRACE_MS,
  EMPTY_POOL_GRACE_MS,
  EVIDENCE_MAX_COUNT,
  FAILURES_MAX_COUNT,
  PORT_GRACE_MS,
} from './limits.ts';
import { addressesWithoutHolder, poolCondition } from './availability.ts';
import { closedKey, isBroken, servingKey, wasDown } from './baseline.ts';
import type { Verdict } from './commands.ts';
import { Coverage } from './coverage.ts';
import { netChange } from './later-changes.ts';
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

/** Older bins are merged above this number, which bounds the memory of a long watch. */
const BINS_MAX_COUNT = 256;
const BINS_PER_AGE_COUNT = 32;
const EVIDENCE_MAX_CHARS = 500;

interface Series {
  readonly key: string;
  readonly signal: Signal;
  readonly label: string;
  readonly before: rule.Counts;
  /** The counts of the earlier runs of a repeated shift, if they were above the limit. */
  readonly earlier: rule.Counts;
  readonly limit: number;
  /** The part of the counted requests that the change affects. */
  readonly share: number;
  /** Such stalls can raise a doubt, but are no reason for an undo. */
  readonly mayBePolls: boolean;
  total: rule.Counts;
  bins: rule.Bin[];
}

interface Finding {
  readonly kind: HarmKind;
  readonly text: string;
}

/** The errors of the ports that nodes cannot open, by node and listener. Null if a node does not report. */
export type BindErrors = ReadonlyMap<string, Readonly<Record<string, string>> | null>;

export class Watch {
  readonly scope: Scope;
  readonly row: GuardRow;
  /** When the change was first seen. */
  startMs: number;
  readonly #change: ChangeRow;
  readonly #share: number;
  /** Whether only the errors of the new pool of a shift are harm. An undo would add to those of the old pool. */
  readonly #isByPool: boolean;
  readonly #coverage: Coverage;
  readonly #countListeners: ReturnType<typeof listenerCounter>;
  readonly #series = new Map<string, Series>();
  readonly #avoidances = new rule.Avoidances();
  /** Since when each fault that has a grace period has lasted. */
  #faultsSinceMs = new Map<string, number>();
  /** What later changes have affected, by the revision up to which they count. */
  #later = { revision: 0, scopes: new Map<number, Scope | null>() };
  #before: ReadonlyMap<string, rule.Counts> = new Map();

  constructor(state: ReadonlyState, row: GuardRow, nowMs: number) {
    this.row = row;
    this.startMs = nowMs;
    this.#change = state.guardedChanges.get(String(row.revision)) as ChangeRow;
    this.#share = (row.shift?.percent ?? 100) / 100;
    this.scope = scopeOf(state, this.#change, new Set(this.#change.poolsDown));
    // A resumed shift repeats its step, and so changes no share.
    if (row.shift !== null) this.scope.gaining.add(row.shift.to);
    this.#countListeners = listenerCounter(this.scope);
    this.#isByPool = this.#share < 1 && clusterLevel(state) >= LEVEL_OF.guardDoubt;
    this.#coverage = new Coverage(this.scope, row);
  }

  /** Sets the traffic from before the change, which determines the limits. Call it before `add` and `judge`. */
  compareWith(baseline: Baseline): void {
    this.#before = new Map(baseline.map(({ series, ...counts }) => [series, counts]));
    // The failures of earlier runs must outlast a run in which their route has no requests.
    const failed = new Set(this.row.shift?.failures?.map(({ series }) => series));
    for (const signal of failed.size === 0 ? [] : routeSignals(this.row.settings))
      for (const [key, { label }] of [...this.scope.routes, [ALL_ROUTES, { label: 'the affected routes' }] as const])
        if (failed.has(seriesKey(signal, key))) this.#seriesOf(signal, key, label);
  }

  add(state: ReadonlyState, report: Report): void {
    const { stepRevision, settings } = this.row;
    if (report.revision < stepRevision) return;
    // A new leader gets the reports from before its election.
    this.startMs = Math.min(this.startMs, report.atMs);
    const later = this.#laterScope(state, report.revision);
    this.#coverage.add(report, later);
    const record = (series: Series, counts: rule.Counts, isShared: boolean): boolean => {
      // Errors that begin after a later change of the same route are attributed to that change.
      const isIgnored = isShared && !rule.isAbove(series.total, series.limit);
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
      record(this.#seriesOf(signal, ALL_ROUTES, 'the affected routes'), total, false);
    }
    for (const [signal, name, counts] of this.#countListeners(report, false)) {
      const changed = later?.listeners.get(name);
      const isShared = signal === 'connections' ? changed?.isChanged === true : (changed?.removed.length ?? 0) > 0;
      if (this.#before.has(seriesKey(signal, name)))
        record(this.#seriesOf(signal, name, `listener ${name}`), counts, isShared);
    }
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

  /** Long polls cannot be told from stalls without a baseline, nor on a new route that may have got those of another. */
  #mayPoll(key: string): boolean {
    const waits = this.#before.get(seriesKey('stalled', key)) ?? rule.NO_COUNTS;
    return (
      waits.requests === 0 || (waits.errors > 0 && this.scope.routes.get(key)?.predecessors.includes(key) === false)
    );
  }

  /** Returns null while there is no verdict. `overdueMs` is negative until the time of the guard is over. */
  judge(state: ReadonlyState, bindErrors: BindErrors, nowMs: number, overdueMs: number): Verdict | null {
    const observe = ({ bins, limit, share }: Series) => ({ bins, limit, share, startMs: this.startMs, nowMs });
    // Without a baseline, errors of a route that was not itself changed may well be old. They count only in the total.
    const judged = [...this.#series].flatMap(([key, series]) => {
      const isIndirect = this.scope.routes.get(key.slice(key.indexOf(' ') + 1))?.isDirect === false;
      // Long waits may be normal too, as in long polling.
      return series.before.requests === 0 && (isIndirect || series.signal === 'stalled') ? [] : series;
    });
    // Stalls are not counted by pool, but a pool that hangs falls short of its share of the successful requests.
    const isOldPoolBehind = this.#isByPool && this.#coverage.newPoolShare > this.#share;
    const suspects = judged.filter(
      ({ signal, mayBePolls }) => !mayBePolls && !(signal === 'stalled' && isOldPoolBehind),
    );
    const harmed = suspects.flatMap((series) => {
      const { earlier, total, limit } = series;
      if (overdueMs >= 0 && rule.hasRecurred(earlier, total, limit)) return { series, harm: allRunsOf(series) };
      const harm = total.errors < rule.ERRORS_MIN_COUNT ? null : rule.findHarm(observe(series));
      return harm === null ? [] : { series, harm };
    });
    const avoided = this.#avoidances.current.flatMap(({ isHarm, reason, text }): Finding[] =>
      isHarm ? [{ kind: reason === 'slow' ? 'latency' : 'errors', text }] : [],
    );
    const findings = [...this.#faults(state, bindErrors, nowMs), ...describeAll(harmed, this.row), ...avoided];
    if (findings[0] !== undefined)
      return verdict(
        findings[0].kind,
        findings.map(({ text }) => text),
      );
    if (overdueMs < 0) return null;
    const silent = [...bindErrors].flatMap(([id, errors]) =>
      errors === null && state.members.get(id)?.alive === true ? id : [],
    );
    const isPending = this.#faultsSinceMs.size > 0 || this.#avoidances.current.length > 0;
    const isUnsettled = silent.length > 0 || isPending || judged.some((series) => rule.isRising(observe(series)));
    if (isUnsettled && overdueMs < rule.RISE_MS) return null;
    const found = this.#finalVerdict(state, judged, silent, nowMs);
    const mayBeResumed = this.row.shift !== null && found.result === 'inconclusive';
    return mayBeResumed && clusterLevel(state) >= LEVEL_OF.pastEvidence
      ? { ...found, failures: failuresOf(suspects) }
      : found;
  }

  #finalVerdict(state: ReadonlyState, judged: readonly Series[], silent: readonly string[], nowMs: number): Verdict {
    const { total } = this.#coverage;
    const failing = this.#failing(state, judged, nowMs);
    const unseen = [
      ...silent.map((id) => `node ${id} did not report its requests`),
      ...this.#coverage.unseen(this.#before),
    ];
    const reasons = [...failing, ...unseen];
    if (reasons.length === 0) {
      const all = this.#seriesOf('errors', ALL_ROUTES, 'the affected routes');
      return verdict('healthy', [describe(all, { ...total, forMs: nowMs - this.startMs }, this.row)]);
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

  /** Describes what fails, although it is no reason for an undo. */
  #failing(state: ReadonlyState, judged: readonly Series[], nowMs: number): string[] {
    const risen = judged
      .filter(({ total, limit }) => {
        const isAllFailing = total.errors > 0 && total.errors >= total.requests && limit < 1;
        return isAllFailing || (total.errors >= rule.ERRORS_MIN_COUNT && rule.isAbove(total, limit));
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
      ...new Set([...down, ...this.#faultsSinceMs.keys()]),
      ...this.#avoidances.current.map(({ text }) => text),
      ...describeAll([...risen, ...untested], this.row).map(
        ({ text }) => `${text}, which is not clear enough for an undo`,
      ),
      ...this.#coverage.failing(this.#before, nowMs).flatMap(({ label, text }) => (described.has(label) ? [] : text)),
    ];
  }

  /** Returns the faults that need no traffic to show and have outlasted their grace period. */
  #faults(state: ReadonlyState, bindErrors: BindErrors, nowMs: number): Finding[] {
    const { closed, listeners, changedPools, newlyUsedPools } = this.scope;
    const { poolsDown, addressesDown, before, after } = this.#change;
    const later = this.#laterScope(state, state.meta.revision);
    const faults: (Finding & { readonly graceMs: number })[] = [];
    for (const [name, { port }] of closed) {
      const requests = this.#before.get(closedKey(name))?.requests ?? 0;
      const text = `port ${port} is closed, but listener ${name} had ${requests} requests on it in the minute before`;
      if (requests > 0) faults.push({ kind: 'port', text, graceMs: 0 });
    }
    for (const [node, errors] of bindErrors)
      for (const [name, error] of Object.entries(errors ?? {}))
        if (listeners.get(name)?.isOpened === true && later?.listeners.get(name)?.isOpened !== true)
          faults.push({
            kind: 'port',
            text: `${node} cannot open the port of listener ${name}: ${error}`,
            graceMs: PORT_GRACE_MS,
          });
    const wasWorking = (pool: string): boolean => !poolsDown.includes(pool) && before.pools?.[pool] !== null;
    for (const pool of new Set([...[...changedPools].filter(wasWorking), ...newlyUsedPools])) {
      const condition =
        state.pools.has(pool) && later?.changedPools.has(pool) !== true ? poolCondition(state, pool) : 'up';
      const graceMs = condition === 'empty' ? EMPTY_POOL_GRACE_MS : 0;
      if (condition !== 'up') faults.push({ kind: 'pool', text: `pool ${pool} has no healthy backend`, graceMs });
    }
    const configured = new Set(after.steering?.addresses.map(({ name }) => name));
    for (const name of addressesWithoutHolder(state))
      if (configured.has(name) && !addressesDown.includes(name))
        faults.push({ kind: 'address', text: `address ${name} has no holder`, graceMs: ADDRESS_GRACE_MS });
    const since = new Map(faults.map(({ text }) => [text, this.#faultsSinceMs.get(text) ?? nowMs]));
    this.#faultsSinceMs = since;
    return faults.filter(({ text, graceMs }) => nowMs - (since.get(text) ?? nowMs) >= graceMs);
  }

  #seriesOf(signal: Signal, subject: string, label: string): Series {
    return this.#series.getOrInsertComputed(seriesKey(signal, subject), (key) => {
      const before = this.#before.get(key) ?? rule.NO_COUNTS;
      const floor = signal === '4xx' ? (this.row.settings.max4xxPercent ?? 0) / 100 : 0;
      const share = signal === 'errors' && this.#isByPool ? 1 : this.#share;
      return {
        key,
        signal,
        label,
        before,
        earlier: this.row.shift?.failures?.find(({ series }) => series === key) ?? rule.NO_COUNTS,
        limit: Math.max(floor, rule.limitOf(before, share)),
        share,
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

function newPoolCounts(row: readonly number[]): rule.Counts {
  const { shifted, shiftedErrors } = outcomesOf(row);
  return { requests: shifted, errors: shiftedErrors };
}

function append(series: Series, bin: rule.Bin): void {
  if (bin.requests === 0) return;
  series.total = rule.sum(series.total, bin);
  if (series.bins.push(bin) <= BINS_MAX_COUNT) return;
  const merged: rule.Bin[] = [];
  for (const next of series.bins.sort((a, b) => a.atMs - b.atMs)) {
    const last = merged.at(-1);
    const widthMs = Math.max(100, (bin.atMs - next.atMs) / BINS_PER_AGE_COUNT);
    if (last === undefined || next.atMs - last.atMs >= widthMs) merged.push(next);
    else merged[merged.length - 1] = { ...rule.sum(last, next), atMs: last.atMs };
  }
  series.bins = merged;
}

const verdict = (result: Verdict['result'], evidence: readonly string[]): Verdict => ({
  result,
  evidence: evidence.slice(0, EVIDENCE_MAX_COUNT).map((text) => text.slice(0, EVIDENCE_MAX_CHARS).toWellFormed()),
});

/** `forMs` is null for the sum of several runs of a shift. */
type Period = rule.Counts & { readonly forMs: number | null };

const allRunsOf = ({ earlier, total }: Series): Period => ({ ...rule.sum(earlier, total), forMs: null });

const failuresOf = (all: readonly Series[]): Baseline =>
  all
    .filter((series) => rule.ratioOf(allRunsOf(series)) > series.limit)
    .map(({ key, earlier, total }) => ({ series: key, ...rule.sum(earlier, total) }))
    .sort((a, b) => b.errors - a.errors)
    .slice(0, FAILURES_MAX_COUNT);

/** Lists the series with the most errors first. A total that only repeats one route is left out. */
function describeAll(found: readonly { series: Series; harm: Period }[], row: GuardRow): Finding[] {
  const isTotal = ({ label }: Series): boolean => label === 'the affected routes';
  return found
    .filter(
      ({ series }) => !isTotal(series) || found.filter((other) => other.series.signal === series.signal).length !== 2,
    )
    .sort((a, b) => b.harm.errors - a.harm.errors)
    .map(({ series, harm }) => ({ kind: series.signal, text: describe(series, harm, row) }));
}

function describe(
  { signal, label, before, limit }: Series,
  { requests, errors, forMs }: Period,
  { settings }: GuardRow,
): string {
  const what = {
    errors: 'requests failed',
    stalled: `requests had no response after ${STALLED_AFTER_MS / 1_000} s`,
    latency: `requests took over ${settings.maxLatencyMs} ms`,
    '4xx': 'requests got a 4xx',
    'no-route': 'requests found no route',
    connections: 'connections or TLS handshakes failed',
  }[signal];
  const percent = (ratio: number): string => `${Number((100 * ratio).toFixed(1))} %`;
  const earlier =
    before.requests === 0 ? 'none before' : `${percent(before.errors / before.requests)} of ${before.requests} before`;
  const period = forMs === null ? 'this and earlier runs' : `${Math.round(forMs / 1_000)} s`;
  return `${label}: ${errors} of ${requests} ${what} in ${period} (${percent(errors / requests)}; ${earlier}; limit ${percent(limit)})`;
}
