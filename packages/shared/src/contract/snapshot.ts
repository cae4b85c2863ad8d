/**
 * The immutable routing snapshot that the control thread sends to the proxy threads.
 *
 * A pure function compiles it from the replicated state, so all nodes have the same snapshot at the same index. All
 * defaults are explicit, and unset values are null. It must remain structured-cloneable.
 */
import type { FilterConfig, ListenerConfig, PoolConfig, RouteSpec } from '../schema/index.ts';
import type { CachePurge } from './cache.ts';
import type { MixedReleases } from './releases.ts';

/** The client-facing protocol of a listener. `tls` is passthrough by SNI. */
export type ListenerProtocol = 'http' | 'https' | 'tcp' | 'tls' | 'udp';
export type Algorithm = 'round-robin' | 'least-connections' | 'p2c' | 'ewma' | 'random' | 'rendezvous' | 'maglev';
export type BackendState = 'enabled' | 'draining' | 'maintenance';
export type Verdict = 'up' | 'down' | 'unknown' | 'ejected';
/**
 * Routing distinguishes two more kinds of `unknown`, for a backend that joins the traffic of a pool and awaits its check.
 * It is `resuming` if it has served its sticky sessions until now, as during a drain, and `starting` otherwise.
 * `busy` is the kind of `down` that keeps open connections (failure-kinds.ts).
 */
export type RoutedVerdict = Verdict | 'starting' | 'resuming' | 'busy';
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

export interface ListenerSpec {
  readonly name: string;
  /** The configured port (1–65535). The node adds its port offset. */
  readonly port: number;
  /** The end of a port range, inclusive. */
  readonly lastPort?: number;
  /** How the port on the backend depends on the port that the client used. The default is `fixed`. */
  readonly backendPort?: 'fixed' | 'same' | 'offset';
  /**
   * Canonical IP addresses. Empty: the node's bind address, except for the addresses of other listeners on the port.
   */
  readonly addresses: readonly string[];
  readonly protocol: ListenerProtocol;
  /** With `kernel`, no proxy thread opens the port. */
  readonly engine: 'proxy' | 'kernel' | 'auto';
  /**
   * The virtual address that backends use as their gateway with the kernel engine, or null for direct server return.
   */
  readonly gateway: string | null;
  readonly tls: ListenerTls | null;
  readonly proxyProtocol: { readonly accept: boolean; readonly trusted: readonly string[] };
  /** CIDRs of the clients that may connect. If absent, all may. */
  readonly allow?: readonly string[];
  /** CIDRs of clients that may not connect. It overrides `allow`. */
  readonly deny?: readonly string[];
  /** CIDRs whose X-Forwarded-* headers are trusted. */
  readonly trustedProxies: readonly string[];
  readonly forwardedHeader?: boolean;
  readonly dropUnderscoreHeaders?: boolean;
  readonly maxConnections: number;
  readonly maxConnectionsPerClient: number;
  readonly maxConnectionsPerClientScope?: 'thread' | 'node';
  /** 0: no limit. */
  readonly maxConnectionAgeMs: number;
  /** A FIN of an HTTP/1 client cancels its request, even if the client might still read the response. */
  readonly abortOnClose: boolean;
  readonly maxRequestBodyBytes: number;
  /** 0: no limit. */
  readonly maxResponseBodyBytes: number;
  readonly maxHeaderBytes?: number;
  readonly udp?: ListenerConfig['udp'];
  readonly timeouts: {
    readonly headerMs: number;
    readonly idleMs: number;
    readonly uploadMs?: number;
    readonly requestMs: number;
    readonly tunnelMs: number;
    readonly udpIdleMs: number;
    readonly queueMs?: number;
  };
  readonly accessLog: { readonly format?: 'json' | 'combined'; readonly sampleRatio: number };
  /** `startRatio` is the fraction of requests without a trace context for which a new trace is started. */
  readonly traceContext: { readonly startRatio: number };
  readonly filters?: readonly FilterConfig[];
  /** The first match wins. Routes of tcp, tls and udp listeners can match only on `match.sni`, or match everything. */
  readonly routes: readonly RouteSpec[];
}

export interface ListenerTls {
  /** Certificate names. The first that has been issued is the default if none matches the SNI. */
  readonly certificates: readonly string[];
  /** Certificate names by server name. If present, the names in the certificates are ignored. */
  readonly certificateByName?: Readonly<Record<string, string>>;
  /** Certificate name whose certPem is the CA that client certificates must chain to. */
  readonly clientCa: string | null;
  readonly clientAuth: 'require' | 'optional';
  readonly minVersion: '1.2' | '1.3';
  readonly alpn: readonly ('h2' | 'http/1.1')[];
  /** Replaces `alpn` on a `tcp` listener. */
  readonly tcpAlpn?: readonly string[];
}

