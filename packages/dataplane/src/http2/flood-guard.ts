/**
 * Limits the useless work that a peer can cause: control frames, and streams that the peer resets or provokes us to
 * reset (CVE-2019-9512 and related attacks, CVE-2023-44487, CVE-2025-8671). Both limits are token buckets that refill
 * over time. Real messages also refill the control frame bucket.
 */
import {
  CONTROL_BURST_COUNT,
  CONTROL_PER_MESSAGE_COUNT,
  CONTROL_PER_SECOND_COUNT,
  RESET_BURST_COUNT,
  RESET_PER_SECOND_COUNT,
} from './limits.ts';

const SECOND_MS = 1_000;

export class FloodGuard {
  readonly #now: () => number;
  #sinceMs: number;
  #control = CONTROL_BURST_COUNT;
  #resets = RESET_BURST_COUNT;

  constructor(now: () => number) {
    this.#now = now;
    this.#sinceMs = now();
  }

  /** Counts a control frame. Returns false if the limit is exceeded. */
  control(): boolean {
    if (--this.#control >= 0) return true;
    this.#refill();
    return this.#control >= 0;
  }

  /** Counts a stream that the peer reset or caused us to reset. Returns false if the limit is exceeded. */
  reset(): boolean {
    if (--this.#resets >= 0) return true;
    this.#refill();
    return this.#resets >= 0;
  }

  /** Grants control frame credit for a header block or a non-empty DATA frame. */
  message(): void {
    this.#control = Math.min(CONTROL_BURST_COUNT, this.#control + CONTROL_PER_MESSAGE_COUNT);
  }

  #refill(): void {
    const nowMs = this.#now();
    const seconds = (nowMs - this.#sinceMs) / SECOND_MS;
    this.#sinceMs = nowMs;
    this.#control = Math.min(CONTROL_BURST_COUNT, this.#control + seconds * CONTROL_PER_SECOND_COUNT);
    this.#resets = Math.min(RESET_BURST_COUNT, this.#resets + seconds * RESET_PER_SECOND_COUNT);
  }
}
