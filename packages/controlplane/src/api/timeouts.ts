/**
 * Request and idle timeouts of API connections. Node recreates a socket's timer before and after each response. Using
 * the same duration for both lets each connection keep one timer, which any activity refreshes.
 */
import type { Server } from 'node:http';
import { Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import { apiIdleMs, apiKeepAliveMs, apiRequestTimeoutMs } from '../limits.ts';
import { acceptInBursts } from './accept-bursts.ts';

/** Applies the timeouts to new connections, and shortens their wait in the accept queue, which no timeout covers. */
export function applyTimeouts(server: Server): void {
  acceptInBursts(server);
  server.requestTimeout = apiRequestTimeoutMs;
  server.keepAliveTimeout = apiKeepAliveMs;
  server.keepAliveTimeoutBuffer = apiIdleMs - apiKeepAliveMs;
  server.timeout = apiIdleMs;
  // Prepended, because Node's own listener already sets the timer.
  server.prependListener(server instanceof TlsServer ? 'secureConnection' : 'connection', (socket: Socket) => {
    socket.setTimeout = setTimeoutOnce;
  });
}

function setTimeoutOnce(this: Socket, ms: number, callback?: () => void): Socket {
  if (ms === this.timeout && callback === undefined) return this;
  return Socket.prototype.setTimeout.call(this, ms, callback);
}
