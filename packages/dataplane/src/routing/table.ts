/**
 * The routing table interfaces used by the request path. `build-table.ts` compiles one table per update.
 *
 * A request keeps its route until it ends, and its pool for one attempt, so it never sees a partial change. State
 * that must survive a change (in-flight counts, pooled connections, suspicion) lives in {@link BackendRuntime}.
 */
import type {
  BackendSpec,
  CachePurge,
  Grade,
  ListenerSpec,
  MixedReleases,
  PoolSpec,
  Quotas,
  RoutingSnapshot,
  UpstreamSpec,
} from '@flotilla/shared';
import type { TrackRecord } from '../balancing/track-record.ts';
import type { CountedRoute } from '../metrics/route-counters.ts';
import type { AlgorithmKind } from './algorithms.ts';
import type { Certificates } from './certificate-store.ts';
import type { Challenges } from './challenges.ts';
import type { Conditions } from './conditions.ts';
import type { RouteQuery } from './readings.ts';
import type { Refusals } from './refusals.ts';

export interface RoutingTable {
  readonly index: number;
  readonly revision: number;
  readonly settings: RoutingSnapshot['settings'];
  readonly virtualAddresses: readonly string[];
  readonly certificates: Certificates;
  readonly secrets: Readonly<Record<string, string>>;
  /** The removed listeners that may still have connections, by name. */
  readonly removedListeners: ReadonlyMap<string, RemovedListener>;
  readonly challenges: Challenges;
  /** By pool. It is empty outside deployments. */
  readonly mixedReleases: ReadonlyMap<string, readonly MixedReleases[]>;
  /** Oldest first. */
  readonly cachePurges: readonly CachePurge[];
  readonly listeners: ReadonlyMap<string, ListenerTable>;
  readonly pools: Pools;
  /** Replicated log time, extrapolated since the last message. Used for session expiry. */
  logNowMs(): number;
}

export interface Pools {
  get(name: string): Pool | undefined;
}

export interface ListenerTable {
  readonly spec: ListenerSpec;
  /** Use this instead of `spec.routes`, which is empty after a large update. The same applies to a pool's backends. */
  routes(): IteratorObject<RouteTable>;
  /** Returns the first route that matches the request as it is. */
  matchHttp(request: RouteQuery): RouteTable | null;
  /** Like {@link matchHttp}, but normalizes the path, and keeps the invariant of `readings.ts`. */
  locate(request: RouteQuery): ResolvedRoute | Ambiguity;
  /** True for an https listener with passthrough routes, which are the only ones that {@link matchSni} returns there. */
  readonly passesThrough: boolean;
  /** Returns the first matching route. `sni` is lowercase, or '' if the client sent none. */
  matchSni(sni: string): RouteTable | null;
  /** Whether forwarding headers from this peer are trusted. */
  trustsProxy(ip: string): boolean;
  /** Whether a PROXY header from this peer is trusted. */
  trustsProxyProtocol(ip: string): boolean;
}

/** The error reason for a request that a backend could read in a way that the routes do not allow. */
export type Ambiguity = 'ambiguous-path' | 'ambiguous-request';

export interface ResolvedRoute {
  /** The path to forward. Dot segments are removed if routing depends on the path. */
  readonly path: string;
  readonly route: RouteTable | null;
}

export interface RouteTable extends CountedRoute {
  readonly match: Conditions;
  /** Chooses a pool by the split's weights. Returns null if all weights are 0 or the route does not target a pool. */
  pool(random: () => number): Pool | null;
  /** Returns the shares above 0, own pool first, if there are several and one has affinity. Otherwise use `pool`. */
  stickyShares(): readonly PoolShare[] | null;
  /** Returns the `identityHeaders` of all pools that get a share. */
  identityHeaders(): readonly string[];
}

export interface PoolShare {
  readonly pool: Pool;
  readonly weight: number;
  /** True for the route's `pool`, which gets what the entries of its `split` leave. */
  readonly isOwn: boolean;
}

export interface Pool {
  readonly spec: PoolSpec;
  /** The properties of the pool's balancing algorithm. */
  readonly kind: AlgorithmKind;
  readonly backends: readonly Backend[];
  backend(id: string): Backend | null;
  pick(request: PickContext): Backend | null;
  /** Picks a session's backend by hash, whatever the pool's algorithm, so that all nodes make the same choice. */
  pickByKey(key: string, request: PickContext): Backend | null;
  /** Like `pickByKey`, but only among the backends whose priority comes after that of `regular`. */
  pickBackup(key: string, request: PickContext, regular: Backend): Backend | null;
  /** Whether backends with a priority before that of this one take the new work. */
  isIdleBackup(backend: Backend): boolean;
  /** Returns the backends that take new work and have the priority of this one. */
  equalsOf(backend: Backend): readonly Backend[];
  /** The number of backends that share the new work, without backups that wait. */
  readonly servingCount: number;
  /** Whether any backend is eligible for new sessions. */
  hasEligibleBackend(): boolean;
  /** Whether `upstream.maxConnections` keeps this node from sending the backend another request right now. */
  isFull(backend: Backend): boolean;
  /** The queue of requests that wait for any backend of this pool. It survives table swaps. */
  readonly waiting: PoolWaiting;
  /** The newest version of this pool, or its last one if it has been deleted. */
  readonly latest: Pool;
  /** Returns what work a backend of any version of this pool may get now. One that was removed or moved gets none. */
  grade(backend: Backend): Grade;
  /** Whether sessions that are pinned to this backend may keep using it. This includes a draining backend. */
  servesPinned(backend: Backend): boolean;
}

