/**
 * Ends the connections of a peer that has lost its power or its network: those to a backend within a minute, and the idle
 * ones of a client within two. TCP keepalive takes four system calls, which short connections do not pay: clients inherit
 * the options from the listening socket, and a connection to a backend gets them only if it lasts.
 */
import type { Socket } from 'node:net';
import { type KeepAlive, setKeepAlive } from '@flotilla/native';
import { resetNow, unresponsiveMs } from './delivery.ts';
import { NativeWire } from './native-wire.ts';

const FOR_CLIENTS: KeepAlive = { idleMs: 60_000, intervalMs: 10_000, probesCount: 6 };
const FOR_BACKENDS: KeepAlive = { idleMs: 15_000, intervalMs: 5_000, probesCount: 6 };
const LASTING_MS = 1_000;
const UNRESPONSIVE_MAX_MS = 40_000;
const POLL_MS = 10_000;

/** Returns false if the accepted sockets do not inherit the options, and each needs {@link keepAlive}. */
export const keepClientsAlive = (listeningFd: number): boolean => setKeepAlive(listeningFd, FOR_CLIENTS);

export function keepAlive(wire: NativeWire | Socket, options = FOR_CLIENTS): void {
  // Node.js before 26.4 ignores the last two arguments, and sends ten probes a second apart.
  if (!(wire instanceof NativeWire)) wire.setKeepAlive(true, options.idleMs, options.intervalMs, options.probesCount);
  else if (wire.socket !== null) setKeepAlive(wire.socket.fd, options);
}

/** Takes a TCP connection to a backend that is not established yet. Until then, its descriptor can change. */
export function keepAliveIfLasting<T extends NativeWire | Socket>(wire: T): T {
  wire.once('connect', () => {
    const timer = setTimeout(watchBackend, LASTING_MS, wire).unref();
    wire.once('close', () => clearTimeout(timer));
  });
  return wire;
}

/**
 * The kernel sends no keepalive probes while data is unacknowledged, and retransmits that for a quarter of an hour.
 * TCP_USER_TIMEOUT would shorten this, but would also end the connection to a live backend that has paused reading.
 */
function watchBackend(wire: NativeWire | Socket): void {
  if (wire.destroyed) return;
  keepAlive(wire, FOR_BACKENDS);
  const timer = setInterval(() => {
    if (unresponsiveMs(wire) >= UNRESPONSIVE_MAX_MS) resetNow(wire);
  }, POLL_MS).unref();
  wire.once('close', () => clearInterval(timer));
}
