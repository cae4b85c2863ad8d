/**
 * Finds the reasons not to call a change healthy. Unlike the search for harm, it counts every failure on the affected
 * routes, whatever has caused it.
 */
import type { GuardSettings } from '@flotilla/shared/schema';
import * as rule from '@flotilla/shared/harm-rule';
import { isBroken, turnedAwayCounts, turnedAwayKey, wasDown } from './baseline.ts';
import type { Harm } from './evidence.ts';
import { isAbove } from './rule.ts';
import type { AffectedRoute, Scope } from './scope.ts';
import { openStallsOf, outcomesOf, type Report, routeCounts, seriesKey } from './series.ts';
import type { GuardRow } from './tables.ts';

/** A route with this share of errors is failing, however few requests it has. */
const FAILING_RATIO = 0.5;
/** The share of 4xx and redirects that counts as "only". It is lower for the time before, so that noise is no change. */
const TURNED_AWAY_RATIO = { now: 0.95, before: 0.9 };

interface Tally {
  failed: rule.Counts;
  turnedAway: rule.Counts;
}

interface Traffic {
  readonly all: Tally;
  /** The part after a later change of the route, which the good time before it must not hide. */
  readonly later: Tally;
  latest: rule.Bin[];
  /** The requests that tested this change: those before a later change, and in a shift those of the new pool. */
  testedCount: number;
  openStallsCount: number;
}

const emptyTally = (): Tally => ({ failed: rule.NO_COUNTS, turnedAway: rule.NO_COUNTS });
const noTraffic = (): Traffic => ({
  all: emptyTally(),
  later: emptyTally(),
  latest: [],
  testedCount: 0,
  openStallsCount: 0,
});
const reaches = ({ requests, errors }: rule.Counts, ratio: number): boolean => errors > 0 && errors >= ratio * requests;

export class Coverage {
  readonly #scope: Scope;
  readonly #settings: GuardSettings;
  readonly #shift: GuardRow['shift'];
  readonly #routes = new Map<string, Traffic>();
  /** The changed listeners that have shown no sign of working yet. */
  readonly #unseenListeners: Set<string>;
  /** The requests and errors of the new pool, before the final step of a shift. */
  newPoolTotal = rule.NO_COUNTS;

  constructor(scope: Scope, { settings, shift }: GuardRow) {
    this.#scope = scope;
    this.#settings = settings;
    this.#shift = shift;
    this.#unseenListeners = new Set([...scope.listeners].flatMap(([name, { isChanged }]) => (isChanged ? name : [])));
    // The requests of an affected route speak for its listener.
    for (const key of scope.routes.keys()) this.#unseenListeners.delete(key.slice(0, key.indexOf('/')));
  }

  /** The requests and errors of all affected routes. */
  get total(): rule.Counts {
    return this.#routes.values().reduce((total, { all }) => rule.sum(total, all.failed), rule.NO_COUNTS);
  }

  /** The part of the successful requests that the new pool has served, before the final step of a shift. */
  get newPoolShare(): number {
    const { requests, errors } = this.total;
    return (this.newPoolTotal.requests - this.newPoolTotal.errors) / Math.max(1, requests - errors);
  }

