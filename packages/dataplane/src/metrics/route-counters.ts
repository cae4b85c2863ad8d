/**
 * The traffic of one route since the previous report.
 *
 * The counters belong to the compiled route and are released with it. Because each report resets them, a route that is
 * compiled again can start from zero, and the control thread sums old and new counts under the same ID.
 */
import {
  type OutcomeName,
  OUTCOMES,
  ROUTE_COUNT,
  ROUTE_COUNTS_LENGTH,
  type RouteCounts,
  routeId,
  type RouteSpec,
  routeSplit,
} from '@flotilla/shared';
import { bucketOf, FINAL_STATUS_MIN } from './duration-buckets.ts';
import { Lane } from './response-sampler.ts';

const { requests: REQUESTS, errors: ERRORS, firstBucket: FIRST_BUCKET } = ROUTE_COUNT;
const REDIRECT_STATUS_MIN = 300;
const NOT_MODIFIED = 304;
const CLIENT_ERROR_STATUS_MIN = 400;
const ERROR_STATUS_MIN = 500;
const SUM_UNITS_PER_MS = 10;
const COUNT_MAX = 2 ** 32 - 1;

export interface CountedRoute {
  readonly spec: RouteSpec;
  /** Null until the route has traffic. */
  counters: RouteCounters | null;
}

export function countersOf(route: CountedRoute): RouteCounters {
  return (route.counters ??= new RouteCounters(route.spec));
}

export class RouteCounters {
  /** True while the counters are in their listener's list for the next report. */
  isListed = false;
  /** When a request or stream last failed, by `performance.now()`. Infinity if none has. */
  failedMs = Infinity;
  readonly reads = new Lane();
  readonly others = new Lane();
  readonly hasPool: boolean;
  readonly #counts = new Array<number>(ROUTE_COUNTS_LENGTH).fill(0);
  readonly #spec: RouteSpec;
  /** The last pool of the route's split, or null. */
  readonly #shiftedPool: string | null;
  #id = '';
  #sumMs = 0;

  constructor(spec: RouteSpec) {
    this.#spec = spec;
    this.hasPool = routeSplit(spec).length > 0;
    this.#shiftedPool = routeSplit(spec).slice(1).at(-1)?.pool ?? null;
  }

  /** Computed for the first report, so that no request waits for it. */
  get id(): string {
    return (this.#id ||= routeId(this.#spec));
  }

  get name(): string {
    return this.#spec.name ?? '';
  }

  /** Records a finished request or stream. `status` is 0 for TCP, TLS and UDP. */
  request(status: number, durationMs: number): void {
    this.#count(REQUESTS);
    if (status >= CLIENT_ERROR_STATUS_MIN) this.#count(status >= ERROR_STATUS_MIN ? ERRORS : ROUTE_COUNT.clientErrors);
    else if (status >= REDIRECT_STATUS_MIN && status !== NOT_MODIFIED) this.#count(ROUTE_COUNT.redirects);
    if (status >= FINAL_STATUS_MIN) {
      this.#count(FIRST_BUCKET + bucketOf(durationMs));
      this.#sumMs += durationMs;
    }
  }

  /** See `ROUTE_COUNT.tested`. */
  tested(pool: string): void {
    this.#count(ROUTE_COUNT.tested);
    if (pool === this.#shiftedPool) this.#count(ROUTE_COUNT.shifted);
  }

  /** Records a stream that has reached a backend. */
  stream(pool: string): void {
    this.request(0, 0);
    this.tested(pool);
  }

  /** Records one of the events that `ROUTE_COUNT` describes. */
  note(event: 'filtered' | 'incomplete' | 'broken' | 'stalled' | 'failed' | 'rejected' | 'late' | 'failures'): void {
    this.#count(ROUTE_COUNT[event]);
  }

  /** Attributes failures, which the caller has counted, to a pool. */
  blame(pool: string, count = 1): void {
    if (pool === this.#shiftedPool) this.#count(ROUTE_COUNT.shiftedErrors, count);
  }

  /** Records connections or datagrams that a backend has failed, although the proxy has forwarded them. */
  backendFailed(pool: string, count = 1): void {
    this.#count(ROUTE_COUNT.failed, count);
    this.#count(ROUTE_COUNT.failures, count);
    this.blame(pool, count);
  }

  /** Records a connection or flow that the proxy has ended or refused. */
  streamError(outcome: OutcomeName, pool = ''): void {
    this.#count(ERRORS);
    if (!OUTCOMES[outcome].isFailure) return this.#count(ROUTE_COUNT.clientErrors);
    this.#count(ROUTE_COUNT.failures);
    if (outcome !== 'no-socket') this.blame(pool);
  }

  moveTo(target: Uint32Array, offset: number): void {
    target.set(this.#counts, offset);
    // Many long responses that end together can exceed 32 bits. The next report gets what does not fit.
    const sum = Math.min(Math.floor(this.#sumMs * SUM_UNITS_PER_MS), COUNT_MAX);
    target[offset + ROUTE_COUNT.durationSum] = sum;
    this.#counts.fill(0);
    this.#sumMs = Math.max(0, this.#sumMs - sum / SUM_UNITS_PER_MS);
    this.isListed = false;
  }

  #count(index: number, count = 1): void {
    this.#counts[index] = (this.#counts[index] as number) + count;
  }
}

/** Returns the counts of some routes of a listener, and resets them. */
export function takeCounts(
  listener: string,
  routes: readonly RouteCounters[],
): Pick<RouteCounts, 'keys' | 'counts' | 'names'> {
  const counts = new Uint32Array(routes.length * ROUTE_COUNTS_LENGTH);
  for (const [position, route] of routes.entries()) route.moveTo(counts, position * ROUTE_COUNTS_LENGTH);
  return {
    keys: routes.map(({ id }) => `${listener}/${id}`),
    counts,
    names: routes.map(({ name }) => name),
  };
}
