/**
 * Derives one probe target per backend from the routing snapshot. A target is self-contained, so that the prober does
 * not depend on pools or certificates.
 */
import type { SecureContext } from 'node:tls';
import type { CertificateSpec, HealthSpec, PoolSpec, UpstreamSpec } from '@flotilla/shared';
import { backendTlsContext } from '@flotilla/shared/runtime';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { checkId } from './state/checks.ts';

export interface ProbeTarget {
  readonly pool: string;
  readonly backend: string;
  readonly host: string;
  readonly port: number;
  readonly health: HealthSpec;
  /** The backend's `checkId`. Machines have none. */
  readonly check?: number;
  /** True if the check goes to the port that gets the traffic. */
  readonly isTrafficPort?: boolean;
  /** Set for a request that stands in for a client's. It passes if it gets a complete response below 500. */
  readonly isPage?: true;
  /** Set if that request goes to a listener of this node. See `visit-page.ts`. */
  readonly visit?: Visit;
  readonly http2: boolean;
  readonly proxyProtocol: UpstreamSpec['proxyProtocol'];
  readonly tls: ProbeTls | null;
  readonly secret: SecretSource;
}

interface Visit {
  /** Sent before anything else. */
  readonly token: string;
  /** Searched for in the body. */
  readonly text: string;
  /** The name that the certificate must have, or null if it is not checked. */
  readonly certifiedHost: string | null;
}

/** Returns the current value of a secret, or undefined if this node does not have it. */
type SecretSource = (name: string) => string | undefined;

export interface ProbeTls {
  readonly verify: boolean;
  readonly serverName: string | null;
  readonly subjectAltNames?: readonly string[];
  /** Returns a TLS context with the current certificates. */
  context(): SecureContext;
}

export interface ProbeResult {
  readonly ok: boolean;
  readonly latencyMs: number;
  /** A short description, such as `status 200`, `connection refused` or `no response within 2000 ms`. */
  readonly detail: string;
  readonly response?: ProbeResponse | undefined;
}

/** A check has only the status. */
export interface ProbeResponse {
  readonly status: number;
  readonly location?: string | undefined;
  readonly contentType?: string | undefined;
  /** The start of an HTML page, in Latin-1. */
  readonly html?: string | undefined;
  /** Whether the body of a visit has its text. Absent unless the body was read to its end or its limit. */
  readonly hasText?: boolean;
}

export interface CertificateSource {
  get(name: string | null): CertificateSpec | undefined;
}

/** `pools` must have been compiled from `state`. */
export function probeTargets(
  pools: readonly PoolSpec[],
  certificates: CertificateSource,
  secret: SecretSource,
  state: ReadonlyState,
): ProbeTarget[] {
  return pools.flatMap((pool) =>
    pool.health.protocol === 'none' ? [] : poolTargets(pool, certificates, secret, state),
  );
}

export function poolTargets(
  pool: PoolSpec,
  certificates: CertificateSource,
  secret: SecretSource,
  state: ReadonlyState,
): ProbeTarget[] {
  const { health, upstream } = pool;
  const options = health.tlsOptions ?? (health.tls ? upstream.tls : null);
  const tls = options && {
    ...options,
    context: () =>
      backendTlsContext({ ca: certificates.get(options.ca), client: certificates.get(options.clientCertificate) }),
  };
  // h2 is negotiated through TLS, so a plaintext check of an h2 pool uses HTTP/1.1.
  const http2 = upstream.protocol === (tls === null ? 'h2c' : 'h2');
  return pool.backends.map((backend) => ({
    pool: pool.name,
    backend: backend.id,
    host: backend.host,
    port: backend.healthPort ?? health.port ?? backend.port,
    isTrafficPort: (backend.healthPort ?? health.port ?? backend.port) === backend.port,
    health,
    check: checkId(state, backendKey(pool.name, backend.id)),
    http2,
    proxyProtocol: health.proxyProtocol ? upstream.proxyProtocol : 'none',
    tls,
    secret,
  }));
}
