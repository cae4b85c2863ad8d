/**
 * Limits how long, and how much, a client may keep sending after its request has been answered. The period starts once
 * the whole response is written, and the owner polls for its end.
 */
import { LINGER_MAX_BYTES, LINGER_MAX_MS, LINGER_TOTAL_MAX_MS } from '../limits.ts';

export class Linger {
  readonly #sinceMs: number;
  #lastMs: number;
  #bytes = 0;
  #seenBytes = 0;

  constructor(nowMs: number) {
    this.#sinceMs = nowMs;
    this.#lastMs = nowMs;
  }

  /** Counts discarded bytes. Returns false if the limit is exceeded. */
  discard(bytes: number): boolean {
    this.#bytes += bytes;
    return this.#bytes <= LINGER_MAX_BYTES;
  }

  isOver(nowMs: number): boolean {
    if (this.#bytes !== this.#seenBytes) this.#lastMs = nowMs;
    this.#seenBytes = this.#bytes;
    return nowMs - this.#lastMs >= LINGER_MAX_MS || nowMs - this.#sinceMs >= LINGER_TOTAL_MAX_MS;
  }
}
