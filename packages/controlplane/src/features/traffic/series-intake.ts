/**
 * From the counters of the proxy threads, which only grow, to what was carried since the last look. Counters that are seen for the
 * first time by a control thread that has just started say nothing of the present: they are only what the next look is compared with.
 */
import type { ProxyStats } from '@flotilla/shared';
import { seriesBackendsMax } from '../../limits.ts';
import { BUCKETS_COUNT, Load, packedTraffic } from '../../metrics/load.ts';

/** What is known beside the counters. */
export interface NodeNow {
  /** Of clients. */
  readonly connections: number;
  /** To backends that have any, by `pool/backend`. */
  readonly backends: readonly (readonly [key: string, connections: number])[];
  readonly isDown: (key: string) => boolean;
  /** Listeners without requests and responses: their failures have no status, only a reason. */
  readonly isStream: (listener: string) => boolean;
}

/** One step of this node. */
export interface Frame {
  readonly total: readonly number[];
  /** Of each row: `pool/backend`, or `pool/` for what no backend got. */
  readonly keys: readonly string[];
  readonly rows: Uint32Array;
}

/** Where backends come together that are too many. */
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

  add(place: number, count: number): void {
    this.#now[place] = (this.#now[place] ?? 0) + count;
  }

  /** What came since the last call, per step. */
  grown(steps: number): Load {
    const load = new Load();
    const growth = (place: number): number =>
      Math.max(0, Math.round(((this.#now[place] ?? 0) - (this.#before[place] ?? 0)) / steps));
    load.requests = growth(REQUESTS);
    load.errors = growth(ERRORS);
    for (let bucket = 0; bucket < BUCKETS_COUNT; bucket++) load.buckets[bucket] = growth(FIRST_BUCKET + bucket);
    [this.#before, this.#now] = [this.#now, this.#before.fill(0)];
    return load;
  }
}

export class SeriesIntake {
  /** As many as the proxy threads have, and their strings are those of all frames. */
  readonly #counters = new Map<string, Counter>();
  #started = false;

  /** `steps`: how many have passed since the last call. Null: there is nothing yet to compare with. */
  take(stats: readonly ProxyStats[], now: NodeNow, steps: number): Frame | null {
    for (const one of stats) this.#count(one, now.isStream);
    const total = new Load();
    const rows = new Map<string, Load>();
    for (const counter of this.#counters.values()) {
      const load = counter.grown(steps);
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
    let counter = this.#counters.get(key);
    if (counter === undefined) {
      counter = new Counter(key);
      this.#counters.set(key, counter);
    }
    return counter;
  }

  #count({ requests, latencies, errors }: ProxyStats, isStream: NodeNow['isStream']): void {
    for (const [, pool, backend, codeClass, count] of requests) {
      const counter = this.#counter(`${pool}/${backend}`);
      counter.add(REQUESTS, count);
      if (codeClass === '5xx') counter.add(ERRORS, count);
    }
    for (const [pool, backend, buckets] of latencies) {
      const counter = this.#counter(`${pool}/${backend}`);
      for (const [bucket, count] of buckets.entries()) counter.add(FIRST_BUCKET + bucket, count);
    }
    for (const [listener, , count] of errors) if (isStream(listener)) this.#counter('/').add(ERRORS, count);
  }
}

/** More than there is room for are added up. */
function packRows(loads: ReadonlyMap<string, Load>): Pick<Frame, 'keys' | 'rows'> {
  let rows = [...loads].map(([key, load]) => [key, load.packed()] as const);
  if (rows.length > seriesBackendsMax) {
    rows.sort(([, a], [, b]) => packedTraffic(b) - packedTraffic(a));
    const rest = new Load();
    for (const [, packed] of rows.slice(seriesBackendsMax)) rest.add(packed);
    rest.isDown = false;
    rows = [...rows.slice(0, seriesBackendsMax), [REST_KEY, rest.packed()]];
  }
  return { keys: rows.map(([key]) => key), rows: Uint32Array.from(rows.flatMap(([, packed]) => packed)) };
}
