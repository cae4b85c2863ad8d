/**
 * Converts the cumulative counters of the proxy threads to per-step deltas. The first reading after the control thread
 * starts is only a baseline, because the counters may include older traffic.
 */
import type { ProxyStats } from '@flotilla/shared';
import { Load, packedTraffic } from '../../metrics/load.ts';
import { SERIES_BACKENDS_MAX } from './limits.ts';
import { addBuckets, Loads } from './traffic-counts.ts';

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

export class SeriesIntake {
  /** The cumulative counters at the previous call. */
  #totals: Loads | null = null;
  /** The keys of the previous frame. The next frame reuses these strings, which saves most of its memory. */
  #keys = new Map<string, string>();

  /** Returns the next frame, or null on the first call. `steps` is the number of steps since the last call. */
  take(stats: readonly ProxyStats[], now: NodeGauges, steps: number): Frame | null {
    const previous = this.#totals;
    this.#totals = totalsOf(stats);
    if (previous === null) return null;
    const total = new Load();
    const loads = new Loads();
    for (const [key, counts] of this.#totals) {
      const load = increase(previous.of(key), counts, steps);
      if (!load.isIdle) loads.set(key, load);
      total.add(load.packed());
    }
    for (const [key, connections] of now.backends) loads.of(key).connections = connections;
    for (const [key, load] of loads) load.isDown = now.isDown(key);
    total.connections = now.connections;
    const { keys, rows } = packRows(loads);
    this.#keys = new Map(keys.map((key) => [key, this.#keys.get(key) ?? key]));
    return { total: total.packed(), keys: [...this.#keys.values()], rows };
  }
}

function totalsOf(stats: readonly ProxyStats[]): Loads {
  const totals = new Loads();
  for (const { requests, latencies, failures = [] } of stats) {
    for (const [, pool, backend, , count] of requests) totals.of(`${pool}/${backend}`).requests += count;
    for (const [, pool, backend, , isRetried, count] of failures)
      if (!isRetried) totals.of(`${pool}/${backend}`).errors += count;
    for (const [pool, backend, buckets] of latencies) addBuckets(totals.of(`${pool}/${backend}`), buckets, 0, 1);
  }
  return totals;
}

function increase(before: Load, after: Load, steps: number): Load {
  const perStep = (from: number, to: number): number => Math.max(0, Math.round((to - from) / steps));
  const load = new Load();
  load.requests = perStep(before.requests, after.requests);
  load.errors = perStep(before.errors, after.errors);
  for (const [bucket, count] of after.buckets.entries())
    load.buckets[bucket] = perStep(before.buckets[bucket] ?? 0, count);
  return load;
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
