/** Decisions that depend on which bytes the peer of a connection has acknowledged. */
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import {
  acknowledgedBytes,
  descriptorOf,
  isSending,
  resetOnClose,
  skipTimeWait,
  unacknowledgedMs,
  unsentBytes,
} from '@flotilla/native';
import { DELIVERY_POLL_MAX_MS, LINGER_TOTAL_MAX_MS } from '../limits.ts';
import { NativeWire } from './native-wire.ts';
import type { Wire } from './wire.ts';

/** Covers GOAWAY, close_notify and FIN, which stay in the kernel if an idle peer has vanished. */
const CLOSING_MAX_BYTES = 128;

const fdOf = (wire: Wire): number =>
  wire instanceof NativeWire ? (wire.socket?.fd ?? -1) : descriptorOf(wire as Socket);

/**
 * Whether the peer has acknowledged exactly the first `before` bytes of the TCP connection. A FIN also carries an
 * acknowledgment, so a peer that closed without acknowledging any of a request cannot have read it. A reset gives no
 * such guarantee. If the system does not provide the count, all bytes count as delivered.
 */
export function ackedNothingSince(wire: Wire, before: number): boolean {
  return before >= 0 && acknowledgedBytes(fdOf(wire)) === before;
}

/**
 * The bytes that wait, here or in the kernel, for the peer to read. Closing would put them at risk: the kernel responds
 * to any further input with a reset, and discards them.
 */
export function backlogBytes(wire: Wire): number {
  return wire.writableLength + Math.max(0, unsentBytes(fdOf(wire)) - CLOSING_MAX_BYTES);
}

/** The bytes that the peer has acknowledged so far. The result is constant if the system does not provide the count. */
export const deliveredBytes = (wire: Wire): number => acknowledgedBytes(fdOf(wire));

/** For how long the peer's machine has ignored what was sent to it, or 0 if it responds. */
export const unresponsiveMs = (wire: Wire): number => unacknowledgedMs(fdOf(wire));

/**
 * Frees the local port when the connection closes, instead of a minute later. Unlike with an immediate reset, the peer
 * first receives all data and a FIN.
 */
export const freePortOnClose = (wire: Wire): void => skipTimeWait(fdOf(wire));

/** Resets a connection, also one with TLS, because many peers take a FIN without close_notify for a normal end. */
export function resetNow(wire: Wire): void {
  if (wire.destroyed) return;
  // Node.js itself can reset neither a TLS socket nor one that is shutting down.
  if (resetOnClose(fdOf(wire)) || wire instanceof TLSSocket || wire.writableEnded) wire.destroy();
  else wire.resetAndDestroy();
}

/**
 * Resets a connection once the peer has acknowledged all that was written, because a reset discards the rest. The wait
 * is limited. The wire keeps reading, since the peer may not read until it has finished sending.
 */
export function resetAfterDelivery(wire: Wire): void {
  // If the wire is destroyed during the wait, as at the end of a drain, that must not send a FIN.
  if (!wire.writableEnded) resetOnClose(fdOf(wire));
  const poll = (waitedMs: number): void => {
    const isPending = !wire.destroyed && (wire.writableLength > 0 || isSending(fdOf(wire)));
    if (!isPending || waitedMs >= LINGER_TOTAL_MAX_MS) return resetNow(wire);
    wire.resume();
    const delayMs = Math.min(waitedMs + 1, DELIVERY_POLL_MAX_MS);
    setTimeout(poll, delayMs, waitedMs + delayMs).unref();
  };
  poll(0);
}
