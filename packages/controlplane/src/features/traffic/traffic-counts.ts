/**
 * Computes the traffic of each listener, route and backend between two samples. As in the series, an error is an HTTP
 * response with a status of 500 or more, or any error of a TCP, TLS or UDP listener.
 */
import {
  type NodeTraffic,
  type ProxyStats,
  ROUTE_COUNTS_LENGTH,
  type RouteCounts,
  routeId,
  routeSpec,
  type StoredListener,
} from '@flotilla/shared';
import { BUCKETS_COUNT, Load } from '../../metrics/load.ts';
import { isStreamListener } from './series-intake.ts';

export type ListenerLookup = (name: string) => Pick<StoredListener, 'protocol' | 'routes'> | undefined;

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

/** Loads by key. Their field `connections` holds the number of queued requests. */
class Loads extends Map<string, Load> {
  of(key: string): Load {
    let load = this.get(key);
    if (load === undefined) this.set(key, (load = new Load()));
    return load;
  }

  packed(): Record<string, readonly number[]> {
    const rows: [string, number[]][] = [];
    for (const [key, load] of this) {
      // The kernel's counters restart when its rules are replaced.
      load.requests = Math.max(0, load.requests);
      load.errors = Math.max(0, load.errors);
      if (!load.isIdle) rows.push([key, load.packed()]);
    }
    return Object.fromEntries(rows);
  }
}

class Counts {
  readonly listeners = new Loads();
  readonly routes = new Loads();
  readonly backends = new Loads();
  readonly filters = new Map<string, number>();

  addTotals({ requests, latencies, filters = [] }: ProxyStats, sign: number): void {
    for (const [listener, pool, backend, codeClass, count] of requests) {
      addRequests(this.listeners.of(listener), sign * count, codeClass === '5xx');
      if (pool !== '') addRequests(this.backends.of(`${pool}/${backend}`), sign * count, codeClass === '5xx');
    }
    for (const [pool, backend, buckets] of latencies)
      addBuckets(this.backends.of(`${pool}/${backend}`), buckets, 0, sign);
    for (const [listener, filter, event, count] of filters) {
      const key = `${listener}/${filter}/${event}`;
      this.filters.set(key, (this.filters.get(key) ?? 0) + sign * count);
    }
  }

  addRoutes({ keys, counts }: RouteCounts): void {
    for (const [position, key] of keys.entries()) {
      const at = position * ROUTE_COUNTS_LENGTH;
      const load = this.routes.of(key);
      load.requests += counts[at] ?? 0;
      load.errors += counts[at + 1] ?? 0;
      addBuckets(load, counts, at + 2, 1);
    }
  }

  addQueued({ queued = [] }: ProxyStats): void {
    for (const [listener, route, pool, backend, count] of queued) {
      this.listeners.of(listener).connections += count;
      this.routes.of(`${listener}/${route}`).connections += count;
      this.backends.of(`${pool}/${backend}`).connections += count;
    }
  }
}

export function countTraffic(period: Period, listenerOf: ListenerLookup): Omit<NodeTraffic, 'windowMs'> {
  const { first, last } = period;
  const counts = new Counts();
  // Without a baseline, everything that the kernel has ever counted would appear as a spike.
  const hasKernel = first.kernel.length > 0;
  for (const [{ proxied, kernel }, sign] of [[last, 1] as const, [first, -1] as const]) {
    for (const stats of proxied) {
      counts.addTotals(stats, sign);
      for (const [listener, , count] of stats.errors)
        if (isStreamListener(listenerOf(listener))) counts.listeners.of(listener).errors += sign * count;
    }
    for (const stats of hasKernel ? kernel : []) {
      counts.addTotals(stats, sign);
      for (const [listener, , , , count] of stats.requests) {
        // The kernel engine uses only the first route.
        const route = listenerOf(listener)?.routes[0];
        if (route !== undefined) counts.routes.of(`${listener}/${routeId(routeSpec(route))}`).requests += sign * count;
      }
    }
  }
  for (const routes of period.routes) counts.addRoutes(routes);
  // The listeners' own histograms include the lifetimes of WebSockets, which say nothing about latency.
  for (const [key, { buckets }] of counts.routes)
    addBuckets(counts.listeners.of(key.slice(0, key.indexOf('/'))), buckets, 0, 1);
  for (const stats of last.proxied) counts.addQueued(stats);
  return {
    listeners: counts.listeners.packed(),
    routes: counts.routes.packed(),
    backends: counts.backends.packed(),
    filters: Object.fromEntries([...counts.filters].filter(([, count]) => count > 0)),
  };
}

function addRequests(load: Load, count: number, areErrors: boolean): void {
  load.requests += count;
  if (areErrors) load.errors += count;
}

function addBuckets({ buckets }: Load, from: ArrayLike<number>, at: number, sign: number): void {
  for (let bucket = 0; bucket < BUCKETS_COUNT; bucket++)
    buckets[bucket] = (buckets[bucket] ?? 0) + sign * (from[at + bucket] ?? 0);
}
