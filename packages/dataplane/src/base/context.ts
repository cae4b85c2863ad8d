/**
 * What every connection on a proxy thread may use: the current table, counters, time, and nothing of the control plane.
 */
import type { Logger } from '@flotilla/shared/runtime';
import type { PinTable } from '../affinity/pin-table.ts';
import type { StatsRecorder } from '../metrics/stats-recorder.ts';
import type { Backend, RoutingTable } from '../routing/table.ts';
import type { Timers } from './timers.ts';
import type { Traces } from './traces.ts';

export interface SpanIds {
  readonly traceId: string;
  readonly spanId: string;
  /** '' where the trace begins here. */
  readonly parentId: string;
}

/** Takes requests as spans of OpenTelemetry, which the node sends on. */
export interface Spans {
  /** Whether one more is taken: clients may ask for very many. To be asked when a request begins, since backends are told of its span. */
  mayBegin(): boolean;
  /** As OTLP has them in JSON. */
  add(span: object): void;
}

export interface DataplaneContext {
  /** The newest table. A request takes it once and keeps it. */
  table(): RoutingTable;
  readonly stats: StatsRecorder;
  /** Keep-alive ends, idle connections close. */
  draining(): boolean;
  random(): number;
  /** Share of new requests to refuse because this thread is behind; 0 nearly always. */
  shedRatio(): number;
  /** Monotonic, from `performance.now`: coarse users may take {@link Timers.nowMs}. */
  nowMs(): number;
  readonly timers: Timers;
  viaName(): string;
  /** Where sessions are pinned; absent: nowhere but in this thread. */
  readonly pins?: PinTable;
  /** Signs affinity cookies. */
  affinityKey(): string;
  readonly log: Logger;
  /** One line of the access log. */
  accessLog(access: object): void;
  /** The same line for a request with a status of 500 or more, which the node keeps for a while. */
  reportFailure(access: object): void;
  readonly traces: Traces;
  /** Absent: nobody wants any. */
  readonly spans?: Spans;
  /** Enough errors in a row for the pool's outlier policy: proposed to the cluster, not decided here. */
  reportOutlier(backend: Backend): void;
}
