/** Adds up the real attempts at the backends of one pool, apart for the previous and the new release. Time is a parameter. */
import type { ClusterCondition, PoolOutcomes } from '../api/index.ts';
import type { KindResult } from '../contract/index.ts';
import { pathPattern } from '../evidence.ts';
import { type Avoidance, Avoidances, type Bin, type Counts, NO_COUNTS, RISE_MS, sum } from '../harm-rule.ts';
import { isOutcomeName, OUTCOMES } from '../outcomes.ts';
import * as kinds from './kinds.ts';

type Report = PoolOutcomes['nodes'][number]['backends'][number];
type Numbers = Readonly<Record<string, number>>;

/** What a backend has done between two samples. */
interface Growth {
  counts: Counts;
  readonly kinds: [kind: string, results: kinds.Results][];
}

interface Release {
  total: Counts;
  /** For the previous release, only those of its last `RISE_MS`. For the new one, without the errors of excused kinds. */
  bins: Bin[];
}

type Renewed = Release & { readonly sinceMs: number; readonly kinds: kinds.Histories };

export class PoolTraffic {
  /** The backends that have returned with the new release, in that order. */
  readonly renewed = new Map<string, Renewed>();
  /** Values of `--accept`, including pages. */
  readonly accepted: readonly string[];
  /** Whether any request has ended since the first sample, or the caller has seen an open one. */
  hasTraffic = false;
  readonly histories: kinds.AllHistories = { old: new Map(), meanwhile: new Map(), renewed: new Map() };
  readonly #acceptedPaths: readonly string[];
  /** The backends that do not count as old, because they are being deployed or may have a broken release. */
  readonly #excluded = new Set<string>();
  readonly #byNode = new Map<string, ReadonlyMap<string, Report>>();
  readonly #old = new Map<string, Release>();
  /** What the nodes had counted before the first sample. */
  readonly #earlier = new Map<string, Counts>();
  readonly #avoidances = new Avoidances();
  /** The reasons for which nodes have avoided each backend while it had the previous release. */
  readonly #oldReasons = new Map<string, Set<string | null>>();

  constructor(accepted: readonly string[] = []) {
    this.accepted = accepted;
    const pages = accepted.filter((text) => text.includes('/'));
    this.#acceptedPaths = pages.map((text) => URL.parse(text, 'http://host')?.pathname ?? text);
  }

  /** Stops counting for a backend. What it has done so far remains part of the baseline. */
  exclude(id: string): void {
    this.#excluded.add(id);
  }

