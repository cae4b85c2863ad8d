/**
 * Turns on TCP keepalive, so that the connections of a client or backend that has lost its power or its network end
 * within two minutes. That takes four system calls, which short connections do not pay: clients inherit the options from
 * the listening socket, and a connection to a backend gets them only if it lasts.
 */
import type { Socket } from 'node:net';
import { type KeepAlive, setKeepAlive } from '@flotilla/native';
import { NativeWire } from './native-wire.ts';

const KEEP_ALIVE: KeepAlive = { idleMs: 60_000, intervalMs: 10_000, probesCount: 6 };
const LASTING_MS = 1_000;

/** Returns false if the accepted sockets do not inherit the options, and each needs {@link keepAlive}. */
export const keepClientsAlive = (listeningFd: number): boolean => setKeepAlive(listeningFd, KEEP_ALIVE);

export function keepAlive(wire: NativeWire | Socket): void {
  // Node.js before 26.4 ignores the last two arguments, and sends ten probes a second apart.
  if (!(wire instanceof NativeWire))
    wire.setKeepAlive(true, KEEP_ALIVE.idleMs, KEEP_ALIVE.intervalMs, KEEP_ALIVE.probesCount);
  else if (wire.socket !== null) setKeepAlive(wire.socket.fd, KEEP_ALIVE);
}

/** Takes a TCP connection to a backend that is not established yet. Until then, its descriptor can change. */
export function keepAliveIfLasting<T extends NativeWire | Socket>(wire: T): T {
  wire.once('connect', () => {
    const timer = setTimeout(keepAlive, LASTING_MS, wire).unref();
    wire.once('close', () => clearTimeout(timer));
  });
  return wire;
}
