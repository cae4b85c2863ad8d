/**
 * Delays the use of a lease until its previous holder has really lost it. With the log in a database, each node stamps
 * its own entries, and its log time lags by an unknown amount, so the log can end a lease early. The next holder
 * therefore also counts the lease on its own clock, from when it applied each renewal.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { LeaseEvent } from './state/tables.ts';

/** The largest lag that is covered. Without a limit, a node that replays the log would wait for a whole lease. */
const LAG_MAX_MS = 2_000;

export class TakeoverDelays {
  readonly #nowMs: () => number;
  /** The last renewal of each lease, and the latest end of any renewal: a long one can outlast the short ones after it. */
  readonly #renewals = new Map<string, { readonly lastMs: number; readonly promisedMs: number }>();
  readonly #untilMs = new Map<string, number>();
  #restoredMs: number;

  /** `nowMs` must be a monotonic clock. */
  constructor(nowMs = (): number => performance.now()) {
    this.#nowMs = nowMs;
    this.#restoredMs = nowMs();
  }

  /** Records the events of the entries that were just applied. */
  record(events: readonly LeaseEvent[]): void {
    const nowMs = this.#nowMs();
    for (const [name, untilMs] of this.#untilMs) if (untilMs <= nowMs) this.#untilMs.delete(name);
    for (const event of events) {
      const { name, validForMs } = event;
      const { lastMs, promisedMs } = this.#renewals.get(name) ?? { lastMs: this.#restoredMs, promisedMs: 0 };
      if (event.type === 'renewed') {
        this.#renewals.set(name, { lastMs: nowMs, promisedMs: Math.max(promisedMs, nowMs + validForMs) });
        continue;
      }
      const endMs = validForMs === 0 ? 0 : Math.max(promisedMs, lastMs + validForMs);
      this.#untilMs.set(name, Math.max(this.#untilMs.get(name) ?? 0, Math.min(endMs, nowMs + LAG_MAX_MS)));
      this.#renewals.delete(name);
    }
  }

  /** Call this when a snapshot has replaced the state. Its leases may have just been renewed. */
  reset(): void {
    this.#renewals.clear();
    this.#restoredMs = this.#nowMs();
  }

  /** How much longer a previous holder may rely on the lease. */
  remainingMs(name: string): number {
    return Math.max(0, (this.#untilMs.get(name) ?? 0) - this.#nowMs());
  }

  async wait(name: string): Promise<void> {
    while (this.remainingMs(name) > 0) await sleep(Math.ceil(this.remainingMs(name)));
  }
}
