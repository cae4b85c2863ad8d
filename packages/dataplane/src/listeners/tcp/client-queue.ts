/**
 * One proxy thread's FIFO queue of clients that wait at a listener's connection limit. They are accepted and paused
 * instead of staying in the kernel's backlog, because several listeners can share a listening socket.
 */
import type { Timers } from '../../base/timers.ts';
import { QUEUE_POLL_MS } from '../../limits.ts';
import { Sweeper } from '../../upstream/sweeper.ts';
import type { Wire } from '../../wire/wire.ts';

/** Each waiting client uses a file descriptor. */
const WAITING_MAX_COUNT = 4_096;

interface ClientQueueOwner {
  /** Takes a slot of the listener. Returns false if none is free. */
  enter(): boolean;
  refuse(socket: Wire): void;
}

export class ClientQueue {
  readonly #timers: Timers;
  readonly #owner: ClientQueueOwner;
  readonly #sweeper: Sweeper;
  readonly #waiting = new Map<Wire, () => void>();

  constructor(timers: Timers, owner: ClientQueueOwner) {
    this.#timers = timers;
    this.#owner = owner;
    this.#sweeper = new Sweeper(timers, () => this.serve());
  }

  get isFull(): boolean {
    return this.#waiting.size >= WAITING_MAX_COUNT;
  }

  /** Calls `admitted` when the client has a slot. Its socket is then still paused. */
  add(socket: Wire, timeoutMs: number, admitted: () => void): void {
    const timer = this.#timers.after(timeoutMs, () => this.#owner.refuse(socket));
    // A paused Node.js socket emits `end` if the client leaves without sending data. A later handler would miss that.
    const ended = (): void => void socket.destroy();
    const remove = (): void => {
      timer.cancel();
      this.#waiting.delete(socket);
      socket.off('end', ended);
    };
    socket.pause();
    socket.on('end', ended);
    socket.once('close', remove);
    this.#waiting.set(socket, () => {
      remove();
      admitted();
    });
    this.#sweeper.after(QUEUE_POLL_MS);
  }

  /** Admits clients while slots are free. Polling finds the slots of a raised limit or of a replaced listener. */
  serve(): void {
    if (this.#waiting.size === 0) return;
    for (const [socket, admit] of this.#waiting) {
      if (socket.destroyed) continue;
      if (!this.#owner.enter()) return this.#sweeper.after(QUEUE_POLL_MS);
      admit();
    }
  }
}
