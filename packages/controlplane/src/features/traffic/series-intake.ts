/**
 * Converts the cumulative counters of the proxy threads to per-step deltas. The first reading after the control thread
 * starts is only a baseline, because the counters may include older traffic.
 */
import type { ProxyStats } from '@flotilla/shared';
import { BUCKETS_COUNT, Load, packedTraffic } from '../../metrics/load.ts';
import { SERIES_BACKENDS_MAX } from './limits.ts';

/** The current state of the node, which complements the counters. */
export interface NodeGauges {
  /** The number of open client connections. */
  readonly connections: number;
  /** Open connections by `pool/backend`. Backends without any are omitted. */
  readonly backends: readonly (readonly [key: string, connections: number])[];
  readonly isDown: (key: string) => boolean;
}

/** The traffic of this node in one step. */
export interface Frame {
  readonly total: readonly number[];
  /** The key of each row: `pool/backend`, or `pool/` for requests that reached no backend. */
  readonly keys: readonly string[];
  readonly rows: Uint32Array;
}

/** The key of the row that sums all backends beyond the limit. */
export const REST_KEY = '*/*';
const REQUESTS = 0;
const ERRORS = 1;
const FIRST_BUCKET = 2;

class Counter {
  readonly key: string;
  #before = new Float64Array(FIRST_BUCKET + BUCKETS_COUNT);
  #now = new Float64Array(FIRST_BUCKET + BUCKETS_COUNT);

  constructor(key: string) {
    this.key = key;
  }

  /** Whether no counts have been added since the previous sample for the charts. */
  get isEmpty(): boolean {
    return this.#now.every((count) => count === 0);
  }

  add(index: number, count: number): void {
    this.#now[index] = (this.#now[index] ?? 0) + count;
  }

  /** Returns the increase since the last call, per step. */
  takeDelta(steps: number): Load {
    const load = new Load();
    const growth = (index: number): number =>
      Math.max(0, Math.round(((this.#now[index] ?? 0) - (this.#before[index] ?? 0)) / steps));
    load.requests = growth(REQUESTS);
    load.errors = growth(ERRORS);
    for (let bucket = 0; bucket < BUCKETS_COUNT; bucket++) load.buckets[bucket] = growth(FIRST_BUCKET + bucket);
    [this.#before, this.#now] = [this.#now, this.#before.fill(0)];
    return load;
  }
}

export class SeriesIntake {
  /** One counter per key that the proxy threads report. All frames share these key strings. */
  readonly #counters = new Map<string, Counter>();
  #started = false;

  /** Returns the next frame, or null on the first call. `steps` is the number of steps since the last call. */
  take(stats: readonly ProxyStats[], now: NodeGauges, steps: number): Frame | null {
    for (const threadStats of stats) this.#count(threadStats);
    const total = new Load();
    const rows = new Map<string, Load>();
    for (const counter of this.#counters.values()) {
      if (counter.isEmpty) this.#counters.delete(counter.key);
      const load = counter.takeDelta(steps);
      if (!load.isIdle) rows.set(counter.key, load);
      total.add(load.packed());
    }
    for (const [key, connections] of now.backends) {
      const load = rows.get(key) ?? new Load();
      load.connections = connections;
      rows.set(this.#counter(key).key, load);
    }
    for (const [key, load] of rows) load.isDown = now.isDown(key);
    total.connections = now.connections;
    const isFirst = !this.#started;
    this.#started = true;
    return isFirst ? null : { total: total.packed(), ...packRows(rows) };
  }

  #counter(key: string): Counter {
    return this.#counters.getOrInsertComputed(key, () => new Counter(key));
  }

  #count({ requests, latencies, failures = [] }: ProxyStats): void {
    for (const [, pool, backend, , count] of requests) this.#counter(`${pool}/${backend}`).add(REQUESTS, count);
    for (const [, pool, backend, , isRetried, count] of failures)
      if (!isRetried) this.#counter(`${pool}/${backend}`).add(ERRORS, count);
    for (const [pool, backend, buckets] of latencies) {
      const counter = this.#counter(`${pool}/${backend}`);
      for (const [bucket, count] of buckets.entries()) counter.add(FIRST_BUCKET + bucket, count);
    }
  }
}

/** Packs the rows of a frame. If there are too many, the least busy ones are summed into one row. */
function packRows(loads: ReadonlyMap<string, Load>): Pick<Frame, 'keys' | 'rows'> {
  let rows = [...loads].map(([key, load]) => [key, load.packed()] as const);
  if (rows.length > SERIES_BACKENDS_MAX) {
    rows.sort(([, a], [, b]) => packedTraffic(b) - packedTraffic(a));
    const rest = new Load();
    for (const [, packed] of rows.slice(SERIES_BACKENDS_MAX)) rest.add(packed);
    rest.isDown = false;
    rows = [...rows.slice(0, SERIES_BACKENDS_MAX), [REST_KEY, rest.packed()]];
  }
  return { keys: rows.map(([key]) => key), rows: Uint32Array.from(rows.flatMap(([, packed]) => packed)) };
}
