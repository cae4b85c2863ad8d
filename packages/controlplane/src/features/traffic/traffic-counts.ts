/** Computes the traffic of each listener, route and backend between two samples. Errors are the failures that clients saw. */
import {
  type NodeTraffic,
  type ProxyStats,
  ROUTE_COUNT,
  ROUTE_COUNTS_LENGTH,
  type RouteCounts,
  routeId,
  type StoredListener,
} from '@flotilla/shared';
import { routeSpec } from '@flotilla/shared/schema';
import { BUCKETS_COUNT, Load } from '../../metrics/load.ts';
import { forEachInSteps, mapInSteps } from './in-steps.ts';

export type ListenerLookup = (name: string) => Pick<StoredListener, 'routes'> | undefined;

/** Cumulative counters. */
export interface Totals {
  readonly proxied: readonly ProxyStats[];
  /** Empty until the steering process has reported the counters of the kernel engine. */
  readonly kernel: readonly ProxyStats[];
}

interface Period {
  readonly first: Totals;
  readonly last: Totals;
  readonly routes: readonly RouteCounts[];
}

interface RouteRow {
  readonly key: string;
  readonly counts: Uint32Array;
  /** The offset of the route's numbers in `counts`. */
  readonly at: number;
}

function* routeRows(reports: readonly RouteCounts[]): Generator<RouteRow> {
  for (const { keys, counts } of reports)
    for (const [position, key] of keys.entries()) yield { key, counts, at: position * ROUTE_COUNTS_LENGTH };
}

/** Loads by key. */
export class Loads extends Map<string, Load> {
  of(key: string): Load {
    return this.getOrInsertComputed(key, () => new Load());
  }

  rows(): Promise<NodeTraffic['routes']> {
    return mapInSteps(this, ([key, load]) => {
      // The kernel's counters restart when its rules are replaced, and those of removed backends are pruned.
      load.requests = Math.max(0, load.requests);
      load.errors = Math.max(0, load.errors);
      return load.isIdle ? null : { key, counts: load.packed() };
    });
  }
}

/** The field `connections` of these loads holds the number of queued requests. */
class Counts {
  readonly listeners = new Loads();
  readonly routes = new Loads();
  readonly backends = new Loads();
  readonly filters = new Map<string, number>();
  readonly filtered = new Map<string, number>();

  async addTotals(stats: ProxyStats, sign: number): Promise<void> {
    const { requests, failures = [], latencies, filters = [], pruned = [] } = stats;
    for (const [listener, requestsCount, failuresCount] of pruned) {
      this.listeners.of(listener).requests += sign * requestsCount;
      this.listeners.of(listener).errors += sign * failuresCount;
    }
    await forEachInSteps(requests, ([listener, pool, backend, , count]) => {
      this.listeners.of(listener).requests += sign * count;
      if (pool !== '') this.backends.of(`${pool}/${backend}`).requests += sign * count;
    });
    await forEachInSteps(failures, ([listener, pool, backend, , isRetried, count]) => {
      if (isRetried) return;
      this.listeners.of(listener).errors += sign * count;
      if (pool !== '') this.backends.of(`${pool}/${backend}`).errors += sign * count;
    });
    await forEachInSteps(latencies, ([pool, backend, buckets]) =>
      addBuckets(this.backends.of(`${pool}/${backend}`), buckets, 0, sign),
    );
    for (const [listener, filter, event, count] of filters) {
      const key = `${listener}/${filter}/${event}`;
      this.filters.set(key, (this.filters.get(key) ?? 0) + sign * count);
    }
  }

  addRoute({ key, counts, at }: RouteRow): void {
    const load = this.routes.of(key);
    load.requests += counts[at + ROUTE_COUNT.requests] ?? 0;
    load.errors += counts[at + ROUTE_COUNT.failures] ?? 0;
    const filtered = counts[at + ROUTE_COUNT.filtered] ?? 0;
    if (filtered > 0) this.filtered.set(key, (this.filtered.get(key) ?? 0) + filtered);
    addBuckets(load, counts, at + ROUTE_COUNT.firstBucket, 1);
  }

  addQueued({ queued = [] }: ProxyStats): void {
    for (const [listener, route, pool, backend, count] of queued) {
      this.listeners.of(listener).connections += count;
      this.routes.of(`${listener}/${route}`).connections += count;
      this.backends.of(`${pool}/${backend}`).connections += count;
    }
  }
}

export async function countTraffic(period: Period, listenerOf: ListenerLookup): Promise<Omit<NodeTraffic, 'windowMs'>> {
  const { first, last } = period;
  const counts = new Counts();
  // Without a baseline, everything that the kernel has ever counted would appear as a spike.
  const hasKernel = first.kernel.length > 0;
  for (const [{ proxied, kernel }, sign] of [[last, 1] as const, [first, -1] as const]) {
    for (const stats of proxied) await counts.addTotals(stats, sign);
    for (const stats of hasKernel ? kernel : []) {
      await counts.addTotals(stats, sign);
      for (const [listener, , , , count] of stats.requests) {
        // The kernel engine uses only the first route.
        const route = listenerOf(listener)?.routes[0];
        if (route !== undefined) counts.routes.of(`${listener}/${routeId(routeSpec(route))}`).requests += sign * count;
      }
    }
  }
  await forEachInSteps(routeRows(period.routes), (row) => counts.addRoute(row));
  // The listeners' own histograms include the lifetimes of WebSockets, which are not latencies.
  await forEachInSteps(counts.routes, ([key, { buckets }]) =>
    addBuckets(counts.listeners.of(parentOf(key)), buckets, 0, 1),
  );
  for (const stats of last.proxied) counts.addQueued(stats);
  return {
    listeners: await counts.listeners.rows(),
    routes: await counts.routes.rows(),
    backends: await counts.backends.rows(),
    filters: Object.fromEntries([...counts.filters].filter(([, count]) => count > 0)),
    filtered: Object.fromEntries(counts.filtered),
  };
}

/** Returns the part of a key before its first slash. */
export const parentOf = (key: string): string => key.slice(0, key.indexOf('/'));

export function addBuckets({ buckets }: Load, from: ArrayLike<number>, at: number, sign: number): void {
  for (let bucket = 0; bucket < BUCKETS_COUNT; bucket++)
    buckets[bucket] = (buckets[bucket] ?? 0) + sign * (from[at + bucket] ?? 0);
}
