/**
 * The messages and shared memory that the threads of a node use to communicate.
 *
 * The main thread (supervisor) starts the others and owns the shared memory, so that it survives a crash of the control
 * thread. Each proxy thread has one MessagePort to the control thread, and keeps serving traffic if that port closes.
 */
import type { ThreadPorts } from './ports.ts';
import type { MessagePort } from 'node:worker_threads';
import type { AccessRecord, BusiestReport } from '../api/index.ts';
import type { LoginReply, LoginRequest } from '../logins/index.ts';
import type { Arrival, AwaitedKinds, FailedHandshake } from './client-evidence.ts';
import type { HealthOverlay } from './health-overlay.ts';
import type { LimitUsage } from './limit-usage.ts';
import type { MemoryReports } from './memory-pressure.ts';
import type { ProbeCommand, ProbeReply } from './probe-connection.ts';
import type { RoutingUpdate } from './routing-update.ts';
import type { BackendDelta } from './snapshot.ts';
import type { ProxyStats, RouteCounts } from './stats.ts';
import type { TicketSecret } from './ticket-secret.ts';

/** The maximum number of proxy threads per node. Each needs a slot in shared memory. */
export const PROXY_THREADS_MAX = 64;

/** The maximum number of backends that can have a slot on one node at the same time. */
export const BACKEND_SLOTS_MAX = 65_536;

/**
 * Size of a pin proposal: the pool name's hash, four key words, and the backend slot, optionally with {@link
 * PIN_NEEDED}, {@link PIN_REPLACES} and {@link PIN_MOVED}.
 */
export const PIN_PROPOSAL_WORDS = 6;
/**
 * A flag above all slot numbers. It marks a session that needs its pin, because hashing would now select another
 * backend.
 */
export const PIN_NEEDED = 0x1_0000;
/** A flag for a pin that replaces any other pin of its session, because the backend created the session or took it over. */
export const PIN_REPLACES = 0x2_0000;
/** Accompanies `PIN_REPLACES` if one node found the previous backend unusable, which the cluster may know to be wrong. */
export const PIN_MOVED = 0x4_0000;
/** The flags that decide conflicts, and stay with a pin until it is committed. */
export const PIN_MERGE_FLAGS = PIN_REPLACES | PIN_MOVED;

/** What a node knows about sessions beyond the committed pins. */
export interface PendingPinsView {
  /** A table of uncommitted pins, or null before the first. Readers ignore `expiresS`; `revision` has the flags. */
  readonly memory: SharedArrayBuffer | null;
  readonly hasQuorum: boolean;
  /** True while expired pins stay valid, because other nodes may have been unable to extend them. */
  readonly isExpiryPaused: boolean;
}

/** Shared between all threads of a node; allocated once by the supervisor. */
export interface SharedMemory {
  /** One Int32 per backend slot: the requests and tunnels in flight from all proxy threads of this node. */
  readonly inFlight: SharedArrayBuffer;
  /**
   * Each proxy thread's contribution to `inFlight`: one row of BACKEND_SLOTS_MAX Int32 values, written only by that
   * thread. When a thread dies, the supervisor subtracts its row from `inFlight` and clears the row.
   */
  readonly inFlightByThread: SharedArrayBuffer;
  /** Int32 per proxy thread: open client connections. */
  readonly connections: SharedArrayBuffer;
  /** What each client has open: see `ClientCounts`. */
  readonly clientCounts: SharedArrayBuffer;
  /** One row of UDP_SOCKET_SLOTS_COUNT bytes per proxy thread, which count its UDP sockets that have sessions. */
  readonly udpSockets: SharedArrayBuffer;
  /** The state of cluster-wide limits: see `openQuotas`. Without it, the control thread provides that memory. */
  readonly quotas?: SharedArrayBuffer;
}

/** The part that the control thread uses. */
export type ControlMemory = Pick<SharedMemory, 'inFlight' | 'connections' | 'quotas'>;

export const UDP_SOCKET_SLOTS_COUNT = 1_048_576;
export const BUFFER_DISK_DEFAULT_BYTES = 1_073_741_824;

