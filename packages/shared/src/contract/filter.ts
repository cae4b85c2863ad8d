/**
 * The interface that built-in filters and plug-ins implement.
 *
 * Header values and request targets are byte strings, in which each character is one byte (Latin-1), as in the Fetch
 * standard.
 */
import type { Duplex } from 'node:stream';

/** Creates a filter. It is called once per proxy thread and configured filter, and again after a long idle time. */
export type FilterFactory<Config, State = object> = (config: Config, services: FilterServices) => HttpFilter<State>;

/**
 * All hooks are optional. `state` is an empty object that belongs to this filter and this request. If `onRequest` or
 * `onResponse` throws, the client gets a 500 response.
 */
export interface HttpFilter<State = object> {
  /**
   * Runs once per request, in the configured order. A returned response ends the request. Return a promise only if the
   * filter has to wait, because that is slower.
   */
  onRequest?(request: FilterRequest, state: Partial<State>): FilterResult | Promise<FilterResult>;
  /**
   * Runs in reverse order for every final or 101 response, from a backend or generated. It also runs if an earlier filter has
   * responded, so `onRequest` may not have run. It runs again if the response fails before it is sent, and is replaced.
   */
  onResponse?(request: FilterRequest, response: FilterResponse, state: Partial<State>): void;
  /** Runs exactly once per request, also if the client disconnects. */
  onComplete?(request: FilterRequest, state: Partial<State>): void;
  /** Releases timers and sockets. Called when the filter has been unused for a while, or the thread stops. */
  close?(): void;
}

export type FilterResult = LocalResponse | undefined;

export interface FilterRequest {
  readonly method: string;
  /** As seen by the client. Behind a trusted proxy, this and `clientIp` come from the X-Forwarded headers. */
  readonly scheme: 'http' | 'https';
  readonly clientIp: string;
  /** The host name in lower case, without the port. */
  readonly host: string;
  /** The Host header as the client sent it. */
  readonly authority: string;
  /** The port on which the request arrived. */
  readonly port: number;
  /** The normalized path that selected the route: decoded, without dot segments or repeated slashes. */
  readonly path: string;
  /** The undecoded query, without the question mark. */
  readonly query: string;
  /** The undecoded path and query, before any rewrite. */
  readonly target: string;
  /** The match of the route's `pathRegex` followed by its groups, with the client's percent-encoding. */
  readonly captures: readonly string[];
  readonly requestId: string;
  /** The client's headers. Changes apply to the request that the backend gets, after the route's own changes. */
  readonly headers: HeaderEditor;
  /** Aborts when the request ends for any reason, such as a response, a timeout or a disconnect. */
  readonly signal: AbortSignal;
  /**
   * Sets the path and query that the backend gets, in place of the route's rewrite. The route stays the same. Build it from
   * `target` or `captures`, because `path` is decoded. If a new path has a `..` segment, the request gets status 400.
   */
  setTarget(target: string): void;
  /**
   * Resolves with a copy of the body, or with null if it is larger than `maxBytes` or the request ends first. The backend
   * still gets the body. Call it during `onRequest`. Forwarding is delayed only if the filter waits for the result.
   */
  readBody(maxBytes: number): Promise<Uint8Array | null>;
}

export interface FilterResponse {
  readonly status: number;
  readonly source: 'backend' | 'local';
  /** The value of X-Flotilla-Error, such as `no-backend`, if the proxy or a filter generated an error. Otherwise ''. */
  readonly reason: string;
  readonly headers: HeaderEditor;
  /** False in response to HEAD, and for the statuses 101, 204 and 304. */
  readonly hasBody: boolean;
  /** The length of the body, or -1 if it is not known. */
  readonly bodyBytes: number;
  /**
   * Passes the body through a stream, with backpressure, and removes Content-Length. Each chunk is what one read from
   * the backend returned. If there is no body, the stream is destroyed.
   */
  transformBody(transform: Duplex): void;
  /** Discards the body and its transforms. Headers that describe the old body are removed, and the others are kept. */
  replace(response: LocalResponse): void;
}

/**
 * Names are not case-sensitive. `set` and `remove` also remove spellings that CGI and PHP treat as the same header, such
 * as `X_User` for `X-User`. Changes throw for an invalid name, a control character, or a reserved header:
 * Content-Length, Transfer-Encoding, Connection, Keep-Alive, Upgrade, TE and Expect.
 */
export interface HeaderEditor {
  /** Returns the combined value of all lines with this name. */
  get(name: string): string | undefined;
  /** Returns the value of each line with this name, as Set-Cookie requires. */
  getAll(name: string): string[];
  entries(): readonly HeaderField[];
  set(name: string, value: string): void;
  append(name: string, value: string): void;
  remove(name: string): void;
}

export type HeaderField = readonly [name: string, value: string];

export interface LocalResponse {
  readonly status: number;
  readonly headers?: readonly HeaderField[];
  /**
   * A string is sent as UTF-8. An async iterable, such as a generator or a stream, is read only as fast as the client
   * reads, and is closed if the request ends early. Without a body, a response with a `reason` gets the proxy's JSON error.
   */
  readonly body?: string | Uint8Array | AsyncIterable<Uint8Array>;
  /** The length of an iterable body, if it is known. The response is aborted if the body has another length. */
  readonly bodyBytes?: number;
  /** A fixed word such as `rate-limited`, for X-Flotilla-Error, the access log and the error metric. */
  readonly reason?: string;
}

export interface FilterServices {
  readonly listener: string;
  /** Identifies the route by its conditions, so it is the same on all nodes. Empty for a filter of the listener. */
  readonly route: string;
  /** Sends a request to a backend of a pool. Rejects if no complete response arrives. */
  subrequest(pool: string, request: Subrequest): Promise<Subresponse>;
  /** Returns the current value of a secret. Throws if this node does not have it. */
  secret(name: string): string;
  /** Increments `flotilla_filter_events_total`. Use a few fixed words as events. */
  count(event: string): void;
  /** Logs a warning. Warnings are rate-limited. */
  warn(message: string, error?: unknown): void;
  /** A monotonic clock. */
  nowMs(): number;
}

export interface Subrequest {
  readonly method: string;
  readonly target: string;
  /** Reserved headers are left out. The default Host is the backend's address. */
  readonly headers?: readonly HeaderField[];
  readonly body?: Uint8Array;
  /** The source address in the PROXY header, if the pool sends one. The default is 127.0.0.1. */
  readonly clientIp?: string;
  readonly timeoutMs: number;
  /** A longer response body is an error. With 0, the body is discarded. */
  readonly maxBodyBytes: number;
  readonly signal?: AbortSignal;
}

export interface Subresponse {
  readonly status: number;
  /** Without reserved headers. */
  readonly headers: readonly HeaderField[];
  readonly body: Uint8Array;
}
