/**
 * The routing table as the request path sees it: compiled by `build-table.ts`, one for each update.
 *
 * A request finds its route and its pool once and keeps them to its end, so that a change never affects half of it. What must
 * survive a change (work in flight, pooled upstream connections, suspicion) hangs on {@link BackendRuntime} instead.
 */
import type { BackendSpec, ListenerSpec, PoolSpec, RouteSpec, RoutingSnapshot } from '@flotilla/shared';
import type { AlgorithmKind } from './algorithms.ts';
import type { Certificates } from './certificate-store.ts';
import type { Asked } from './route-match.ts';

export interface RoutingTable {
  readonly index: number;
  readonly revision: number;
  readonly settings: RoutingSnapshot['settings'];
  readonly virtualAddresses: readonly string[];
  readonly certificates: Certificates;
  readonly listeners: ReadonlyMap<string, ListenerTable>;
  readonly pools: Pools;
  /** Replicated time, carried on since the last message: what sessions expire by. */
  logNowMs(): number;
}

export interface Pools {
  get(name: string): Pool | undefined;
}

export interface ListenerTable {
  readonly spec: ListenerSpec;
  /** Use these, not those of `spec`, which a large update leaves empty. The same holds for the backends of a pool. */
  routes(): IteratorObject<RouteTable>;
  /** Some route depends on the path: those that {@link isOddPath} finds odd are for {@link locate}. */
  readonly readsPaths: boolean;
  /** First match wins. `host` is lower case and without port; `path` without the query. */
  matchHttp(
    host: string,
    path: string,
    method: string,
    header: (lowerName: string) => string | undefined,
  ): RouteTable | null;
  /** As {@link matchHttp}, for every spelling of a path; null: servers would read it as different places. */
  locate(asked: Asked): Place | null;
  /** `sni` is lower case, '' where the client sent none. */
  matchSni(sni: string): RouteTable | null;
  /** Whether forwarding fields from this peer are believed. */
  trustsProxy(ip: string): boolean;
  /** Whether a PROXY header from this peer is believed. */
  trustsProxyProtocol(ip: string): boolean;
}

export interface Place {
  /** As it goes on: without dot segments where a route depends on it. */
  readonly path: string;
  readonly route: RouteTable | null;
}

export interface RouteTable {
  readonly spec: RouteSpec;
  /** Chosen by the weights of the split; null where every part has weight 0 or the action is no pool. */
  pool(random: () => number): Pool | null;
}

export interface Pool {
  readonly spec: PoolSpec;
  /** What its algorithm needs. */
  readonly kind: AlgorithmKind;
  readonly backends: readonly Backend[];
  backend(id: string): Backend | null;
  pick(request: PickContext): Backend | null;
  /** The deterministic choice for a session, whatever the pool's algorithm: nodes that are asked at once agree. */
  pickByKey(key: string, request: PickContext): Backend | null;
  /** Whether it has as many requests as `upstream.maxConnections` allows. */
  isFull(backend: Backend): boolean;
  /** The requests that wait for any of its backends. Survives table swaps. */
  readonly waiting: PoolWaiting;
  /** Whether a session that is already pinned to this backend may go on with it: also while it drains. */
  servesPinned(backend: Backend): boolean;
}

export interface PoolWaiting {
  /** Null until a request has had to wait. */
  queue: { serve(): void } | null;
}

export interface PickContext {
  clientIp: string;
  path: string;
  query: string;
  header(lowerName: string): string | undefined;
  /** Backends already tried for this request. */
  tried: Backend[];
  /** Set by a pick that found all backends full, if any of them would do. */
  waitsForPool?: boolean;
}

export interface Backend {
  readonly pool: string;
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly slot: number;
  /** Replaced by deltas. */
  spec: BackendSpec;
  readonly runtime: BackendRuntime;
}

/** Survives table swaps: keyed by pool, id and address. */
export interface BackendRuntime {
  readonly key: string;
  readonly waiting: PoolWaiting;
  /** Over all proxy threads of this node. */
  inFlight(): number;
  begin(): void;
  end(): void;
  /** Until then (context's `nowMs`) the choosers pass over it where another can serve. */
  suspectUntilMs: number;
  /** This node's own probes cannot reach it, whatever the verdict says. */
  locallyDown: boolean;
  /** Feeds peak-EWMA; called with the time to the response head. */
  observeLatency(latencyMs: number, nowMs: number): void;
  /** Peak-EWMA of the latency as of `nowMs`. */
  latencyMs(nowMs: number): number;
  /** The upstream connection pool of whoever proxies to it, null until there is one. */
  upstream: unknown;
  consecutiveErrors: number;
}
