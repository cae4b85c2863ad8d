/**
 * The messages with which proxy threads and nodes agree on who uses a refresh token. Each login of the `oidc` filter
 * has one record. Proxy threads encrypt it, so control threads and the network between nodes never see a token.
 */

export const LOGIN_RECORD_MAX_CHARS = 65_536;
/** The time for which a proxy thread waits for its control thread, which may wait for two peers in turn. */
export const LOGIN_REQUEST_TIMEOUT_MS = 4_000;
/** A claim outlasts a refresh, which takes up to three requests to the provider of 5 s each, and two requests here. */
export const LOGIN_CLAIM_MS = 25_000;

export interface LoginRecord {
  /** A record replaces only one with a lower version. */
  readonly version: number;
  readonly sealed: string;
}

export type LoginRequest = { readonly key: string } & (
  | { readonly type: 'read' }
  /** Requests the exclusive right to replace `version`. `id` is unique, so a late release cannot end another claim. */
  | { readonly type: 'claim'; readonly id: string; readonly version: number; readonly needsMajority: boolean }
  | { readonly type: 'release'; readonly id: string }
  /** Also ends a claim for an earlier version. */
  | { readonly type: 'write'; readonly record: LoginRecord }
);

export interface LoginReply {
  /** The newest record from before the request. */
  readonly record: LoginRecord | null;
  /** `isolated` means that no majority of the login's nodes has responded. */
  readonly status: 'ok' | 'busy' | 'outdated' | 'isolated';
}
