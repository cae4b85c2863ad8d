/**
 * Batches the pins that the proxy threads propose and commits them. A batch is proposed after `PIN_BATCH_MS`, with at
 * most `PIN_COMMANDS_MAX` commands in flight.
 *
 * Requests never wait for a pin. Pins are queued while there is no leader, and failed proposals are retried, which is
 * safe because a repeated pin only extends its session.
 *
 * Under overload, only needed pins are queued, up to twice `PIN_QUEUE_MAX`. A pin is needed if the session's backend is
 * not its first choice. Other sessions get the same backend on every node without a pin, so their pins are skipped and
 * counted.
 */
import { PIN_NEEDED, PIN_PROPOSAL_WORDS } from '@flotilla/shared';
import {
  PIN_BATCH_MAX,
  PIN_BATCH_MS,
  PIN_COMMANDS_MAX,
  PIN_LAG_MAX_MS,
  PIN_QUEUE_MAX,
  PIN_RETRY_MS,
} from './limits.ts';

const SLOT = PIN_PROPOSAL_WORDS - 1;

export interface PinBrokerOptions {
  readonly propose: (items: Int32Array) => Promise<unknown>;
  /** Returns true while nothing can be committed, so that pins must stay queued. */
  readonly isPaused: () => boolean;
  /** Added to the time for which pins are collected. */
  readonly extraDelayMs?: () => number;
  readonly onSkipped: (count: number) => void;
}

export class PinBroker {
  readonly #options: PinBrokerOptions;
  readonly #queue = new Int32Array(2 * PIN_QUEUE_MAX * PIN_PROPOSAL_WORDS);
  /** Number of words in use in `#queue`. */
  #used = 0;
  /** Start times of the commands in flight, oldest first. */
  readonly #startsMs: number[] = [];
  #timer: NodeJS.Timeout | null = null;
  #closed = false;

  constructor(options: PinBrokerOptions) {
    this.#options = options;
  }

  get waiting(): number {
    return this.#used / PIN_PROPOSAL_WORDS;
  }

  /** True if the queue has reached `PIN_QUEUE_MAX` or commits are lagging. */
  get flooded(): boolean {
    const oldestMs = this.#startsMs[0];
    const lags = oldestMs !== undefined && performance.now() - oldestMs > PIN_LAG_MAX_MS;
    return lags || this.waiting >= PIN_QUEUE_MAX;
  }

  /** Queues proposed pins. `skipped` is the number of pins that the proxy thread has already dropped. */
  offer(words: Int32Array, skipped: number): void {
    let dropped = skipped;
    for (let at = 0; at + PIN_PROPOSAL_WORDS <= words.length; at += PIN_PROPOSAL_WORDS) {
      const isNeeded = ((words[at + SLOT] ?? 0) & PIN_NEEDED) !== 0;
      if (this.#closed || this.#used === this.#queue.length || (!isNeeded && this.flooded)) dropped += 1;
      else this.#push(words, at);
    }
    if (dropped > 0) this.#options.onSkipped(dropped);
    this.#flushIn(PIN_BATCH_MS);
  }

  close(): void {
    this.#closed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#used = 0;
  }

  #requeue(items: Int32Array): void {
    if (this.#closed || this.#used + items.length > this.#queue.length) {
      this.#options.onSkipped(items.length / PIN_PROPOSAL_WORDS);
      return;
    }
    this.#queue.set(items, this.#used);
    this.#used += items.length;
  }

  #push(words: Int32Array, at: number): void {
    for (let word = 0; word < PIN_PROPOSAL_WORDS; word += 1) this.#queue[this.#used + word] = words[at + word] ?? 0;
    this.#used += PIN_PROPOSAL_WORDS;
    const slot = this.#used - 1;
    this.#queue[slot] = (this.#queue[slot] ?? 0) & ~PIN_NEEDED;
  }

  #flushIn(ms: number): void {
    if (this.#used > 0 && !this.#closed)
      this.#timer ??= setTimeout(() => this.#flush(), ms + (this.#options.extraDelayMs?.() ?? 0));
  }

  #flush(): void {
    this.#timer = null;
    if (this.#options.isPaused()) return this.#flushIn(PIN_RETRY_MS);
    while (this.#used > 0 && this.#startsMs.length < PIN_COMMANDS_MAX && !this.#closed) {
      const length = Math.min(this.#used, PIN_BATCH_MAX * PIN_PROPOSAL_WORDS);
      const items = this.#queue.slice(0, length);
      this.#queue.copyWithin(0, length, this.#used);
      this.#used -= length;
      void this.#commit(items);
    }
  }

  async #commit(items: Int32Array): Promise<void> {
    const startedMs = performance.now();
    this.#startsMs.push(startedMs);
    const committed = await this.#options.propose(items).then(
      () => true,
      () => false,
    );
    this.#startsMs.splice(this.#startsMs.indexOf(startedMs), 1);
    if (!committed) this.#requeue(items);
    this.#flushIn(committed ? 0 : PIN_RETRY_MS);
  }
}
