/** Sends with `node:dgram`, which would otherwise queue without limit while the kernel's send buffer is full. */
import type { Socket } from 'node:dgram';

export const UNSENT_DATAGRAMS_MAX_COUNT = 256;

/**
 * Drops the datagram and returns false if the socket's queue is full. A connected socket needs no `destination`. Errors
 * of the system call are reported only to `onSent`.
 */
export function sendDatagram(
  socket: Socket,
  datagram: Buffer,
  destination: { address: string; port: number } | null,
  onSent?: (error: NodeJS.ErrnoException | null) => void,
): boolean {
  if (socket.getSendQueueCount() >= UNSENT_DATAGRAMS_MAX_COUNT) return false;
  if (destination === null) socket.send(datagram, onSent);
  else socket.send(datagram, destination.port, destination.address, onSent);
  return true;
}
