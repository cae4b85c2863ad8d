/** Adds up the real attempts at the backends of one pool, apart for the previous and the new release. Time is a parameter. */
import type { ClusterCondition, PoolOutcomes } from '../api/index.ts';
import type { ReleaseCounter } from '../contract/index.ts';
import { type Avoidance, Avoidances, RISE_MS } from '../harm-rule.ts';
import { isOutcomeName, OUTCOMES } from '../outcomes.ts';

/** Over this time, the requests that stay open at old servers show what is normal, as with WebSockets and long polls. */
const USUAL_OPEN_MS = 2_000;
const SAMPLE_GAP_MAX_MS = 2_000;

export interface Tally extends Readonly<Record<ReleaseCounter, number>> {
  readonly requests: number;
  readonly errors: number;
  readonly '4xx': number;
  readonly redirects: number;
  /** Attempts that the client has ended. They are not part of `requests`, because they prove no release sound. */
  readonly abandoned: number;
  /** The part of `requests` that are streams which Flotilla has closed, mostly in a drain. */
  readonly closed: number;
}

export interface TallyBin extends Tally {
  readonly atMs: number;
}

export const NO_TALLY: Tally = {
  requests: 0,
  errors: 0,
  '4xx': 0,
  redirects: 0,
  abandoned: 0,
  closed: 0,
  writes: 0,
  refusedWrites: 0,
  servedFiles: 0,
  lostFiles: 0,
  servedImages: 0,
  lostImages: 0,
  lostPages: 0,
  excused4xx: 0,
  excusedRedirects: 0,
};

const TALLY_FIELDS = Object.keys(NO_TALLY) as (keyof Tally)[];

export function addTallies(a: Tally, b: Tally): Tally {
  const total = { ...NO_TALLY };
  for (const field of TALLY_FIELDS) total[field] = a[field] + b[field];
  return total;
}

/** `name` is an outcome or a `ReleaseCounter`. An attempt that the proxy has ended shows nothing about the backend. */
function tallyOf(name: string, count: number): Tally {
  if (Object.hasOwn(NO_TALLY, name)) return { ...NO_TALLY, [name]: count };
  // The hedged requests of a cold start would look like an outage. Slowness that lasts shows as an avoidance.
  if (name === 'upstream-stalled' || !isOutcomeName(name)) return NO_TALLY;
  if (name === 'client-abort') return { ...NO_TALLY, abandoned: count };
  const { fault, phase } = OUTCOMES[name];
  if (fault === 'backend') return { ...NO_TALLY, requests: count, errors: count };
  if (phase !== 'done' && phase !== 'stream') return NO_TALLY;
  return {
    ...NO_TALLY,
    requests: count,
    '4xx': fault === 'client' ? count : 0,
    redirects: name === 'redirect' ? count : 0,
    closed: name === 'stream-closed' ? count : 0,
  };
}

/** The requests that have stayed open through a period. */
export interface Backlog {
  /** The lowest number of open requests. They need not be the same ones throughout. */
  readonly standing: number;
  /** The same number if no request at all has ended meanwhile, and otherwise 0. */
  readonly stuck: number;
}

interface Sample {
  readonly atMs: number;
  readonly open: ReadonlyMap<string, number>;
  readonly ended: ReadonlyMap<string, Tally>;
}

export interface Renewed {
  readonly sinceMs: number;
  readonly bins: TallyBin[];
}

interface Old {
  readonly total: Tally;
  readonly backlog: Backlog;
  /** The last `RISE_MS` for which the backend had the previous release. */
  readonly bins: readonly TallyBin[];
}

type CountsByBackend = ReadonlyMap<string, Readonly<Record<string, number>>>;

export class PoolTraffic {
  /** The backends that have returned with the new release, in that order. */
  readonly renewed = new Map<string, Renewed>();
  /** The backends that do not count as old, because they are being deployed or may have a broken release. */
  readonly #excluded = new Set<string>();
  readonly #byNode = new Map<string, CountsByBackend>();
  readonly #old = new Map<string, Old>();
  /** What the nodes had counted before the first sample. */
  readonly #earlier = new Map<string, Tally>();
  readonly #avoidances = new Avoidances();
  /** The reasons for which nodes have avoided each backend while it had the previous release. */
  readonly #oldReasons = new Map<string, Set<string | null>>();
  #samples: Sample[] = [];
  #hasTraffic = false;

  /** Whether any request has been seen since the first sample. */
  get hasTraffic(): boolean {
    return this.#hasTraffic;
  }

  /** Stops counting for a backend. What it has done so far remains part of the baseline. */
  exclude(id: string): void {
    this.#excluded.add(id);
  }

  /** Starts counting for the new release. A replacement has had that release since it appeared. */
  renew(id: string, nowMs: number): void {
    if (!this.#excluded.has(id)) {
      this.#old.delete(id);
      this.#earlier.delete(id);
      this.#oldReasons.delete(id);
    }
    this.#excluded.add(id);
    this.renewed.set(id, { sinceMs: nowMs, bins: [] });
  }

