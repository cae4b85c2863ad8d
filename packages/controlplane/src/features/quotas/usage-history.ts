/** Keeps the reports of this node's proxy threads about their limits for a few minutes, in bounded memory. */
import {
  capacityOfEach,
  LIMIT_REPORT_INTERVAL_MS,
  type LimitedKey,
  type LimitUsage,
  TopCounts,
} from '@flotilla/shared';
import { keyIdOf, NO_USAGE, sumUsage, type Usage } from './usage-sum.ts';

export const RATE_WINDOW_MS = 10_000;
export const HISTORY_MS = 300_000;
const SLOT_MS = HISTORY_MS / 10;

interface Report {
  readonly endMs: number;
  readonly periodMs: number;
  readonly limits: readonly Pick<LimitUsage, 'id' | 'admitted' | 'exceeded'>[];
}

/** How one limit was exceeded during one slot. */
interface Excess {
  count: number;
  /** The sum of the errors that the threads reported. */
  reportedError: number;
  readonly keys: TopCounts<{ readonly key: LimitedKey; lastSeenMs: number }>;
}

export class UsageHistory {
  #reports: Report[] = [];
  /** By the start time of the slot, and by the ID of the limit. */
  readonly #slots = new Map<number, Map<string, Excess>>();

  add(limits: readonly LimitUsage[], periodMs: number, nowMs: number): void {
    this.expire(nowMs);
    const totals = limits.map(({ id, admitted, exceeded }) => ({ id, admitted, exceeded }));
    this.#reports.push({ endMs: nowMs, periodMs, limits: totals });
    const slot = this.#slots.getOrInsertComputed(Math.floor(nowMs / SLOT_MS) * SLOT_MS, () => new Map());
    for (const { id, exceeded, keys, countError } of limits) {
      if (exceeded === 0) continue;
      const excess = slot.getOrInsertComputed(id, () => ({ count: 0, reportedError: 0, keys: new TopCounts() }));
      excess.count += exceeded;
      excess.reportedError += countError;
      for (const [key, count] of keys)
        excess.keys.add(keyIdOf(key), count, () => ({ key, lastSeenMs: nowMs })).lastSeenMs = nowMs;
      excess.keys.trim(capacityOfEach(slot.size));
    }
  }

  expire(nowMs: number): void {
    this.#reports = this.#reports.filter(({ endMs }) => endMs > windowEndMs(nowMs) - RATE_WINDOW_MS);
    for (const startMs of this.#slots.keys()) if (nowMs - startMs >= HISTORY_MS) this.#slots.delete(startMs);
  }

  /** Returns the limits that were used recently. */
  read(nowMs: number): Usage[] {
    this.expire(nowMs);
    const excesses = [...this.#slots.values()].flatMap((slot) =>
      [...slot].map(([id, { count, reportedError, keys }]) => ({
        ...NO_USAGE,
        id,
        exceededCount: count,
        countError: reportedError + keys.error,
        keys: keys.entries().map(({ item, count: keyCount }) => ({
          ...item.key,
          count: keyCount,
          lastSeenAgoMs: Math.round(nowMs - item.lastSeenMs),
        })),
      })),
    );
    return sumUsage([...this.#rates(nowMs), ...excesses]);
  }

  /** A report that is partly inside the window counts in part, so that steady traffic gives a steady rate. */
  #rates(nowMs: number): Usage[] {
    const toMs = windowEndMs(nowMs);
    const rates = new Map<string, { admittedRate: number; exceededRate: number }>();
    for (const { endMs, periodMs, limits } of this.#reports) {
      const insideMs = Math.max(0, Math.min(endMs, toMs) - Math.max(endMs - periodMs, toMs - RATE_WINDOW_MS));
      const weight = insideMs / periodMs / (RATE_WINDOW_MS / 1_000);
      for (const { id, admitted, exceeded } of limits) {
        const rate = rates.getOrInsertComputed(id, () => ({ admittedRate: 0, exceededRate: 0 }));
        rate.admittedRate += admitted * weight;
        rate.exceededRate += exceeded * weight;
      }
    }
    return [...rates].map(([id, rate]) => ({ ...NO_USAGE, id, ...rate }));
  }
}

/** The threads have not reported the time after this yet. */
function windowEndMs(nowMs: number): number {
  return nowMs - LIMIT_REPORT_INTERVAL_MS;
}
