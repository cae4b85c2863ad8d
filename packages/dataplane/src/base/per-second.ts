/** A rate limiter with a fixed one-second window. */

const SECOND_MS = 1_000;

export class PerSecond {
  readonly #count: number;
  readonly #nowMs: () => number;
  #untilMs = 0;
  #left = 0;

  constructor(count: number, nowMs: () => number) {
    this.#count = count;
    this.#nowMs = nowMs;
  }

  take(): boolean {
    const nowMs = this.#nowMs();
    if (nowMs >= this.#untilMs) [this.#untilMs, this.#left] = [nowMs + SECOND_MS, this.#count];
    return this.#left-- > 0;
  }
}
