/** The traffic counters that proxy threads report to the control thread. */
import type { Evidence } from '../evidence.ts';
import type { OutcomeName } from '../outcomes.ts';
import type { CountedResponse } from '../responses/index.ts';

/** Counters since the thread started. The control thread sums them across threads for Prometheus. */
export interface ProxyStats {
  readonly connections: readonly (readonly [listener: string, open: number])[];
  readonly requests: readonly (readonly [
    listener: string,
    pool: string,
    backend: string,
    codeClass: string,
    count: number,
  ])[];
  /**
   * One row per listener and pool. `buckets` has a non-cumulative count for each {@link DURATION_BUCKETS_SECONDS} bound
   * and +Inf.
   */
  readonly durations: readonly (readonly [
    listener: string,
    pool: string,
    buckets: readonly number[],
    sumSeconds: number,
  ])[];
  /**
   * Response time histograms, with the same buckets, for each backend that has responded. Exchanges whose duration
   * depends on the client, such as WebSockets and TCP connections, are excluded.
   */
  readonly latencies: readonly (readonly [
    pool: string,
    backend: string,
    buckets: readonly number[],
    sumSeconds: number,
  ])[];
  readonly retries: readonly (readonly [pool: string, reason: string, count: number])[];
  readonly errors: readonly (readonly [listener: string, reason: string, count: number])[];
  /** Ended attempts. A backend can have several rows for one outcome. */
  readonly attempts?: readonly (readonly [pool: string, backend: string, outcome: OutcomeName, count: number])[];
  /** The failures that clients saw, and the failed attempts that were retried. */
  readonly failures?: readonly (readonly [
    listener: string,
    pool: string,
    backend: string,
    outcome: OutcomeName,
    isRetried: boolean,
    count: number,
  ])[];
  /** The sums of the requests and of the clients' failures whose rows have left because their backend or pool is gone. */
  readonly pruned?: readonly (readonly [listener: string, requests: number, failures: number])[];
  /** Dropped UDP datagrams. */
  readonly drops?: readonly (readonly [listener: string, reason: string, count: number])[];
  /** Request headers that were dropped for their names. */
  readonly underscoreHeaders?: readonly (readonly [listener: string, count: number])[];
  readonly bytes: readonly (readonly [listener: string, direction: 'in' | 'out', count: number])[];
  readonly filters?: readonly (readonly [listener: string, filter: string, event: string, count: number])[];
  /** The requests that are waiting now. `route` is a route ID, and `backend` is '' if any backend of the pool will do. */
  readonly queued?: readonly (readonly [
    listener: string,
    route: string,
    pool: string,
    backend: string,
    count: number,
  ])[];
  /** Other values, such as sessions and idle connections. `name` is the metric name without its prefix. */
  readonly gauges: readonly (readonly [name: string, labels: Readonly<Record<string, string>>, value: number])[];
}

export function joinStats(parts: readonly ProxyStats[]): ProxyStats {
  return {
    connections: parts.flatMap((part) => part.connections),
    requests: parts.flatMap((part) => part.requests),
    durations: parts.flatMap((part) => part.durations),
    latencies: parts.flatMap((part) => part.latencies),
    retries: parts.flatMap((part) => part.retries),
    errors: parts.flatMap((part) => part.errors),
    attempts: parts.flatMap((part) => part.attempts ?? []),
    failures: parts.flatMap((part) => part.failures ?? []),
    pruned: parts.flatMap((part) => part.pruned ?? []),
    drops: parts.flatMap((part) => part.drops ?? []),
    underscoreHeaders: parts.flatMap((part) => part.underscoreHeaders ?? []),
    bytes: parts.flatMap((part) => part.bytes),
    filters: parts.flatMap((part) => part.filters ?? []),
    queued: parts.flatMap((part) => part.queued ?? []),
    gauges: parts.flatMap((part) => part.gauges),
  };
}

export const DURATION_BUCKETS_SECONDS = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60,
] as const;

/** One of {@link DURATION_BUCKETS_SECONDS}. */
export const STALLED_AFTER_MS = 10_000;

/** The positions in the counts of a route. */
export const ROUTE_COUNT = {
  requests: 0,
  /** Responses with a status of 500 or more, and streams that the proxy ended for any reason. */
  errors: 1,
  /** Responses of filters. */
  filtered: 2,
  /** 4xx responses, and those errors of streams that are routine, such as an idle timeout. */
  clientErrors: 3,
  /** For guards: HTTP requests without a complete response or a 5xx status, and TCP connections that reached no backend. */
  incomplete: 4,
  /**
   * For `flotilla_route_errors_total`: responses below 500 that a backend's error, a timeout or their size broke off,
   * and TCP connections that `closeWhenDown` closed for planned work.
   */
  broken: 5,
  /** Those of `tested` that went to the last pool of a split, which is the target of a shift. */
  shifted: 6,
  /** Open requests that have now waited {@link STALLED_AFTER_MS} for a response. Counted only for `collect-routes`. */
  stalled: 7,
  /** The total duration of the requests in the histogram, in tenths of a millisecond. */
  durationSum: 8,
  /** 3xx responses other than 304. */
  redirects: 9,
  /** Failed requests and streams for the target of a shift. Stalls are left out, because they may be long polls. */
  shiftedErrors: 10,
  /** Failures that only guards count: those that the cache has hidden, server errors of gRPC, reset TCP connections, and lost UDP datagrams. */
  failed: 11,
  /** gRPC calls with a status that blames the client. */
  rejected: 12,
  /** Requests whose wait for a response has ended, in any way, after {@link STALLED_AFTER_MS} or more. */
  late: 13,
  /** All requests and streams whose outcome is a failure. The counts above divide them for guards. */
  failures: 14,
  /**
   * Requests and streams that have failed or reached a backend, and the fetches of the cache. What the cache or a filter has
   * answered says nothing about a backend, so it counts only on a route without a pool.
   */
  tested: 15,
  /** A histogram like those in `ProxyStats.latencies`. */
  firstBucket: 16,
} as const;
export const ROUTE_COUNTS_LENGTH = ROUTE_COUNT.firstBucket + DURATION_BUCKETS_SECONDS.length + 1;

/** The connections of a listener, those of them that failed before a request, and the requests without a route. */
export type ListenerCounts = readonly [connections: number, failed: number, unrouted: number];

/** The traffic since the previous report. Routes without any are omitted, so that they cost nothing. */
export interface RouteCounts {
  /** `listener/route ID`. A key can occur more than once. */
  readonly keys: readonly string[];
  /** {@link ROUTE_COUNTS_LENGTH} numbers for each key. */
  readonly counts: Uint32Array;
  /** By `listener/route ID`. Only routes with failures or awaited successes have any. */
  readonly evidence?: readonly (readonly [key: string, evidence: Evidence])[];
  /** The responses of pools, or a sample of them for a busy route. */
  readonly responses?: readonly CountedResponse[];
  /** The name of the route of each key, or ''. */
  readonly names: readonly string[];
  readonly listeners: Readonly<Record<string, ListenerCounts>>;
  /** The revision that the thread served when it began to count. */
  readonly revision: number;
}
