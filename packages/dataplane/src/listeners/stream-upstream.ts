/**
 * Connects a raw stream to a backend, and retries other backends on failure. No client data is sent before the
 * connection is established, so a retry is always safe.
 */
import { isIP } from 'node:net';
import type { Socket } from 'node:net';
import type { PoolSpec } from '@flotilla/shared';
import { proxiedAddresses } from '../base/connection.ts';
import type { Accepted } from '../base/connection.ts';
import { SUSPECT_MS } from '../limits.ts';
import type { Backend, Pool } from '../routing/table.ts';
import { secureContext } from '../upstream/dial.ts';
import { proxyHeader } from '../upstream/proxy-header-out.ts';
import { dialPlain } from '../wire/dial-plain.ts';
import { dialTls } from '../wire/dial-tls.ts';
import type { DialedWire, Receiver } from '../wire/wire.ts';
import { FIXED_PORT } from './backend-port.ts';
import { chooseByAddress, pickByAddress } from './choose-by-address.ts';
import { withTlsExtensions } from './tls-extensions.ts';

export interface Upstream {
  readonly backend: Backend;
  readonly socket: DialedWire;
  /** Receives data from the backend. */
  receiver: Receiver | null;
}

/**
 * Calls `done` once, with a connected upstream that counts as in flight on its backend, or with null. Returns a
 * function that cancels the attempt.
 */
export function connectUpstream(accepted: Accepted, pool: Pool, done: (upstream: Upstream | null) => void): () => void {
  const { context, endpoints, backendPort = FIXED_PORT } = accepted;
  const pick = pickByAddress(endpoints.clientIp);
  let current: DialedWire | null = null;
  let isCanceled = false;

  function attempt(): void {
    const backend = pick.tried.length > pool.spec.retry.attempts ? null : chooseByAddress(context, pool, pick);
    if (backend === null) {
      done(null);
      return;
    }
    pick.tried.push(backend);
    const port = backendPort(backend.port);
    if (port === null) {
      attempt();
      return;
    }
    backend.runtime.begin();
    const upstream = dial(accepted, backend, port, pool.spec);
    const { socket } = upstream;
    current = socket;
    const timer = context.timers.after(pool.spec.upstream.connectTimeoutMs, () => socket.destroy());
    const failed = (): void => {
      timer.cancel();
      backend.runtime.end();
      if (isCanceled) return;
      // Any client can connect to a port of a range that the backend does not use at the moment. That must not eject the
      // backend, or move the client's session to one where the port belongs to another client.
      if (port === backend.port) {
        backend.runtime.suspectUntilMs = context.nowMs() + SUSPECT_MS;
        backend.runtime.consecutiveErrors++;
        context.reportOutlier(backend);
      } else if (pool.spec.affinity !== null) {
        done(null);
        return;
      }
      if (pick.tried.length <= pool.spec.retry.attempts) context.stats.retry(pool.spec.name, 'connect-failure');
      attempt();
    };
    socket.on('error', () => socket.destroy());
    socket.once('close', failed);
    socket.once(pool.spec.upstream.tls === null ? 'connect' : 'secureConnect', () => {
      timer.cancel();
      socket.off('close', failed);
      backend.runtime.consecutiveErrors = 0;
      socket.once('close', () => backend.runtime.end());
      done(upstream);
    });
  }

  attempt();
  return () => {
    isCanceled = true;
    current?.destroy();
  };
}

/** Returns the PROXY header that precedes the client's data. */
export function streamProxyHeader({ endpoints, tls }: Accepted, version: 'v1' | 'v2'): string {
  const addresses = proxiedAddresses(endpoints);
  if (tls === null || version === 'v1') return proxyHeader(version, addresses);
  return proxyHeader(version, { ...addresses, extensions: withTlsExtensions(addresses.extensions, tls) });
}

type Address = Pick<Backend, 'host' | 'port'>;
type UpstreamTls = NonNullable<PoolSpec['upstream']['tls']>;

function dial(accepted: Accepted, backend: Backend, port: number, spec: PoolSpec): Upstream {
  const receiver: Receiver = {
    received: (buffer, length) => upstream.receiver?.received(buffer, length),
    spliceTarget: () => upstream.receiver?.spliceTarget?.() ?? null,
    spliced: (length) => upstream.receiver?.spliced?.(length),
  };
  const { tls } = spec.upstream;
  const address = { host: backend.host, port };
  const socket: DialedWire = tls === null ? dialPlain(address, receiver) : dialSecure(accepted, address, spec, tls);
  if (tls !== null) socket.on('data', (chunk) => receiver.received(chunk, chunk.length));
  const upstream: Upstream = { backend, socket, receiver: null };
  return upstream;
}

/** Opens a TLS connection that allows half-open streams. It offers only the ALPN protocol agreed with the client. */
function dialSecure(accepted: Accepted, address: Address, spec: PoolSpec, tls: UpstreamTls): Socket {
  const secure = secureContext(tls, accepted.context.table().certificates);
  const servername = tls.serverName ?? (isIP(address.host) === 0 ? address.host : '');
  const options = { allowHalfOpen: true, secureContext: secure, servername, rejectUnauthorized: tls.verify };
  const { proxyProtocol } = spec.upstream;
  const header = proxyProtocol === 'none' ? null : () => streamProxyHeader(accepted, proxyProtocol);
  const alpn = accepted.tls?.alpn ?? '';
  return dialTls(address, alpn === '' ? options : { ...options, ALPNProtocols: [alpn] }, header);
}
