/** Chooses the connections to reset when memory runs out, so that one client cannot make a node refuse all others. */
import type { ClientConnection } from '../../base/connection.ts';
import { backlogBytes } from '../../wire/delivery.ts';
import type { Wire } from '../../wire/wire.ts';

/** An estimate for what a transfer has read ahead of a receiver that does not keep up. */
const BLOCKED_TRANSFER_BYTES = 131_072;

export interface BlockedConnection {
  readonly client: string;
  readonly bytes: number;
  evict(): void;
}

/** Estimates the data that waits for either peer. It is 0 for an idle connection, and for one whose peers keep up. */
export function blockedBytes(socket: Wire, connection: ClientConnection): number {
  if (socket.destroyed) return 0;
  const streamBytes = (connection.countBlockedStreams?.() ?? 0) * BLOCKED_TRANSFER_BYTES;
  const isBlocked = socket.writableLength > 0 || socket.isPaused();
  return streamBytes + (isBlocked ? BLOCKED_TRANSFER_BYTES + backlogBytes(socket) : 0);
}

/**
 * Evicts the fullest connections of the clients that hold more than `shareBytes`, and returns whether there were any.
 * One call frees only about half of the excess, because that may be enough, and an address can stand for many users.
 */
export function evictExcess(connections: readonly BlockedConnection[], shareBytes: number): boolean {
  let hasEvicted = false;
  for (const own of Map.groupBy(connections, ({ client }) => client).values()) {
    let wantedBytes = (own.reduce((total, { bytes }) => total + bytes, 0) - shareBytes) / 2;
    for (const connection of own.sort((a, b) => b.bytes - a.bytes)) {
      if (wantedBytes <= 0) break;
      wantedBytes -= connection.bytes;
      connection.evict();
      hasEvicted = true;
    }
  }
  return hasEvicted;
}