  /** Starts counting for the new release. A replacement has had that release since it appeared. */
  renew(id: string, nowMs: number): void {
    if (!this.#excluded.has(id)) for (const map of [this.#old, this.#earlier, this.#oldReasons]) map.delete(id);
    this.#excluded.add(id);
    this.renewed.set(id, { sinceMs: nowMs, kinds: new Map(), total: NO_COUNTS, bins: [] });
  }

  /** Backends that are reported as `pool/backend` count as one, by their pool. */
  add({ nodes }: PoolOutcomes, atMs: number): void {
    const growths = new Map<string, Growth>();
    const growthOf = (id: string) => growths.getOrInsert(id, { counts: NO_COUNTS, kinds: [] });
    for (const { id: node, backends } of nodes.filter(({ error }) => error === null)) {
      const previous = this.#byNode.get(node);
      this.#byNode.set(node, new Map(backends.map((report) => [report.backend, report])));
      for (const report of backends) {
        const [backend = ''] = report.backend.split('/');
        if (previous === undefined && this.#excluded.has(backend)) continue;
        const [growth, added] = [growthOf(backend), growthBetween(previous?.get(report.backend), report)];
        growth.kinds.push(...added.kinds);
        if (previous !== undefined) growth.counts = sum(growth.counts, added.counts);
        else this.#earlier.set(backend, sum(this.#earlier.get(backend) ?? NO_COUNTS, added.counts));
        this.hasTraffic ||= previous !== undefined && added.kinds.length > 0;
      }
    }
    for (const [id, growth] of growths) if (!this.#excluded.has(id)) this.#addOld(id, growth, atMs);
    for (const [id, renewed] of this.renewed) this.#addNew(renewed, growthOf(id), atMs);
  }

  #addOld(id: string, growth: Growth, atMs: number): void {
    const judged = growth.kinds.filter(([kind]) => !this.#acceptedPaths.includes(kinds.pathOf(kind)));
    kinds.record(this.histories.old, judged, atMs);
    if (this.#old.has(id)) kinds.record(this.histories.meanwhile, judged, atMs);
    const old = this.#old.getOrInsert(id, { total: NO_COUNTS, bins: [] });
    old.total = sum(old.total, growth.counts);
    old.bins = [...old.bins.filter((bin) => bin.atMs > atMs - RISE_MS), { ...growth.counts, atMs }];
  }

  /** What the previous release has never served, such as the odd requests of a bot, is no fault of the new one. */
  #addNew(renewed: Renewed, { counts, kinds: added }: Growth, atMs: number): void {
    const isExcused = ([kind, results]: Growth['kinds'][number]): boolean => {
      // A page with an ID cannot be told from the others of its kind, so only its removal is excused.
      const isRemoved = (path: string) =>
        pathPattern(path) === kinds.pathOf(kind) && results.missing === kinds.countOf(results);
      if (this.#acceptedPaths.some((path) => path === kinds.pathOf(kind) || isRemoved(path))) return true;
      const before = kinds.isExact(kind) ? this.histories.old.get(kind) : undefined;
      return before !== undefined && !kinds.hasWorked(before.total) && !kinds.hasWorked(results);
    };
    const { excused = [], judged = [] } = Object.groupBy(added, (entry) => (isExcused(entry) ? 'excused' : 'judged'));
    for (const histories of [renewed.kinds, this.histories.renewed]) kinds.record(histories, judged, atMs);
    if (counts.requests === 0) return;
    const excusedCount = Math.min(
      counts.errors,
      excused.reduce((total, [, { failed }]) => total + failed, 0),
    );
    renewed.total = sum(renewed.total, counts);
    renewed.bins.push({ requests: counts.requests - excusedCount, errors: counts.errors - excusedCount, atMs });
  }

  /** Takes what the nodes report now about the backends that they avoid or limit. */
  addConditions(conditions: ReadonlyMap<string, ClusterCondition['nodes']>, atMs: number): void {
    for (const [id, nodes] of conditions)
      for (const { avoided } of this.#excluded.has(id) ? [] : nodes)
        this.#oldReasons.getOrInsert(id, new Set()).add(avoided);
    this.#avoidances.add(new Map([...conditions].filter(([id]) => this.renewed.has(id))), atMs);
  }

  /** The current avoidances of deployed backends, except those that they had with the previous release too. */
  get newAvoidances(): Avoidance[] {
    return this.#avoidances.current.filter(
      ({ backend, reason }) => this.#oldReasons.get(backend)?.has(reason) !== true,
    );
  }

  get hasOldServers(): boolean {
    return this.#old.keys().some((id) => !this.#excluded.has(id));
  }

  /** All attempts that the nodes have counted for a backend. */
  attempts(id: string): number {
    const counts = this.#byNode.values().flatMap((reports) => Object.values(reports.get(id)?.counts ?? {}));
    return counts.reduce((total, count) => total + count, 0);
  }

  /** What the previous release has done since the first sample. */
  get oldTotal(): Counts {
    return this.#old.values().reduce((total, old) => sum(total, old.total), NO_COUNTS);
  }

  get newTotal(): Counts {
    return this.renewed.values().reduce((total, renewed) => sum(total, renewed.total), NO_COUNTS);
  }

  get earlierTotal(): Counts {
    return this.#earlier.values().reduce(sum, NO_COUNTS);
  }

  /** What the previous release has done lately, in order. These bins remain when its last server has gone. */
  get oldBins(): Bin[] {
    return [...this.#old.values()].flatMap(({ bins }) => bins).sort((a, b) => a.atMs - b.atMs);
  }
}

/** An attempt that the proxy has ended shows nothing about the backend. */
function resultOf(name: string): KindResult | null {
  // The hedged requests of a cold start would look like an outage. Slowness that lasts shows as an avoidance.
  if (name === 'upstream-stalled' || name === 'stream-closed' || !isOutcomeName(name)) return null;
  if (name === 'client-abort') return 'abandoned';
  const { fault, phase } = OUTCOMES[name];
  if (fault === 'backend') return 'failed';
  if (phase !== 'done' && phase !== 'stream') return null;
  return fault === 'client' ? 'refused' : name === 'redirect' ? 'redirected' : 'served';
}

/** A count of outcomes that has fallen means that the node has restarted, so that all its counts are new. */
function growthBetween(previous: Report | undefined, now: Report): Growth {
  const hasRestarted = Object.entries(previous?.counts ?? {}).some(([name, count]) => (now.counts[name] ?? 0) < count);
  const before = hasRestarted ? undefined : previous;
  const grown = (a: Numbers = {}, b: Numbers = {}, name: string): number =>
    Math.max(0, (b[name] ?? 0) - (a[name] ?? 0));
  const all = kinds.resultsFrom((result) =>
    Object.keys(now.counts).reduce(
      (total, name) => total + (resultOf(name) === result ? grown(before?.counts, now.counts, name) : 0),
      0,
    ),
  );
  const byKind = Object.entries(now.kinds ?? {}).map(([kind, counts]): Growth['kinds'][number] => [
    kind,
    kinds.resultsFrom((result) => grown(before?.kinds?.[kind], counts, result)),
  ]);
  const reported: Growth['kinds'] = now.kinds === undefined ? [[kinds.ALL, all]] : byKind;
  return {
    counts: { requests: all.served + all.redirected + all.refused + all.failed, errors: all.failed },
    kinds: reported.filter(([, results]) => kinds.countOf(results) > 0),
  };
}
