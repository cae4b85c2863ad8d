/**
 * Estimates the long-lived connections of a pool on this node, as the lowest count of each backend in a window.
 *
 * Shared counts spread these connections evenly in the cluster, but not on each node. If the peers forgot them when the
 * pool gets too busy to share, each node would send all requests to the backends where it happens to have the fewest.
 */
import { slotOf } from './backend-keys.ts';

export class LastingLoad {
  readonly #inFlight: Int32Array;
  readonly #lowest = new Map<number, number>();
  readonly #estimates = new Map<number, number>();
  /** Overlapping short requests look like connections, so no estimate exceeds the highest one that was certain. */
  #ceiling = 0;
  /** Infinity while the pool has nothing open. */
  windowStartMs = Infinity;

  constructor(inFlight: Int32Array) {
    this.#inFlight = inFlight;
  }

  get isEmpty(): boolean {
    return this.#ceiling === 0;
  }

  countOf(key: number): number {
    return this.#estimates.get(key) ?? 0;
  }

  sample(keys: readonly number[], nowMs: number): void {
    this.windowStartMs = Math.min(this.windowStartMs, nowMs);
    for (const [key, lowest] of this.#lowest) this.#lowest.set(key, Math.min(lowest, this.#open(key)));
    if (this.#lowest.size > 0) return;
    for (const key of keys) if (this.#open(key) > 0) this.#lowest.set(key, this.#open(key));
  }

  clear(): void {
    this.windowStartMs = Infinity;
    this.#lowest.clear();
    this.#estimates.clear();
    this.#ceiling = 0;
  }

  /** `isCertain` means that few requests were short. */
  endWindow(nowMs: number, isCertain: boolean): void {
    const highest = this.#lowest.values().reduce((a, b) => Math.max(a, b), 0);
    if (isCertain || highest < this.#ceiling) this.#ceiling = highest;
    this.#estimates.clear();
    for (const [key, lowest] of this.#lowest) this.#estimates.set(key, Math.min(lowest, this.#ceiling));
    this.#lowest.clear();
    this.windowStartMs = nowMs;
  }

  #open(key: number): number {
    return Math.max(0, this.#inFlight[slotOf(key)] as number);
  }
}
