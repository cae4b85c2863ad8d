/** Input for explaining how the data plane would route a request, without sending one. */
import type { Explanation } from '../api/index.ts';
import type { RouteSpec } from '../schema/index.ts';

/** A hypothetical request for `GET /v1/explain`. */
export interface ExplainRequest {
  readonly listener: string;
  readonly method: string;
  /** The Host header in lower case, without a default port. Empty if the client sends none. */
  readonly host: string;
  /** The path, including the query string. */
  readonly path: string;
  readonly clientIp: string;
  readonly headers: readonly { readonly name: string; readonly value: string }[];
  /** Looks up the committed pin of a session. */
  readonly pinOf?: (pool: string, key: string) => string | null;
}

/** The data plane's part of an explanation. `index` is the log index of the routing snapshot. */
export type RouteExplanation = Omit<Explanation, 'resolvedBy' | 'reachedBy'> & { readonly index: number };

/** What a listener does with the requests for one host. */
export interface HostRoutes {
  /** The routes that those requests can reach, in their order. */
  readonly routes: readonly RouteSpec[];
  /** Set if the last route redirects to another host or port. */
  readonly redirect: { readonly host: string; readonly port: number } | null;
}