/** Where routes with `buffering` keep large bodies. */
export interface BufferSettings {
  /** Null for the system's directory for temporary files. */
  readonly directory: string | null;
  readonly maxBytes: number;
  /** In shared memory, with one element for each proxy thread. */
  readonly usedBytes: Float64Array;
}

/** Given to a proxy thread when it starts. */
export interface ProxyThreadData {
  readonly nodeId: string;
  readonly threadId: number;
  readonly bindAddress: string;
  readonly portOffset: number;
  readonly memory: SharedMemory;
  readonly logLevel: string;
  /** The node's zone. Backends with a matching `zone` tag are preferred while they can carry the load. */
  readonly zone?: string;
  /** Whether to send the supervisor a span for each sampled request. */
  readonly spans?: boolean;
  /** The directory from which plug-ins are loaded. */
  readonly pluginDir?: string;
  /** The absolute paths below which routes may serve files, and backends may be Unix sockets. Absent means none. */
  readonly fileRoots?: readonly string[];
  readonly socketDirs?: readonly string[];
  readonly buffers?: BufferSettings;
  /** The supervisor releases the `resources` that the thread leaves. */
  readonly io?: { readonly wanted: ProxyIo; readonly resources: SharedArrayBuffer };
}

/** A liveness probe, to which a thread responds with `alive`. It is sent only if a service manager watches the node. */
export interface LivenessProbe {
  readonly type: 'ping';
}

/** Supervisor → proxy thread. */
export type SupervisorToProxy =
  | LivenessProbe
  /** The control thread has started or restarted. Use this port from now on. */
  | { readonly type: 'control-port'; readonly port: MessagePort }
  | { readonly type: 'stop'; readonly deadlineMs: number };

/** A filter that selects the requests to trace. Null fields match everything. */
export interface TraceSpec {
  readonly id: string;
  /** The client's IP address or CIDR. */
  readonly client: string | null;
  /** A path prefix. */
  readonly path: string | null;
  readonly requestId: string | null;
  /** Host names and wildcards such as `*.example.com`. */
  readonly hosts?: readonly string[];
  readonly leftMs: number;
}

/** The blocked clients have changed. A thread closes their connections, and then stores `serial` in `handled`. */
export interface BlocksUpdate {
  /** A `BlockTable`, or null if nothing is blocked. */
  readonly memory: SharedArrayBuffer | null;
  /** The addresses of the nodes, which no block affects. */
  readonly exempt: readonly string[];
  readonly serial: number;
  /** In shared memory, with one element for each proxy thread. */
  readonly handled: Int32Array;
}

