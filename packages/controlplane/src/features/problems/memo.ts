/** Caches a result, and bounds the share of CPU time that computing it takes, however large the configuration is. */

/** After a change, the result is computed again once this multiple of the last duration has passed. */
const CHANGED_REST_RATIO = 50;
/** The same for a result that has only aged. */
const AGED_REST_RATIO = 2_000;
const REST_MAX_MS = 30_000;

export class Memo<T> {
  readonly #compute: () => T;
  #value: T | undefined;
  #computedMs = 0;
  #durationMs = 0;
  #hasChanged = false;

  constructor(compute: () => T) {
    this.#compute = compute;
  }

  /** True if the result may not show the latest change yet. */
  get hasChanged(): boolean {
    return this.#hasChanged;
  }

  invalidate(): void {
    this.#hasChanged = true;
  }

  /** Returns the result. A cheap one is at most `maxAgeMs` old. */
  get(maxAgeMs: number): T {
    const startMs = performance.now();
    const restMs = Math.min(this.#durationMs * (this.#hasChanged ? CHANGED_REST_RATIO : AGED_REST_RATIO), REST_MAX_MS);
    const isDue = startMs - this.#computedMs >= (this.#hasChanged ? restMs : Math.max(restMs, maxAgeMs));
    if (this.#value !== undefined && !isDue) return this.#value;
    this.#hasChanged = false;
    this.#value = this.#compute();
    this.#computedMs = performance.now();
    // One slow run may be due to the compiler or to another process, so the estimate rises only gradually.
    this.#durationMs = Math.min(this.#computedMs - startMs, 2 * this.#durationMs + 0.1);
    return this.#value;
  }
}
