/**
 * How the control thread sends a probe of an app through a listener. A proxy thread opens a port on the loopback
 * interface for that one connection, and hands it to the listener. So no header or address makes a client a probe.
 */

/** A proxy thread closes the connection after this time, in case the control thread has crashed. */
export const PROBE_CONNECTION_MAX_MS = 30_000;

/** Overrides the choice of the pool, and perhaps of the backend. */
export interface ProbeDestination {
  /** It applies only if the route has this pool. */
  readonly routedPool: string;
  readonly pool: string;
  /** If set, only this backend may get the probe, whatever its state. */
  readonly backend: string | null;
}

export interface ProbeConnection {
  /** The first bytes that the client must send. Other programs on the machine can connect to the port too. */
  readonly token: string;
  readonly listener: string;
  /** The port that a visitor would have connected to. */
  readonly port: number;
  /** The IDs of the app's routes. Any other route refuses the probe. */
  readonly routes: readonly string[];
  readonly destination: ProbeDestination | null;
}

/** What has become of the request. A string field is empty if it does not apply. */
export interface ProbeReport {
  /** The ID of the app's route that has got it. */
  readonly route: string;
  /** True if that route does not lead to the backend of `destination`. */
  readonly isElsewhere: boolean;
  readonly pool: string;
  /** The error reason, as in the access log. */
  readonly reason: string;
}

export type ProbeCommand =
  | { readonly type: 'open-probe'; readonly id: number; readonly connection: ProbeConnection }
  | { readonly type: 'close-probe'; readonly id: number };

export type ProbeReply =
  /** The port is null if the thread has no such HTTP listener, or cannot open a port. */
  | { readonly type: 'probe-opened'; readonly id: number; readonly port: number | null }
  | { readonly type: 'probe-closed'; readonly id: number; readonly report: ProbeReport };