export interface PoolWaiting {
  /** Null until a request has had to wait. */
  queue: {
    serve(): void;
    /** Whether a request is waiting that would accept any backend. */
    readonly isPoolFull: boolean;
  } | null;
  /** What an adaptive pool knows about its requests. Null until it has had one. */
  adaptive: unknown;
}

export interface PickContext {
  readonly clientIp: string;
  readonly path: string;
  readonly query: string;
  header(lowerName: string): string | undefined;
  /** Backends already tried for this request. */
  readonly tried: readonly Backend[];
  /** Set by `pick` if the request must wait in the pool's queue, and then pick again. */
  waitsForPool?: boolean;
  /** What `pick` remembers for that. Absent for work that cannot wait, and null before the first pick of an attempt. */
  permitWait?: AwaitedBackends | null | undefined;
  /** Overrides the choice of a bad or full backend. Only HTTP requests in adaptive pools have it. */
  readonly steering?: Steering | null;
}

/** How an adaptive pool corrects the choices of its algorithm. It has no say in those of a session or a hashed key. */
export interface Steering {
  /** Tells that any backend will do. Returns true if `first` is in trouble, so that `steer` must be called. */
  mayChoose(first: Backend): boolean;
  /** `choose` returns the algorithm's choice among the backends of the same priority that `skip` leaves. */
  steer(first: Backend, choose: (skip: (backend: Backend) => boolean) => Backend | null): Backend;
  /** Whether a request that has the choice should stay away from a backend. */
  shuns(backend: Backend): boolean;
}

/** The backends for whose permits a request waits. See `permit-wait.ts`. */
export interface AwaitedBackends {
  /** The algorithm's first choice. */
  readonly chosen: Backend;
  /** The pool's plan at the time of that choice. */
  readonly plan: object;
  readonly acceptsAny: boolean;
  /** Is the same for requests that accept the same backends, and empty if they accept any. */
  readonly key: string;
  /** Returns an accepted backend that has room. Returns null if there is none, or if the request now accepts any. */
  pick(): Backend | null;
}

export interface Backend {
  readonly pool: string;
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly slot: number;
  /** The backend's current spec, replaced by each delta. */
  spec: BackendSpec;
  readonly runtime: BackendRuntime;
}

/** Backend state that survives table swaps, keyed by pool, ID and address. */
export interface BackendRuntime {
  readonly key: string;
  readonly waiting: PoolWaiting;
  /** Returns the number of requests in flight on all proxy threads of this node. */
  inFlight(): number;
  /** Returns whether `maxConnections` allows one more request. */
  hasRoom(upstream: UpstreamSpec): boolean;
  /** The same for the limit of an adaptive pool. Threads that race may exceed it slightly. */
  isBelow(limit: number): boolean;
  /** Returns the table of permits if other nodes have some of this backend, which this node could request. */
  borrowablePermits(upstream: UpstreamSpec): Quotas['connections'] | null;
  /** Counts one more request if `maxConnections` allows it, atomically for all threads. */
  tryBegin(upstream: UpstreamSpec): boolean;
  begin(): void;
  end(): void;
  /** Until this time (the context's `nowMs`), picks skip the backend if another one is available. */
  suspectUntilMs: number;
  readonly refusals: Refusals;
  /** True if this node's own probes cannot reach the backend, regardless of the cluster's verdict. */
  locallyDown: boolean;
  /** Connections to the backend's previous address count only while it is out of service. */
  setState(state: BackendSpec['state']): void;
  /** Records the time to response headers in the peak EWMA. */
  observeLatency(latencyMs: number, nowMs: number): void;
  /** Peak-EWMA of the latency as of `nowMs`. */
  latencyMs(nowMs: number): number;
  /** Whether the last response is too old to show how fast the backend is now. */
  isLatencyStale(nowMs: number): boolean;
  readonly record: TrackRecord;
  /** The backend's upstream connection pool, or null until it is first used. */
  upstream: unknown;
  consecutiveErrors: number;
  /** Resets `consecutiveErrors` after a response head or an established stream. */
  countSuccess(): void;
  /** `hadSucceeded` takes back the last success, for a response that broke off. */
  countError(hadSucceeded: boolean): void;
  /** Ends the suspicion, the penalty and the consecutive errors, so that planned downtime has no lasting effect. */
  forgetFailures(): void;
  /** Ends the suspicion of a backend that has passed its checks again, so that its sessions do not go to a backup. */
  noteReturn(nowMs: number): void;
}

export interface RemovedListener {
  /** Weak, so that the entry can be dropped once the listener has drained. */
  readonly listener: WeakRef<ListenerTable>;
  /** The last value of each secret that existed when the listener was removed. */
  readonly secrets: RoutingTable['secrets'];
}
