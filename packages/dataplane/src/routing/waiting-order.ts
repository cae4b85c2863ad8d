/**
 * Orders the queues of all proxy threads at a backend's connection limit. Without it, a thread would pass each of its
 * connections on to its own queue, and the requests of other threads would time out.
 *
 * Each waiting request has a ticket. Shared memory holds the earliest ticket that a backend has refused, and all later
 * requests leave one connection free for it.
 */
import { type Quotas, sharedClockMs } from '@flotilla/shared';

/** A free connection is reserved for this long, because the waiting thread may be blocked or dead. */
const RESERVATION_MS = 100;
/** Longer than any queue timeout. */
const PRIORITY_MS = 2 ** 29;
const NO_TICKET = 0;

/** A ticket is the time of arrival in 32 bits. Requests that need one backend precede those that can use any. */
export function takeTicket(isForOneBackend: boolean): number {
  return (sharedClockMs(performance.now()) - (isForOneBackend ? PRIORITY_MS : 0)) | 0 || 1;
}

const precedes = (ticket: number, other: number): boolean =>
  ticket !== NO_TICKET && (other === NO_TICKET || ((ticket - other) | 0) < 0);

/** The queue that is dispatching. As a parameter, it would have to pass through every algorithm and kind of affinity. */
const dispatching: { head: QueueHead | null } = { head: null };

/** The first request of one queue. */
export class QueueHead {
  ticket = NO_TICKET;
  readonly refusedBy = new Set<Reservation>();
  /** Called when a backend that has refused the request may have room. */
  readonly retry: () => void;

  constructor(retry: () => void) {
    this.retry = retry;
  }

  /** Runs `dispatch` with the precedence of the ticket. It returns false if the request must keep waiting. */
  attempt(ticket: number, dispatch: () => boolean): boolean {
    if (ticket !== this.ticket) this.leave();
    this.ticket = ticket;
    const outer = dispatching.head;
    dispatching.head = this;
    try {
      return dispatch();
    } finally {
      dispatching.head = outer;
    }
  }

  /** Must be called when the queue has become empty. */
  leave(): void {
    if (this.refusedBy.size === 0) return;
    for (const reservation of this.refusedBy) reservation.cancel(this);
    this.refusedBy.clear();
  }
}

/** One thread's view of the request that gets a backend's next connection. */
export class Reservation {
  readonly #quotas: () => Quotas;
  readonly #slot: number;
  readonly #heads = new Set<QueueHead>();
  #watched: Quotas['connections'] | null = null;
  #yieldedTo = NO_TICKET;
  #yieldedAtMs = 0;

  constructor(quotas: () => Quotas, slot: number) {
    this.#quotas = quotas;
    this.#slot = slot;
  }

  get isForAnother(): boolean {
    return precedes(this.#quotas().connections.ticket(this.#slot), dispatching.head?.ticket ?? NO_TICKET);
  }

  /** Records a refusal. `isFull` is false if only the reservation has caused it. */
  refused(isFull: boolean): void {
    const { connections } = this.#quotas();
    const first = connections.ticket(this.#slot);
    if (isFull) this.#yieldedTo = NO_TICKET;
    else if (first !== this.#yieldedTo) [this.#yieldedTo, this.#yieldedAtMs] = [first, performance.now()];
    else if (performance.now() - this.#yieldedAtMs > RESERVATION_MS)
      connections.replaceTicket(this.#slot, first, NO_TICKET);

    const { head } = dispatching;
    if (head === null) return;
    // Queues also poll, which repairs a lost race for the ticket and a missed notification.
    if (precedes(head.ticket, first)) connections.replaceTicket(this.#slot, first, head.ticket);
    head.refusedBy.add(this);
    this.#heads.add(head);
    if (this.#watched === connections) return;
    this.#watched = connections;
    void connections.released(this.#slot).then(() => {
      this.#watched = null;
      for (const waiting of Array.from(this.#heads)) waiting.retry();
    });
  }

  cancel(head: QueueHead): void {
    this.#heads.delete(head);
    this.#quotas().connections.replaceTicket(this.#slot, head.ticket, NO_TICKET);
  }

  notifyRelease(): void {
    this.#quotas().connections.notifyRelease(this.#slot);
  }
}
