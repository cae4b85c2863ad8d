/**
 * Enforces `upstream.responseTimeoutMs`, the time from the end of the request to the response head. The timer does not
 * run during the upload.
 */
import type { Timer } from '../base/timers.ts';
import type { Exchange } from './exchange.ts';

export class AnswerTimer {
  readonly #exchange: Exchange;
  readonly #expired: () => void;
  #timer: Timer | null = null;

  constructor(exchange: Exchange, expired: () => void) {
    this.#exchange = exchange;
    this.#expired = expired;
  }

  /** Starts the timer if the request is complete and the pool has a response timeout. */
  start(): void {
    const { pool, requestDone, engine } = this.#exchange;
    const timeoutMs = pool?.spec.upstream.responseTimeoutMs ?? 0;
    if (timeoutMs === 0 || !requestDone) return;
    this.cancel();
    this.#timer = engine.context.timers.after(timeoutMs, this.#expired);
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}
