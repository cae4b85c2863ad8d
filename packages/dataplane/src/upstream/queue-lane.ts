/** The requests in a pool's queue that can use the same backends, and the choice of the one whose turn it is. */
import type { HttpError } from '../message/errors.ts';
import { type QueueDeadline, QueueHead } from '../routing/waiting-order.ts';
import type { RequestPath } from './queue-lengths.ts';

/** The search for the next request reads the oldest one and at most this many others, so that its cost is bounded. */
const SAMPLE_MAX_COUNT = 64;

export interface QueuedRequest {
  readonly exchange: RequestPath;
  /** Is the same for requests that can use the same backends, and empty for those that can use any. */
  readonly queueKey: string;
  /** The request is served as if it had arrived this much later. Absent or null if only its arrival counts. */
  readonly queueDelayMs?: number | null;
  /** Tries to choose a backend again, which may change the key. Returns false if the request must keep waiting. */
  findBackend(): boolean;
  leaveQueue(): void;
  fail(error: HttpError): void;
}

export interface Waiting extends QueueDeadline {
  readonly request: QueuedRequest;
  readonly ticket: number;
  /** The position in the order of arrival. */
  readonly serial: number;
}

/** A request with its ticket as of now. */
export interface Turn {
  readonly waiting: Waiting;
  readonly ticket: number;
}

export function precedes(turn: Turn, other: Turn): boolean {
  return ((turn.ticket - other.ticket) | 0 || turn.waiting.serial - other.waiting.serial) < 0;
}

function turnOf(waiting: Waiting): Turn {
  return { waiting, ticket: (waiting.ticket + (waiting.request.queueDelayMs ?? 0)) | 0 || 1 };
}

export class Lane {
  readonly key: string;
  readonly isForOneBackend: boolean;
  readonly head: QueueHead;
  /** Oldest first. */
  #waiting = new Map<QueuedRequest, Waiting>();
  /** The requests whose place can change, in no order, and the index of each. */
  readonly #delayable: Waiting[] = [];
  readonly #indexes = new Map<QueuedRequest, number>();
  #searchesCount = 0;

  constructor(key: string, isForOneBackend: boolean, serve: () => void) {
    this.key = key;
    this.isForOneBackend = isForOneBackend;
    this.head = new QueueHead(this, serve);
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  /** Returns the requests, oldest first. */
  values(): Iterable<Waiting> {
    return this.#waiting.values();
  }

  add(waiting: Waiting): void {
    const { request } = waiting;
    this.#waiting.set(request, waiting);
    if (typeof request.queueDelayMs === 'number') this.#indexes.set(request, this.#delayable.push(waiting) - 1);
  }

  delete(request: QueuedRequest): void {
    this.#waiting.delete(request);
    const index = this.#indexes.get(request);
    if (index === undefined) return;
    const last = this.#delayable.pop() as Waiting;
    if (last.request !== request) {
      this.#delayable[index] = last;
      this.#indexes.set(last.request, index);
    }
    this.#indexes.delete(request);
  }

  /** Restores the order of arrival after a request has come from another lane. */
  sort(): void {
    this.#waiting = new Map([...this.#waiting].sort(([, a], [, b]) => a.serial - b.serial));
  }

  /** A queue has no empty lanes. */
  next(): Turn {
    const oldest = this.#waiting.values().next().value as Waiting;
    let best = turnOf(oldest);
    if (best.ticket === oldest.ticket && oldest.deadlineMs < Infinity) return best;
    const step = Math.ceil(this.#delayable.length / SAMPLE_MAX_COUNT) || 1;
    for (let index = this.#searchesCount++ % step; index < this.#delayable.length; index += step) {
      const turn = turnOf(this.#delayable[index] as Waiting);
      if (precedes(turn, best)) best = turn;
    }
    return best;
  }
}
