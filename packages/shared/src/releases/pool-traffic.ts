/** Sorts what the nodes report about one pool by release, and passes it to the rule. Time is a parameter. */
import type { ClusterCondition, PoolOutcomes } from '../api/index.ts';
import { type Avoidance, Avoidances, type Bin, type Counts, NO_COUNTS, RISE_MS, sum } from '../harm-rule.ts';
import { isOutcomeName } from '../outcomes.ts';
import { addResponses, classOfOutcome, noResponses, type ResponseRow } from '../responses/index.ts';
import { isAddedPath } from './added-paths.ts';
import { UNGROUPED } from './baseline.ts';
import { Comparison, isScriptRow, withoutResults } from './comparison.ts';

type Outcomes = Readonly<Record<string, number>>;
type NodeOutcomes = PoolOutcomes['nodes'][number];

interface Setup {
  /** The backends with the previous release. What they did longer ago than their value in ms was another release. */
  readonly old: ReadonlyMap<string, number>;
  /** Values of `--accept`. */
  readonly accepted?: readonly string[] | undefined;
  /** What the release before the previous one served, from `encodeServedPaths`. */
  readonly servedPaths?: string | undefined;
}

export class PoolTraffic {
  readonly comparison: Comparison;
  /** The backends that have returned with the new release, in that order. */
  readonly renewed = new Map<string, { readonly sinceMs: number; total: Counts }>();
  readonly accepted: readonly string[];
  /** Whether any request has ended since the first sample, or the caller has seen an open one. */
  hasTraffic = false;
  /** The value of `after` for the next sample. */
  cursor = 'start';
  /** What the previous release has done, including the time before the first sample. */
  oldTotal = NO_COUNTS;
  /** What the previous release has done lately, in order. These bins remain when its last server has gone. */
  oldBins: Bin[] = [];
  /** How many files one release has supplied for another. */
  borrowedCount = 0;
  /** False once no server can supply the scripts of the previous release, which open tabs still request. */
  hasOldFiles = true;
  /** When a server last left, so that its sessions had to move. */
  movedMs = -Infinity;
  readonly #old: Map<string, number>;
  readonly #servedPaths: string | undefined;
  /** By node and backend. */
  readonly #outcomes = new Map<string, ReadonlyMap<string, Outcomes>>();
  /** The nodes that have reported responses. Those of 0.9.0 never do, nor does any node for TCP. */
  readonly #nodesWithResponses = new Set<string>();
  readonly #avoidances = new Avoidances();
  /** The reasons for which nodes have avoided each backend while it had the previous release. */
  readonly #oldReasons = new Map<string, Set<string | null>>();

  constructor({ old, accepted = [], servedPaths }: Setup) {
    this.#servedPaths = servedPaths;
    this.#old = new Map(old);
    this.accepted = accepted;
    this.comparison = new Comparison(accepted);
  }

  /** Stops counting for a backend. What it has done so far remains part of the baseline. */
  exclude(id: string): void {
    this.#old.delete(id);
  }

  /** Starts counting for the new release. */
  renew(id: string, nowMs: number): void {
    this.exclude(id);
    this.renewed.set(id, { sinceMs: nowMs, total: NO_COUNTS });
  }

  add({ nodes, cursor }: PoolOutcomes, atMs: number): void {
    this.cursor = cursor ?? this.cursor;
    const [before, old]: [ResponseRow[], ResponseRow[]] = [[], []];
    const fresh = new Map(this.renewed.keys().map((id): [string, ResponseRow[]] => [id, []]));
    for (const node of nodes.filter(({ error }) => error === null)) {
      const isFirst = !this.#outcomes.has(node.id);
      for (const { backend, ageMs, rows } of this.#slicesOf(node)) {
        if (isFirst && ageMs <= (this.#old.get(backend) ?? -1)) before.push(...rows);
        if (isFirst) continue;
        this.hasTraffic ||= rows.length > 0;
        for (const [, , { borrowed = 0 }] of rows) this.borrowedCount += borrowed;
        (this.#old.has(backend) ? old : fresh.get(backend))?.push(...rows);
      }
    }
    this.oldTotal = sum(this.oldTotal, countsOf([...before, ...old]));
    if (this.hasOldServers)
      this.oldBins = [...this.oldBins.filter((bin) => bin.atMs > atMs - RISE_MS), { ...countsOf(old), atMs }];
    for (const [id, renewed] of this.renewed) {
      const rows = fresh.get(id) ?? [];
      renewed.total = sum(renewed.total, countsOf(rows));
      fresh.set(
        id,
        rows.map((row) => (this.#mayBeMissing(row) ? withoutResults(row, ['missing']) : row)),
      );
    }
    this.comparison.addBefore(before);
    this.comparison.addOld(old, atMs);
    this.comparison.addNew(fresh, atMs);
  }

  #mayBeMissing(row: ResponseRow): boolean {
    if (!row[2].missing) return false;
    if (isScriptRow(row)) return !this.hasOldFiles;
    return this.#servedPaths !== undefined && isAddedPath(row[1], this.comparison.before, this.#servedPaths);
  }

  /** Returns what a node has counted since its previous report. */
  #slicesOf({ id, backends, responses = [] }: NodeOutcomes) {
    const previous = this.#outcomes.get(id);
    this.#outcomes.set(id, new Map(backends.map(({ backend, counts }) => [backend, counts])));
    if (responses.length > 0) this.#nodesWithResponses.add(id);
    if (this.#nodesWithResponses.has(id)) return responses;
    return backends.map(({ backend, counts }) => ({
      backend,
      ageMs: 0,
      rows: rowsBetween(previous?.get(backend) ?? {}, counts),
    }));
  }

  /** Takes what the nodes report now about the backends that they avoid or limit. */
  addConditions(conditions: ReadonlyMap<string, ClusterCondition['nodes']>, atMs: number): void {
    for (const [id, nodes] of conditions)
      for (const { avoided } of this.#old.has(id) ? nodes : [])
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
    return this.#old.size > 0;
  }

  /** All attempts that the nodes have counted for a backend. */
  attempts(id: string): number {
    const counts = this.#outcomes.values().flatMap((backends) => Object.values(backends.get(id) ?? {}));
    return counts.reduce((total, count) => total + count, 0);
  }

  get newTotal(): Counts {
    return this.renewed.values().reduce((total, renewed) => sum(total, renewed.total), NO_COUNTS);
  }
}

function countsOf(rows: readonly ResponseRow[]): Counts {
  const { total, error } = rows.reduce((all, [, , counts]) => addResponses(all, counts), noResponses());
  return { requests: total, errors: error };
}

/** Converts the growth of outcomes. A count that has fallen means that the node has restarted, so all its counts are new. */
function rowsBetween(previous: Outcomes, now: Outcomes): ResponseRow[] {
  const hasRestarted = Object.entries(previous).some(([name, count]) => (now[name] ?? 0) < count);
  return Object.entries(now).flatMap(([name, count]): ResponseRow[] => {
    const total = count - (hasRestarted ? 0 : (previous[name] ?? 0));
    const result = name === 'client-abort' ? 'hang' : isOutcomeName(name) ? classOfOutcome(name) : null;
    if (result === null || total === 0) return [];
    return [['', UNGROUPED, { total, squares: total, [result]: total, unanswered: result === 'hang' ? total : 0 }]];
  });
}
