/**
 * Tracks which listening UDP sockets have sessions, across the proxy threads. SO_REUSEPORT chooses among the sockets
 * that are open, so if one thread closed its socket early, clients would reach threads that do not have their sessions.
 */
import { crc32 } from 'node:zlib';
import { UDP_SOCKET_SLOTS_COUNT } from '@flotilla/shared';
import type { Timers } from '../../base/timers.ts';
import { Sweeper } from '../../upstream/sweeper.ts';
import type { EndpointAddress } from '../ports/endpoint.ts';

const POLL_MS = 100;

/**
 * Returns null for a hidden port, which threads do not share. Sockets of two hosts can get the same slot, which only
 * delays closing them.
 */
export function slotOf({ host, port }: EndpointAddress): number | null {
  return port === 0 ? null : (crc32(host) + port) % UDP_SOCKET_SLOTS_COUNT;
}

export class UdpSocketUse {
  readonly #counts: Uint8Array;
  readonly #ownOffset: number;
  readonly #sweeper: Sweeper;
  #waiting = new Set<() => void>();
  #hasStoppedWaiting = false;

  /** Without `memory`, no socket waits for other threads. */
  constructor(memory: SharedArrayBuffer | undefined, threadId: number, timers: Timers) {
    this.#counts = new Uint8Array(memory ?? new SharedArrayBuffer(0));
    this.#ownOffset = threadId * UDP_SOCKET_SLOTS_COUNT;
    this.#sweeper = new Sweeper(timers, () => this.#retry());
  }

  /** Whether a socket of this thread is open only for the sessions of other threads. */
  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Records that a socket has got its first session (1), or lost its last one (-1). */
  count(slot: number | null, change: 1 | -1): void {
    if (slot !== null && this.#counts.length > 0) Atomics.add(this.#counts, this.#ownOffset + slot, change);
  }

  /** Returns true if a thread has sessions in this slot. `retry` is then called a little later. */
  defersClose(slot: number | null, retry: () => void): boolean {
    if (slot === null || this.#hasStoppedWaiting) return false;
    for (let at = slot; at < this.#counts.length; at += UDP_SOCKET_SLOTS_COUNT) {
      if (Atomics.load(this.#counts, at) === 0) continue;
      this.#waiting.add(retry);
      this.#sweeper.after(POLL_MS);
      return true;
    }
    return false;
  }

  /** Lets all sockets close, because the thread is about to exit. */
  stopWaiting(): void {
    this.#hasStoppedWaiting = true;
    this.#retry();
  }

  #retry(): void {
    const waiting = this.#waiting;
    this.#waiting = new Set();
    for (const retry of waiting) retry();
  }
}
