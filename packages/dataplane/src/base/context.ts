/**
 * Services available to every connection on a proxy thread: the routing table, counters and clocks. The replicated
 * state is deliberately not reachable from here.
 */
import type {
  AccessRecord,
  BackendEvent,
  ClientCounts,
  FailedHandshake,
  LoginReply,
  LoginRequest,
  Quotas,
} from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { PinTable } from '../affinity/pin-table.ts';
import type { ConditionSource } from '../balancing/track-record.ts';
import type { StatsRecorder } from '../metrics/stats-recorder.ts';
import type { Backend, RoutingTable } from '../routing/table.ts';
import type { Arrivals } from './arrivals.ts';
import type { Blocks } from './blocks.ts';
import type { Busiest } from './busiest/busiest.ts';
import type { LimitCounters } from './limit-counters.ts';
import type { MemoryBudget } from './memory-budget.ts';
import type { SpoolDisk } from './spool-disk.ts';
import type { Timers } from './timers.ts';
import type { Traces } from './traces.ts';

export interface SpanIds {
  readonly traceId: string;
  readonly spanId: string;
  /** The parent span ID, or '' for a root span. */
  readonly parentId: string;
}

/** Collects OpenTelemetry spans for the node to export. */
export interface Spans {
  /**
   * Returns whether another span may start. Spans are limited because clients can request sampling. Call this at the
   * start of a request, since the span ID is sent to the backend.
   */
  mayBegin(): boolean;
  /** Records a finished span in the OTLP JSON format. */
  add(span: object): void;
}

export interface DataplaneContext {
  /**
   * Returns the current routing table, after applying the deltas that have been posted. Call it before choosing a
   * backend, because the event loop may deliver their messages only after the request.
   */
  table(): RoutingTable;
  readonly stats: StatsRecorder;
  readonly busiest: Busiest;
  /** True while the node is draining, which disables keep-alive and closes idle connections. */
  draining(): boolean;
  random(): number;
  /** The fraction of new requests to reject because this thread lacks CPU time or memory. Normally 0. */
  shedRatio(): number;
  /** Monotonic time from `performance.now`. Use {@link Timers.nowMs} if coarse time is enough. */
  nowMs(): number;
  readonly timers: Timers;
  readonly memory: MemoryBudget;
  viaName(): string;
  /** The table of session pins. If absent, pins are local to this thread. */
  readonly pins?: PinTable;
  /** Returns the key that signs affinity cookies. */
  affinityKey(): string;
  /** Returns the node's state of cluster-wide limits. */
  quotas(): Quotas;
  readonly limitCounters: LimitCounters;
  readonly clientCounts: ClientCounts;
  /** Sends a request to the nodes that keep a login. Resolves with null if the control thread does not reply in time. */
  logins?(request: LoginRequest): Promise<LoginReply | null>;
  readonly log: Logger;
  /** Writes one access log entry. */
  accessLog(access: object): void;
  /** Writes one line of the access log in the format `combined`, including its newline. */
  combinedLog?(line: string): void;
  /** Reports the access log entry of a failure. The node retains recent ones. */
  reportFailure(access: AccessRecord): void;
  /** Reports a header that was dropped for its name, for the node's log. */
  reportUnderscoreHeader(listener: string, header: string): void;
  /** Reports a failed TLS handshake. `describe` is called only within a rate limit. */
  reportHandshake?(describe: () => FailedHandshake): void;
  /** Undefined while no address is watched. */
  arrivals?: Arrivals | undefined;
  readonly traces: Traces;
  /** Undefined while no client is blocked. `ListenerSet` replaces it. */
  blocks?: Blocks | undefined;
  /** Absent if buffered bodies use the default directory and limit. */
  readonly spoolDisk?: SpoolDisk;
  /** Absent if span export is disabled. */
  readonly spans?: Spans;
  /** Absent if the node has no plug-ins. */
  readonly pluginDir?: string;
  /** The absolute paths below which routes may serve files, and backends may be Unix sockets. Absent means none. */
  readonly fileRoots?: readonly string[];
  readonly socketDirs?: readonly string[];
  /** Reports a backend whose consecutive errors reached the pool's outlier limit. The control thread ejects it. */
  reportOutlier(backend: Backend): void;
  /** What the threads of the node share about adaptive pools. Without these, no backend gets a limit. */
  readonly conditions?: ConditionSource;
  reportBackend?(event: BackendEvent): void;
}
