/**
 * While memory is low, the connections of a thread read ahead of their consumers as little as possible, both in the
 * process and in the kernel, whose socket buffers count toward a container's limit.
 */
import type { Socket } from 'node:net';
import { descriptorOf, restrainBuffers } from '@flotilla/native';
import { currentLoop } from './io-loop.ts';

const THROTTLED_READ_BYTES = 16_384;

/** The open sockets of Node.js. A Set would keep closed ones from being collected early. */
const sockets: (Socket | null)[] = [];
const freeSlots: number[] = [];
let isOn = false;

export const isThrottled = (): boolean => isOn;

/** Returns how much to read at once from a source whose consumer may stall. */
export const readBytes = (usualBytes: number): number => (isOn ? THROTTLED_READ_BYTES : usualBytes);

export function setThrottled(isWanted: boolean): void {
  if (isWanted === isOn) return;
  isOn = isWanted;
  for (const { fd } of currentLoop()?.connections() ?? []) restrainBuffers(fd, isOn);
  for (const socket of sockets) if (socket !== null) restrainBuffers(descriptorOf(socket), isOn);
}

/** Registers a socket of Node.js until it closes. Native wires are known to their loop. */
export function throttleable<T extends Socket>(socket: T): T {
  const slot = freeSlots.pop() ?? sockets.length;
  sockets[slot] = socket;
  socket.once('close', () => {
    sockets[slot] = null;
    freeSlots.push(slot);
  });
  if (isOn && socket.connecting) socket.once('connect', () => restrainBuffers(descriptorOf(socket), isOn));
  else if (isOn) restrainBuffers(descriptorOf(socket), true);
  return socket;
}