export interface PoolSpec {
  readonly name: string;
  readonly algorithm: Algorithm;
  readonly hash: HashSource;
  /** For rendezvous and maglev, the maximum load of a backend as a multiple of the mean. 0 means no limit. */
  readonly boundedLoadRatio: number;
  /** Whose requests count as the load of a backend. Absent means `cluster`. */
  readonly loadScope?: 'cluster' | 'node';
  /** Whether requests avoid backends that serve badly. Absent means false. */
  readonly adaptive?: boolean;
  /** Whether reads wait for a free worker. Absent means the value of `reserveWorkers`. */
  readonly learnLimit?: boolean;
  /** Whether a stuck path is kept from the last workers even while its clients wait. Absent means false. */
  readonly reserveWorkers?: boolean;
  readonly affinity: AffinitySpec | null;
  readonly health: HealthSpec;
  readonly outlier: OutlierSpec | null;
  readonly retry: RetrySpec;
  readonly slowStartMs: number;
  readonly failOpen: boolean;
  /** Whether to close TCP and TLS passthrough connections when their backend goes down. */
  readonly closeWhenDown: boolean;
  readonly upstream: UpstreamSpec;
  readonly backends: readonly BackendSpec[];
}

export interface AffinitySpec {
  readonly type: 'cookie' | 'source-ip' | 'header' | 'cookie-learn' | 'header-learn';
  /** Cookie or header name; '' for source-ip. */
  readonly name: string;
  readonly ttlMs: number;
  /** Whether to respond with 503, rather than use another backend, if the pinned backend is unavailable. */
  readonly strict: boolean;
  /** Attributes of the cookie that Flotilla sets. */
  readonly cookie: CookieAttributes;
  /** Cookies are signed for the first of these names, and accepted for all of them and for the pool's name. */
  readonly scopes?: readonly string[];
}

export interface CookieAttributes {
  readonly sameSite: 'lax' | 'strict' | 'none';
  /** `auto` sets the Secure attribute if the client uses TLS. */
  readonly secure: 'auto' | 'always' | 'never';
  /** The Domain attribute, or null for a host-only cookie. */
  readonly domain: string | null;
  readonly path: string;
  readonly httpOnly: boolean;
}

export type HealthSpec = PoolConfig['health'];

export interface OutlierSpec {
  readonly consecutiveErrors: number;
  readonly baseEjectionMs: number;
  readonly maxEjectedRatio: number;
}

export interface RetrySpec {
  /** The maximum number of retries after the first attempt, not counting a failover to a backup. */
  readonly attempts: number;
  readonly on: readonly ('connect-failure' | 'reset' | 'timeout' | 502 | 503 | 504)[];
  readonly budgetRatio: number;
  readonly budgetMinCount: number;
  readonly hedge?: boolean;
}

export interface BackendTls {
  readonly verify: boolean;
  readonly ca: string | null;
  readonly serverName: string | null;
  /** If set, the certificate must have one of these host names or URIs, and `serverName` is only sent as SNI. */
  readonly subjectAltNames?: readonly string[];
  readonly clientCertificate: string | null;
}

export interface UpstreamSpec {
  readonly protocol: 'http1' | 'h2c' | 'h2';
  readonly tls: BackendTls | null;
  readonly proxyProtocol: 'none' | 'v1' | 'v2';
  readonly connectTimeoutMs: number;
  /** Timeout for the response headers. If 0, only the listener's `requestMs` applies. */
  readonly responseTimeoutMs: number;
  /** Per backend; 0: no limit. */
  readonly maxConnections: number;
  /** Whether `maxConnections` applies to each node, which is the default, or to the whole cluster. */
  readonly maxConnectionsScope?: 'node' | 'cluster';
  readonly maxPending: number;
  readonly queueTimeoutMs: number;
  /** How long requests wait for a backend that refuses connections, if no other is available. 0 disables waiting. */
  readonly reconnectMs: number;
  readonly rotateAddresses?: boolean;
  readonly keepAliveMs: number;
  /** Maximum age of a keep-alive connection. 0 means no limit. */
  readonly maxConnectionAgeMs: number;
}

export interface BackendSpec {
  readonly id: string;
  /** For a Unix socket, its absolute path, with port 0. */
  readonly host: string;
  readonly port: number;
  /** Overrides the port of the pool's health check. */
  readonly healthPort?: number;
  /** From 0 to 1000. A backend with weight 0 gets no new requests. */
  readonly weight: number;
  readonly state: BackendState;
  readonly verdict: RoutedVerdict;
  /** Set while the backend is terminating, if its pool has affinity that is not strict. Deltas do not change it. */
  readonly shedsSessions?: boolean;
  /** Log time at which the backend last became available. Slow start is measured from this time. */
  readonly upSinceMs: number;
  /** Backends with a higher number are used only if none with a lower number is available. */
  readonly priority: number;
  readonly tags: Readonly<Record<string, string>>;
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
export interface BackendDelta {
  readonly pool: string;
  readonly id: string;
  readonly weight: number;
  readonly state: BackendState;
  readonly verdict: RoutedVerdict;
  readonly upSinceMs: number;
}