  /** `later` is what later changes had affected at the time of the report. */
  add({ atMs, routes, listeners }: Report, later: Scope | null): void {
    for (const [name, [connections = 0, failed = 0]] of Object.entries(listeners))
      if (connections > failed) this.#unseenListeners.delete(name);
    for (const [key, row] of Object.entries(routes)) {
      const route = this.#scope.routes.get(key);
      if (route === undefined) continue;
      const traffic = this.#routes.getOrInsertComputed(key, noTraffic);
      const failed = routeCounts('errors', row, { isStream: route.isStream, isBefore: false }, this.#settings);
      const isLater = later?.routes.has(key) === true;
      for (const tally of isLater ? [traffic.all, traffic.later] : [traffic.all]) {
        tally.failed = rule.sum(tally.failed, failed);
        tally.turnedAway = rule.sum(tally.turnedAway, turnedAwayCounts(route, row));
      }
      traffic.openStallsCount += openStallsOf(row);
      traffic.latest.push({ ...failed, atMs });
      while ((traffic.latest[0]?.atMs ?? atMs) < atMs - rule.LATEST_MS) traffic.latest.shift();
      const { shifted, shiftedErrors } = outcomesOf(row);
      this.newPoolTotal = rule.sum(this.newPoolTotal, { requests: shifted, errors: shiftedErrors });
      if (!isLater) traffic.testedCount += this.#testedIn(route, failed.requests, shifted);
    }
  }

  /** Returns the label of each failing route, and a description. */
  failing(baseline: ReadonlyMap<string, rule.Counts>, nowMs: number): (Harm & { readonly label: string })[] {
    return [...this.#scope.routes].flatMap(([key, route]) => {
      const { label, pools } = route;
      const { all, later, latest } = this.#routes.get(key) ?? noTraffic();
      const before = baseline.get(seriesKey('errors', key)) ?? rule.NO_COUNTS;
      const wasFailing = wasDown(route, baseline) || isBroken(before);
      const past = isBroken(before) ? 'it was already failing' : 'it had no healthy backend';
      const usual = { before: wasFailing ? rule.NO_COUNTS : before };
      const found = ({ requests, errors }: rule.Counts, what: string, kind: Harm['kind'] = 'errors') => ({
        kind,
        label,
        text: `${label}: ${errors} of ${requests} requests ${what}${wasFailing ? `; ${past} before the change` : ''}`,
      });
      // A new route without a pool responds as it was configured to.
      const mayTurnAway =
        (pools.length === 0 && before.requests === 0) ||
        reaches(baseline.get(turnedAwayKey(key)) ?? rule.NO_COUNTS, TURNED_AWAY_RATIO.before);
      for (const tally of [later, all]) {
        const { failed, turnedAway } = tally;
        const when = tally === later ? ' after a later change' : '';
        if (reaches(failed, FAILING_RATIO) || isAbove(failed, usual)) return found(failed, `failed${when}`);
        if (!mayTurnAway && reaches(turnedAway, TURNED_AWAY_RATIO.now))
          return found(turnedAway, `got a 4xx or a redirect${when}`, '4xx');
      }
      const last = latest.filter(({ atMs }) => atMs >= nowMs - rule.LATEST_MS).reduce(rule.sum, rule.NO_COUNTS);
      return isAbove(last, usual) ? found(last, `failed in the last ${rule.LATEST_MS / 1_000} s`) : [];
    });
  }

  /** Describes what the traffic has not tested. The `proven` routes need none, because probes have tested them. */
  unseen(baseline: ReadonlyMap<string, rule.Counts>, proven: ReadonlySet<string> = new Set()): string[] {
    const where = this.#shift === null ? '' : ` on pool ${this.#shift.to}`;
    const count = this.#routes.values().reduce((total, { testedCount }) => total + testedCount, 0);
    const tooFew = `${count} requests${where} could be compared, and a verdict needs ${rule.EVIDENCE_MIN_COUNT}`;
    const routes = [...this.#scope.routes].flatMap(([key, { label, mayUseKernel }]) => {
      const { testedCount, openStallsCount, all, later } = this.#routes.get(key) ?? noTraffic();
      // Without a baseline, only a response tells a long poll from a request that hangs.
      if (openStallsCount > 0 && !baseline.has(seriesKey('stalled', key)))
        return `${label}: ${openStallsCount} requests still have no response; they hang or are long polls`;
      if (testedCount > 0 || proven.has(key)) return [];
      if (later.failed.requests > 0) return `${label} had no requests${where} before a later change`;
      if (all.turnedAway.requests > all.failed.requests)
        return `${label} had no requests${where} that reached a backend; the cache or a filter has answered them`;
      return `${label} had no requests${where}${mayUseKernel ? ' that a guard can see; those that the kernel forwards are not counted' : ''}`;
    });
    const needsTraffic = proven.size === 0 || proven.size < this.#scope.routes.size;
    return [
      ...(count < rule.EVIDENCE_MIN_COUNT && needsTraffic ? [tooFew] : []),
      ...routes,
      ...Array.from(this.#unseenListeners, (name) => `listener ${name} had no successful new connections`),
    ];
  }

  /** `shifted` belongs to the last pool of the split. In the final step, that is no longer the new pool. */
  #testedIn({ pools }: AffectedRoute, requests: number, shifted: number): number {
    if (this.#shift === null) return requests;
    if (this.#shift.percent < 100) return shifted;
    return pools.length > 1 ? requests - shifted : requests;
  }
}
