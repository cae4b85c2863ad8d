/**
 * The immutable routing snapshot that the control thread sends to the proxy threads.
 *
 * A pure function compiles it from the replicated state, so all nodes have the same snapshot at the same index. All
 * defaults are explicit, and unset values are null. It must remain structured-cloneable. The schemas describe the fields
 * that it takes from the configuration unchanged.
 */
import type { BackendConfig, ListenerConfig, PoolConfig, RouteSpec } from '../schema/index.ts';
import type { CachePurge } from './cache.ts';
import type { MixedReleases } from './releases.ts';

/** The client-facing protocol of a listener. `tls` is passthrough by SNI. */
export type ListenerProtocol = ListenerConfig['protocol'];
export type Algorithm = PoolConfig['algorithm'];
export type BackendState = BackendConfig['state'];
export type Verdict = 'up' | 'down' | 'unknown' | 'ejected';
/**
 * Routing distinguishes more kinds of `unknown`, for a backend that joins the traffic of a pool and awaits its check.
 * It is `resuming` if it has served its sticky sessions until now, as during a drain, and `starting` otherwise.
 * It is `unproven` if the check has a `role` that the backend has not confirmed, so that it is not even a last resort.
 * `busy` is the kind of `down` that keeps open connections (failure-kinds.ts).
 */
export type RoutedVerdict = Verdict | 'starting' | 'resuming' | 'unproven' | 'busy';
export type HashSource =
  | { readonly on: 'source-ip' }
  | { readonly on: 'path' }
  | { readonly on: 'header' | 'cookie' | 'query'; readonly name: string };

export interface RoutingSnapshot {
  /** The applied log index at which the snapshot was taken. It only increases. */
  readonly index: number;
  /** Index of the last configuration change. */
  readonly revision: number;
  /** Log time at `index`, in Unix milliseconds. Slow start and expiry are measured against it. */
  readonly logTimeMs: number;
  readonly listeners: readonly ListenerSpec[];
  /** Canonical IP addresses. */
  readonly virtualAddresses: readonly string[];
  readonly pools: readonly PoolSpec[];
  readonly certificates: readonly CertificateSpec[];
  /** The decrypted values of all secrets by name. If absent, a partial update keeps the previous ones. */
  readonly secrets?: Readonly<Record<string, string>>;
  /** All pending ACME challenges. If absent, a partial update keeps the previous ones. */
  readonly acmeChallenges?: readonly AcmeChallenge[];
  /** All pools with two releases. If absent, a partial update keeps the previous ones. */
  readonly mixedReleases?: readonly MixedReleases[];
  /** Oldest first. A purge may be replaced only by a wider one whose index is at least as high. */
  readonly cachePurges?: readonly CachePurge[];
  readonly settings: { readonly viaName: string; readonly affinityKey: string };
}

/** A challenge that every node must be able to answer (RFC 8555 §8, RFC 8737). */
export interface AcmeChallenge {
  readonly type: 'http-01' | 'tls-alpn-01' | 'dns-01';
  /** A lower-case domain name without `*.`, or an IP address. */
  readonly identifier: string;
  readonly token: string;
  readonly keyAuthorization: string;
}

/** With the engine `kernel`, no proxy thread opens the port. */
export interface ListenerSpec extends Omit<ListenerConfig, 'routes'> {
  /**
   * Canonical IP addresses. Empty: the node's bind address, except for the addresses of other listeners on the port.
   */
  readonly addresses: readonly string[];
  /** The first match wins. Routes of tcp, tls and udp listeners can match only on `match.sni`, or match everything. */
  readonly routes: readonly RouteSpec[];
}

export type ListenerTls = NonNullable<ListenerConfig['tls']>;

export interface PoolSpec extends Omit<PoolConfig, 'hash' | 'affinity' | 'backends' | 'discover' | 'drainDeadlineMs'> {
  readonly hash: HashSource;
  readonly affinity: AffinitySpec | null;
  /** The configured value, or else the default for the pool. Absent means false. */
  readonly adaptive?: boolean;
  /**
   * The headers in which a login filter passes identities to this pool or one of its addresses, so that no client may send
   * them. They are sorted, and spelled as by `identityKey`. Absent if there are none.
   */
  readonly identityHeaders?: readonly string[];
  readonly backends: readonly BackendSpec[];
}

/** In a snapshot, `name` has its default filled in. It is '' for source-ip. */
export type AffinitySpec = NonNullable<PoolConfig['affinity']> & {
  /** The second name of a cookie that has the default name, which all pools share. */
  readonly ownName?: string;
};
export type HealthSpec = PoolConfig['health'];
export type RetrySpec = PoolConfig['retry'];
export type UpstreamSpec = PoolConfig['upstream'];
export type BackendTls = NonNullable<UpstreamSpec['tls']>;

export interface BackendSpec extends Omit<BackendConfig, 'address'> {
  /** For a Unix socket, its absolute path, with port 0. */
  readonly host: string;
  readonly port: number;
  readonly verdict: RoutedVerdict;
  /** Set while the backend is terminating, if its pool has affinity that is not strict. Deltas do not change it. */
  readonly shedsSessions?: boolean;
  /** Log time at which the backend last became available. Slow start is measured from this time. */
  readonly upSinceMs: number;
  /** Set in a pool with affinity once the backend has been down. */
  readonly lastDown?: {
    /** Log time. */
    readonly sinceMs: number;
    /** True if the backend has refused its checks, and may serve its sessions again before it has passed them. */
    readonly mayBeRestarting: boolean;
  };
  /** The backend's index (0–65535) into {@link SharedMemory}. It is stable while the backend exists. */
  readonly slot: number;
}

export interface CertificateSpec {
  readonly name: string;
  /** Empty while the certificate is being ordered for the first time. */
  readonly certPem: string;
  /** The private key. Empty for a CA bundle. */
  readonly keyPem: string;
}

/**
 * An update of one backend's weight and state, applied to the latest snapshot. Deltas on one port arrive in order,
 * without gaps.
 */
export interface BackendDelta
  extends Pick<BackendSpec, 'id' | 'weight' | 'state' | 'verdict' | 'upSinceMs' | 'lastDown'> {
  readonly pool: string;
}