/** Control → proxy thread. */
export type ControlToProxy =
  | ProbeCommand
  | ({ readonly type: 'snapshot' } & RoutingUpdate)
  | {
      readonly type: 'delta';
      readonly index: number;
      readonly revision: number;
      readonly logTimeMs: number;
      readonly backends: readonly BackendDelta[];
    }
  /**
   * Disable keep-alive, close idle connections, and close the rest after `deadlineMs`. `draining: false` cancels the
   * drain.
   */
  | { readonly type: 'drain'; readonly draining: boolean; readonly deadlineMs: number }
  | ({ readonly type: 'overlay' } & HealthOverlay)
  | ({ readonly type: 'blocks' } & BlocksUpdate)
  /** Replaces the node's pin table. Null if there are no pins yet. */
  | { readonly type: 'pins'; readonly memory: SharedArrayBuffer | null }
  | { readonly type: 'pending-pins'; readonly view: PendingPinsView }
  /** Takes the role of `SharedMemory.quotas` if that is missing or has the layout of the previous release. */
  | { readonly type: 'quotas'; readonly memory: SharedArrayBuffer }
  /** Replaces the memory of the `LoadTable`. */
  | { readonly type: 'load'; readonly memory: SharedArrayBuffer }
  /** Replaces the memory of the `ConditionTable`. */
  | { readonly type: 'conditions'; readonly memory: SharedArrayBuffer }
  /** Replaces the secrets for TLS session tickets. The newest comes first. */
  | { readonly type: 'ticket-secrets'; readonly secrets: readonly TicketSecret[] }
  /** Whether the steering process diverts the ports of virtual addresses: see `ports.ts`. Initially it does not. */
  | { readonly type: 'diversion'; readonly isEnabled: boolean }
  /** These virtual addresses have moved to another node. HTTP connections to them end after their next response. */
  | { readonly type: 'moved'; readonly ips: readonly string[] }
  /** Replaces the memory of the response cache. It must be new, or have come with an earlier message. Null frees it. */
  | { readonly type: 'cache'; readonly memory: SharedArrayBuffer | null }
  | { readonly type: 'memory-reports'; readonly reports: MemoryReports }
  /** Replaces all active traces. */
  | { readonly type: 'traces'; readonly traces: readonly TraceSpec[] }
  /** The reply is null if the node has not loaded its list of members yet. */
  | { readonly type: 'login-reply'; readonly id: number; readonly reply: LoginReply | null }
  /** Requests `busiest`, for one host or for all. */
  | { readonly type: 'collect-busiest'; readonly id: number; readonly host: string | null; readonly limit: number }
  /** Requests only `route-counts`, which is much cheaper than `collect`. */
  | { readonly type: 'collect-routes' }
  /** Replaces the kinds whose successes the thread reports in `RouteCounts.evidence`. */
  | { readonly type: 'await-kinds'; readonly routes: AwaitedKinds }
  /** Replaces the local addresses for which the thread sends `arrival`. */
  | { readonly type: 'watch-arrivals'; readonly ips: readonly string[] }
  | { readonly type: 'collect'; readonly id: number };

/** What a proxy thread has noticed about a backend of an adaptive pool. */
export type BackendEvent = {
  readonly pool: string;
  readonly backend: string;
} & (
  | {
      /** Its limit has begun to make requests wait. */
      readonly event: 'overloaded';
      readonly limit: number;
    }
  /** `badCount` of its last `count` attempts have failed or were late, but only `peersRatio` of those of its peers. */
  | {
      readonly event: 'avoided';
      readonly reason: 'errors' | 'slow';
      readonly badCount: number;
      readonly count: number;
      readonly peersRatio: number;
    }
  /** It is no longer avoided, because it serves well again or because its peers now do as badly. */
  | { readonly event: 'recovered' | 'pardoned' }
);

/** Proxy thread → control. */
export type ProxyToControl =
  | ProbeReply
  | {
      readonly type: 'hello';
      readonly threadId: number;
      readonly index: number;
      readonly revision: number;
      /**
       * An Int32 counter to increment after posting each delta. The thread checks it before every request and
       * connection.
       */
      readonly posted: SharedArrayBuffer;
      readonly io?: ProxyIo;
    }
  /**
   * All new requests and connections use the snapshot at this index, plus any deltas posted since. Deltas therefore
   * need no acknowledgement.
   */
  | { readonly type: 'active'; readonly index: number; readonly revision: number }
  | {
      readonly type: 'listener';
      readonly name: string;
      readonly port: number;
      readonly bound: boolean;
      readonly error: string;
    }
  /** All ports on which the thread accepts clients. Not sent until there is a virtual address. */
  | { readonly type: 'ports'; readonly ports: readonly ThreadPorts[] }
  /** The counters of many pools come in several messages. All but the last have `hasMore`. */
  | {
      readonly type: 'stats';
      readonly id: number;
      /** The IDs of other `collect` messages that this also answers. */
      readonly otherIds?: readonly number[];
      readonly stats: ProxyStats;
      readonly hasMore?: boolean;
    }
  /** Sent in response to `collect-routes` and `collect` (before `stats`), and after each new snapshot. */
  | { readonly type: 'route-counts'; readonly routes: RouteCounts }
  | { readonly type: 'handshake-failed'; readonly handshake: FailedHandshake }
  | { readonly type: 'underscore-header'; readonly listener: string; readonly header: string }
  | { readonly type: 'arrival'; readonly arrival: Arrival }
  | { readonly type: 'outlier'; readonly pool: string; readonly backend: string; readonly consecutiveErrors: number }
  | ({ readonly type: 'backend-event' } & BackendEvent)
  /** Proposed pins, {@link PIN_PROPOSAL_WORDS} words each. `skipped` counts proposals dropped because of overload. */
  | { readonly type: 'pin-proposals'; readonly words: Int32Array; readonly skipped: number }
  /** The access log entry of a traced request. `skipped` counts earlier entries dropped because there were too many. */
  | { readonly type: 'traced'; readonly trace: string; readonly line: AccessRecord; readonly skipped: number }
  /** The access log entry of a request, a stream or a retried attempt whose outcome is a failure. */
  | { readonly type: 'failed'; readonly line: AccessRecord }
  | { readonly type: 'busiest'; readonly id: number; readonly report: BusiestReport }
  /** The limits that were used in the last `periodMs`. */
  | { readonly type: 'limit-usage'; readonly limits: readonly LimitUsage[]; readonly periodMs: number }
  /** `untilMs` is the Unix time at which the thread stops waiting for the `login-reply` with this ID. */
  | { readonly type: 'login'; readonly id: number; readonly request: LoginRequest; readonly untilMs: number }
  | { readonly type: 'drained'; readonly connections: number };

