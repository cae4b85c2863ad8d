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
import { chooseByAddress, pickByAddress } from './choose-by-address.ts';

export interface Upstream {
  readonly backend: Backend;
  readonly socket: Socket;
  /** Receives data from the backend. The buffer is valid only during the call. */
  receiver: (buffer: Buffer, length: number) => void;
}

/**
 * Calls `done` once, with a connected upstream that counts as in flight on its backend, or with null. Returns a
 * function that cancels the attempt.
 */
export function connectUpstream(accepted: Accepted, pool: Pool, done: (upstream: Upstream | null) => void): () => void {
  const { context, endpoints } = accepted;
  const pick = pickByAddress(endpoints.clientIp);
  let current: Socket | null = null;
  let isCanceled = false;

  function attempt(): void {
    const backend = pick.tried.length > pool.spec.retry.attempts ? null : chooseByAddress(context, pool, pick);
    if (backend === null) {
      done(null);
      return;
    }
    pick.tried.push(backend);
    backend.runtime.begin();
    const upstream = dial(accepted, backend, pool.spec);
    const { socket } = upstream;
    current = socket;
    const timer = context.timers.after(pool.spec.upstream.connectTimeoutMs, () => socket.destroy());
    const failed = (): void => {
      timer.cancel();
      backend.runtime.end();
      if (isCanceled) return;
      backend.runtime.suspectUntilMs = context.nowMs() + SUSPECT_MS;
      backend.runtime.consecutiveErrors++;
      context.reportOutlier(backend);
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

type UpstreamTls = NonNullable<PoolSpec['upstream']['tls']>;

function dial(accepted: Accepted, backend: Backend, spec: PoolSpec): Upstream {
  const received = (buffer: Buffer, length: number): void => upstream.receiver(buffer, length);
  const { tls } = spec.upstream;
  const socket = tls === null ? dialPlain(backend, received) : dialSecure(accepted, backend, spec, tls);
  if (tls !== null) socket.on('data', (chunk: Buffer) => received(chunk, chunk.length));
  const upstream: Upstream = { backend, socket, receiver: () => {} };
  return upstream;
}

/** Opens a TLS connection. Unlike an HTTP upstream, it offers no ALPN protocol and allows half-open streams. */
function dialSecure({ context, endpoints }: Accepted, backend: Backend, spec: PoolSpec, tls: UpstreamTls): Socket {
  const secure = secureContext(tls, context.table().certificates);
  const servername = tls.serverName ?? (isIP(backend.host) === 0 ? backend.host : '');
  const options = { allowHalfOpen: true, secureContext: secure, servername, rejectUnauthorized: tls.verify };
  const { proxyProtocol } = spec.upstream;
  const header = proxyProtocol === 'none' ? null : () => proxyHeader(proxyProtocol, proxiedAddresses(endpoints));
  return dialTls(backend, options, header);
}
