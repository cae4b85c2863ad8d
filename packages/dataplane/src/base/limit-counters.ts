/**
 * Counts what each limit admits and rejects on this thread, and which keys exceed it most. The counts go to the control
 * thread in one message per interval, so a flood of rejections causes no more messages.
 */
import {
  capacityOfEach,
  connectionLimitId,
  LIMIT_REPORT_INTERVAL_MS,
  type LimitedKey,
  type LimitUsage,
  TopCounts,
} from '@flotilla/shared';
import type { Timer, Timers } from './timers.ts';

export interface LimitCounter {
  admitted: number;
  exceeded: number;
  keys: TopCounts<LimitedKey> | null;
  /** True while a filter refers to the counter. Other counters are removed after their report. */
  isHeld: boolean;
}

type Report = (limits: readonly LimitUsage[], periodMs: number) => void;

export class LimitCounters {
  readonly #timers: Timers;
  readonly #report: Report;
  readonly #counters = new Map<string, LimitCounter>();
  /** The number of counters that have keys. */
  #exceededCount = 0;
  #timer: Timer | null = null;

  constructor(timers: Timers, report: Report) {
    this.#timers = timers;
    this.#report = report;
  }

  /** The caller increments `admitted` itself, and clears `isHeld` when it closes. */
  hold(id: string): LimitCounter {
    const counter = this.#counter(id);
    counter.isHeld = true;
    return counter;
  }

  /** `describe` is called only if the key is new. */
  exceeded(counter: LimitCounter, keyId: string | number, describe: () => LimitedKey): void {
    counter.exceeded++;
    if (counter.keys === null) {
      counter.keys = new TopCounts();
      this.#exceededCount++;
    }
    counter.keys.add(keyId, 1, describe);
    counter.keys.trim(capacityOfEach(this.#exceededCount));
  }

  /** Counts a connection or UDP flow that `maxConnectionsPerClient` refused. */
  connectionRefused(listener: string, client: string): void {
    const counter = this.#counter(connectionLimitId(listener));
    this.exceeded(counter, client, () => ({ type: 'client', value: client, sha256: null }));
  }

  #counter(id: string): LimitCounter {
    if (this.#timer === null) this.#schedule();
    return this.#counters.getOrInsertComputed(id, () => ({ admitted: 0, exceeded: 0, keys: null, isHeld: false }));
  }

  #schedule(): void {
    const startMs = this.#timers.nowMs;
    this.#timer = this.#timers.after(LIMIT_REPORT_INTERVAL_MS, () => this.#flush(this.#timers.nowMs - startMs));
  }

  #flush(periodMs: number): void {
    const limits: LimitUsage[] = [];
    for (const [id, counter] of this.#counters) {
      if (!counter.isHeld) this.#counters.delete(id);
      const { admitted, exceeded } = counter;
      if (admitted + exceeded === 0) continue;
      const keys = counter.keys?.entries().map(({ item, count }) => [item, count] as const) ?? [];
      limits.push({ id, admitted, exceeded, keys, countError: counter.keys?.error ?? 0 });
      counter.admitted = counter.exceeded = 0;
      counter.keys = null;
    }
    this.#exceededCount = 0;
    this.#timer = null;
    if (this.#counters.size > 0) this.#schedule();
    if (limits.length > 0) this.#report(limits, periodMs);
  }
}