/** Proxy thread → supervisor. */
export type ProxyToSupervisor =
  /** The response to a liveness probe. */
  | { readonly type: 'alive' }
  /** Complete lines, each terminated by a newline. */
  | { readonly type: 'access-log'; readonly text: string }
  /** Like `access-log`, for the access log file. */
  | { readonly type: 'combined-log'; readonly text: string }
  /** OTLP JSON spans, each followed by a comma. Sent only if `spans` is set. */
  | { readonly type: 'spans'; readonly text: string };

/** The node status reported to a service manager. */
export interface NodeCondition {
  /**
   * `starting`: loading data from disk, with no time limit. `waiting`: waiting for other nodes or the first health
   * checks. `settled`: startup has finished, whether or not the node is ready.
   */
  readonly phase: 'starting' | 'waiting' | 'settled';
  /** A human-readable status: in service, or the reason why not. */
  readonly text: string;
}

/** Supervisor → control thread. */
export type SupervisorToControl =
  | LivenessProbe
  /** The node is about to stop: steer clients to other nodes, then respond with `withdrawn`. */
  | { readonly type: 'withdraw'; readonly leaveDrainMs?: number | undefined }
  | { readonly type: 'stop'; readonly deadlineMs: number }
  /** Provides the port to a proxy thread that has started or restarted. */
  | { readonly type: 'proxy-port'; readonly threadId: number; readonly port: MessagePort }
  /** Throws an uncaught exception to simulate a bug. Sent only with FLOTILLA_DEBUG=1. */
  | { readonly type: 'debug-crash' }
  /** Corrupts this node's copy of the replicated state. Sent only with FLOTILLA_DEBUG=diverge. */
  | { readonly type: 'debug-diverge' };

/** Control thread → supervisor. */
export type ControlToSupervisor =
  | { readonly type: 'started'; readonly apiUrl: string }
  | { readonly type: 'alive'; readonly condition: NodeCondition }
  | { readonly type: 'stopped' }
  /** Routers or resolvers need another `waitMs` to stop sending clients to the node. */
  | { readonly type: 'withdrawing'; readonly waitMs: number }
  | { readonly type: 'withdrawn' }
  /** Stop all threads, then restart them in the same process (`restart`) or exit (`stop`). */
  | { readonly type: 'restart' | 'stop' }
  /** Restart only the control thread. The proxy threads keep running. */
  | { readonly type: 'again' }
  /** Read the settings from disk and return them. With `reload`, first switch to their credentials. */
  | { readonly type: 'read-settings'; readonly id: number; readonly reload: boolean }
  /** Exit the process with this code, such as 74 for a disk failure or 78 for invalid settings. */
  | { readonly type: 'fatal'; readonly exitCode: number; readonly message: string };

/** How a proxy thread does its I/O, fastest first. If one is not available, the next is used. */
export const PROXY_IO = ['io_uring', 'epoll', 'node'] as const;
export type ProxyIo = (typeof PROXY_IO)[number];
