/** What the proxy threads report to the features of the control plane. */
import type {
  AccessRecord,
  Arrival,
  BackendEvent,
  BusiestReport,
  FailedHandshake,
  LimitUsage,
  LoginReply,
  LoginRequest,
  ProbeReply,
  RouteCounts,
} from '@flotilla/shared';
import type { ListenerReport } from './thread-link.ts';

export interface PublisherEvents {
  readonly onBackendEvent?: (event: BackendEvent) => void;
  /** A proxy thread saw consecutive failures of a backend. */
  readonly onOutlier?: (pool: string, backend: string, consecutiveErrors: number) => void;
  /** A request, a stream or a retried attempt has failed. */
  readonly onFailure?: (line: AccessRecord) => void;
  readonly onFailedHandshake?: (handshake: FailedHandshake) => void;
  /** A header was dropped for its name. Each thread reports a name once. */
  readonly onUnderscoreHeader?: (listener: string, header: string) => void;
  readonly onArrival?: (arrival: Arrival) => void;
  /** Receives the busiest clients and paths of one proxy thread. `id` is that of the call to `collectBusiest`. */
  readonly onBusiest?: (id: number, report: BusiestReport) => void;
  /** A thread reports the limits that were used in the last `periodMs`. */
  readonly onLimitUsage?: (limits: readonly LimitUsage[], periodMs: number) => void;
  /** A thread needs the record of a login, and waits for `respond` until the Unix time `untilMs`. */
  readonly onLogin?: (request: LoginRequest, untilMs: number, respond: (reply: LoginReply | null) => void) => void;
  readonly onProbeReply?: (reply: ProbeReply) => void;
  readonly onListener?: (threadId: number, report: ListenerReport) => void;
  /** The result of `ports` has changed. */
  readonly onPorts?: () => void;
  /** A thread proposes pins. `skipped` is the number of sessions for which it proposed none. */
  readonly onPins?: (words: Int32Array, skipped: number) => void;
  /** A thread reports the traffic of its routes. Each request is reported only once. */
  readonly onRouteCounts?: (routes: RouteCounts) => void;
  /** All threads serve this revision, `seconds` after it was posted. */
  readonly onPropagated?: (seconds: number) => void;
}
