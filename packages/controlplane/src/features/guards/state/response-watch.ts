/**
 * Compares the responses of pools before and after a change, by class and group. The time before comes from the memory of the
 * nodes, because groups contain paths, which must not enter the log. Pure.
 */
import type { HarmKind, ResponseSlice } from '@flotilla/shared';
import { type Counts, NO_COUNTS, ratioOf, RISE_MS, sum } from '@flotilla/shared/harm-rule';
import { type BadResult, Comparison, describeFinding, type Finding } from '@flotilla/shared/releases';
import { wasDown } from './baseline.ts';
import type { Objection } from './evidence.ts';
import { COMPARED_ROUTES_MAX_COUNT, COMPARED_SITES_MAX_COUNT } from './limits.ts';
import { weakened } from './objections.ts';
import { isAbove, limitOf } from './rule.ts';
import type { AffectedRoute, Scope } from './scope.ts';
import { outcomesOf, type Report, seriesKey } from './series.ts';
import type { GuardRow } from './tables.ts';

/** What was already bad this shortly before the change is not its fault. */
const JUST_BEFORE_MS = 10_000;

const CAUSES: Partial<Record<BadResult, HarmKind>> = { error: 'errors', hang: 'stalled' };

/** Routes that share their requests. A change can move requests between them, so they are compared together. */
interface Site {
  readonly label: string;
  /** The keys of the routes, before and after the change. */
  readonly keys: ReadonlySet<string>;
  readonly comparison: Comparison;
  /** The errors of the route before the change. */
  readonly errorsBefore: Counts;
  /** All requests, and as `errors` those that were answered without a pool. */
  readonly withheld: Record<'before' | 'after', Counts>;
  findings: readonly Finding[];
}

export interface Past {
  readonly baseline: ReadonlyMap<string, Counts>;
  /** False for the revisions of an earlier attempt, whose harm must not count as normal. */
  readonly isComparable: (revision: number) => boolean;
}

export class ResponseWatch {
  readonly #scope: Scope;
  readonly #row: GuardRow;
  readonly #past: Past;
  readonly #sites: Set<Site>;

  constructor(scope: Scope, row: GuardRow, past: Past) {
    this.#scope = scope;
    this.#row = row;
    this.#past = past;
    // The guard of a shift compares its two pools instead.
    this.#sites = new Set(row.shift === null ? busiestSites(scope, past.baseline) : []);
  }

  /** The routes whose responses are needed. */
  get routeKeys(): string[] {
    return [...new Set(this.#sites.values().flatMap(({ keys }) => keys))];
  }

  get objections(): Objection[] {
    return [...this.#sites].flatMap(({ label, findings }) =>
      findings.map((finding) => {
        const text = describeFinding(finding, { target: '', previous: 'the previous revision', showsPath: false });
        return { kind: CAUSES[finding.result] ?? '4xx', finding, text: `${label}: ${text}` };
      }),
    );
  }

  addReport({ revision, routes }: Report): void {
    const when = revision < this.#row.stepRevision ? 'before' : 'after';
    for (const { keys, withheld } of this.#sites)
      for (const key of keys) {
        const { requests, untested } = outcomesOf(routes[key] ?? []);
        const hasNoPool = when === 'after' && this.#scope.routes.get(key)?.pools.length === 0;
        withheld[when] = sum(withheld[when], { requests, errors: hasNoPool ? requests : untested });
      }
  }

  /** Takes what the nodes have counted since the previous call. `later` is what later changes have affected. */
  add(slices: readonly ResponseSlice[], later: Scope | null, times: { startMs: number; nowMs: number }): void {
    const { startMs, nowMs } = times;
    const { stepRevision, settings } = this.#row;
    const max4xxRatio = settings.max4xxPercent === undefined ? undefined : settings.max4xxPercent / 100;
    const periodOf = ({ revision, ageMs }: ResponseSlice) => {
      if (revision >= stepRevision) return 'after';
      if (!this.#past.isComparable(revision)) return 'ignored';
      return nowMs - ageMs > startMs - JUST_BEFORE_MS ? 'justBefore' : 'before';
    };
    for (const site of this.#sites) {
      const { keys, comparison, findings } = site;
      // Harm that begins after a later change of the same route is attributed to that change.
      const isSuspect = findings.some(({ strength }) => strength === 'likely' || strength === 'certain');
      if (!isSuspect && keys.values().some((key) => later?.routes.has(key) === true)) {
        this.#sites.delete(site);
        continue;
      }
      const own = Object.groupBy(
        slices.filter(({ route }) => keys.has(route)),
        periodOf,
      );
      const rowsOf = (period: keyof typeof own) => (own[period] ?? []).flatMap(({ rows }) => rows);
      comparison.addBefore(rowsOf('before'));
      comparison.addOld(rowsOf('justBefore'), startMs);
      comparison.addNew(rowsOf('after'), nowMs);
      site.findings = comparison
        .findings({ nowMs, max4xxRatio })
        .filter((finding) => !isExplained(site, finding))
        // Only the series of the route can tell an outage that began with the change from one that may pass.
        .map((finding) =>
          (finding.result === 'error' || finding.result === 'hang') && nowMs - finding.sinceMs < RISE_MS
            ? weakened(finding)
            : finding,
        );
    }
  }
}

/**
 * Errors that the route had at the time of the change are not its fault. And a new cache, filter or route can keep good
 * requests from a pool, which raises the share of all others, so a finding must also hold if they had been in its group.
 */
function isExplained({ withheld, errorsBefore }: Site, { result, bad, total, before }: Finding): boolean {
  const counts = { requests: total, errors: bad };
  if (result === 'error' && ratioOf(counts) <= limitOf({ before: errorsBefore })) return true;
  const addedCount = withheld.after.errors - ratioOf(withheld.before) * withheld.after.requests;
  if (addedCount < 1) return false;
  const usual = { requests: before.total, errors: before.bad };
  return !isAbove({ requests: total + addedCount, errors: bad }, { before: usual });
}

function busiestSites(scope: Scope, baseline: ReadonlyMap<string, Counts>): Site[] {
  const errorsOf = (key: string): Counts => baseline.get(seriesKey('errors', key)) ?? NO_COUNTS;
  const isComparable = ({ isStream, isNewSite, pools }: AffectedRoute): boolean =>
    !isStream && !isNewSite && pools.length > 0;
  const candidates = [...scope.routes]
    .filter(([key, route]) => isComparable(route) && !wasDown(route, baseline) && errorsOf(key).requests > 0)
    .sort(([a], [b]) => errorsOf(b).requests - errorsOf(a).requests);
  const sites: Site[] = [];
  for (const [key, { label, predecessors }] of candidates) {
    if (sites.length === COMPARED_SITES_MAX_COUNT) break;
    if (sites.some(({ keys }) => keys.has(key))) continue;
    const related = [...scope.routes].filter(
      ([, other]) => !other.isNewSite && other.predecessors.some((from) => predecessors.includes(from)),
    );
    const keys = new Set(related.flatMap(([otherKey, other]) => [otherKey, ...other.predecessors]));
    if (keys.size > COMPARED_ROUTES_MAX_COUNT) continue;
    const withheld = { before: NO_COUNTS, after: NO_COUNTS };
    sites.push({ label, keys, comparison: new Comparison(), errorsBefore: errorsOf(key), withheld, findings: [] });
  }
  return sites;
}