  add({ nodes }: PoolOutcomes, open: ReadonlyMap<string, number>, atMs: number): void {
    const ended = new Map<string, Tally>();
    for (const { id: node, error, backends } of nodes) {
      if (error !== null) continue;
      const previous = this.#byNode.get(node);
      const current = new Map(backends.map((each) => [each.backend, { ...each.counts, ...each.releaseCounts }]));
      this.#byNode.set(node, current);
      for (const [backend, counts] of current) {
        if (previous === undefined && this.#excluded.has(backend)) continue;
        const into = previous === undefined ? this.#earlier : ended;
        into.set(backend, addTallies(into.get(backend) ?? NO_TALLY, growthOf(previous?.get(backend) ?? {}, counts)));
      }
    }
    const firstKept = this.#samples.findLastIndex((sample) => sample.atMs <= atMs - RISE_MS);
    this.#samples = [...this.#samples.slice(Math.max(0, firstKept)), { atMs, open, ended }];
    for (const id of new Set([...ended.keys(), ...open.keys()])) {
      const tally = ended.get(id) ?? NO_TALLY;
      const hasEnded = tally.requests + tally.abandoned > 0;
      this.#hasTraffic ||= hasEnded || (open.get(id) ?? 0) > 0;
      if (hasEnded) this.renewed.get(id)?.bins.push({ ...tally, atMs });
      if (this.#excluded.has(id)) continue;
      const old = this.#old.get(id);
      const backlog = larger(old?.backlog ?? NO_BACKLOG, this.backlog(id, USUAL_OPEN_MS));
      const bins = [...(old?.bins.filter((bin) => bin.atMs > atMs - RISE_MS) ?? []), { ...tally, atMs }];
      this.#old.set(id, { total: addTallies(old?.total ?? NO_TALLY, tally), backlog, bins });
    }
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

  /** The recent bins of each backend that still has the previous release. */
  get remainingOld(): (readonly TallyBin[])[] {
    return [...this.#old].flatMap(([id, { bins }]) => (this.#excluded.has(id) ? [] : [bins]));
  }

  /** All attempts that the nodes have counted for a backend. */
  attempts(id: string): number {
    const counts = this.#byNode.values().flatMap((backends) => Object.entries(backends.get(id) ?? {}));
    return counts.reduce((total, [name, count]) => total + (Object.hasOwn(NO_TALLY, name) ? 0 : count), 0);
  }

  /** What the previous release has done since the first sample. */
  get oldTotal(): Tally {
    return this.#old.values().reduce((total, old) => addTallies(total, old.total), NO_TALLY);
  }

  get earlierTotal(): Tally {
    return this.#earlier.values().reduce(addTallies, NO_TALLY);
  }

  /** What the previous release has done lately, in order. These bins remain when its last server has gone. */
  get oldBins(): TallyBin[] {
    return [...this.#old.values()].flatMap(({ bins }) => bins).sort((a, b) => a.atMs - b.atMs);
  }

  /** The largest backlog that a backend has had with the previous release. */
  get oldBacklog(): Backlog {
    return this.#old.values().reduce((largest, { backlog }) => larger(largest, backlog), NO_BACKLOG);
  }

  /** Returns the backlog of the last `forMs`, or none if the samples do not cover that time. */
  backlog(id: string, forMs: number): Backlog {
    const fromMs = (this.#samples.at(-1)?.atMs ?? 0) - forMs;
    const first = this.#samples.findLastIndex(({ atMs }) => atMs <= fromMs);
    const samples = this.#samples.slice(first);
    if (first < 0 || samples.length <= forMs / SAMPLE_GAP_MAX_MS) return NO_BACKLOG;
    const standing = Math.min(...samples.map(({ open }) => open.get(id) ?? 0));
    const hasProgress = samples.slice(1).some(({ ended }) => (ended.get(id)?.requests ?? 0) > 0);
    return { standing, stuck: hasProgress ? 0 : standing };
  }
}

const NO_BACKLOG: Backlog = { standing: 0, stuck: 0 };

const larger = (a: Backlog, b: Backlog): Backlog => ({
  standing: Math.max(a.standing, b.standing),
  stuck: Math.max(a.stuck, b.stuck),
});

/** A count that has fallen means that the node has restarted, so that all its counts are new. */
function growthOf(before: Readonly<Record<string, number>>, now: Readonly<Record<string, number>>): Tally {
  const hasRestarted = Object.entries(before).some(([name, count]) => (now[name] ?? 0) < count);
  return Object.entries(now)
    .map(([name, count]) => tallyOf(name, count - (hasRestarted ? 0 : (before[name] ?? 0))))
    .reduce(addTallies, NO_TALLY);
}
