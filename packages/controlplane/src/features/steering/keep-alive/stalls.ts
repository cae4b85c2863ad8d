/** Remembers the longest stall of the last day, from which `flotilla doctor` recommends a lease. Pure. */
import { STALLS_KEPT_HOURS } from '../limits.ts';

const HOUR_MS = 3_600_000;

export class Stalls {
  /** The longest stall of each hour. */
  readonly #byHour = new Map<number, number>();

  record(stallMs: number, nowMs: number): void {
    const hour = Math.floor(nowMs / HOUR_MS);
    this.#byHour.set(hour, Math.max(stallMs, this.#byHour.get(hour) ?? 0));
    for (const old of this.#byHour.keys()) if (old < hour - STALLS_KEPT_HOURS) this.#byHour.delete(old);
  }

  get longestMs(): number {
    return Math.max(0, ...this.#byHour.values());
  }
}
