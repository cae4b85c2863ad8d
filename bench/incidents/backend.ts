/** What the simulated backends and the real application servers have in common. */

export const CHECK_PATH = '/ready';
/** The paths of the mixed site. app.php repeats the last two. */
export const ASSETS_PREFIX = '/assets/';
export const POLLS_PREFIX = '/events/';
/** A WebSocket waits for one message, as a long poll does. */
export const SOCKETS_PREFIX = `${POLLS_PREFIX}socket/`;
export const LINKS_PREFIX = '/confirm/';
export const LOGIN_PATH = '/login';
/** A WebSocket frame with the text `ok`. */
export const OK_FRAME = '\x81\x02ok';

export interface Behavior {
  /** The factor by which all service times grow. */
  readonly slowdown: number;
  /** The part of the requests that get 500 at once. Health checks still pass. */
  readonly errorRatio: number;
  /** The service time of a health check. */
  readonly checkMs: number;
  readonly hangs: boolean;
}

export const HEALTHY: Behavior = { slowdown: 1, errorRatio: 0, checkMs: 0, hangs: false };

/** What a backend has seen, without health checks. */
export interface Journal {
  /** The method and the path of each request. */
  readonly requests: string[];
  /** The time by which each sleep of a worker took too long. */
  readonly oversleptMs: number[];
}

export interface Backend {
  readonly port: number;
  /** Resolves when the port accepts connections. */
  start(): Promise<void>;
  /** Closes the port and all connections, as a crash does. */
  kill(): Promise<void>;
  behave(behavior: Behavior): void;
  journal(): Journal;
}
