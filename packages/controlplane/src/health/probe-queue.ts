/**
 * Decides when a check that is due may start. Starts are paced, so that thousands of them do not stall the event loop. Pools take
 * turns, and backends that never respond cannot use up the sockets that other pools need.
 */
import { readFileSync } from 'node:fs';
import { probeBurstCount, probeBurstEveryMs, probesOpenMaxCount, probesOpenPerPoolCount } from '../limits.ts';

/** Traffic needs most of the file descriptors. */
const DESCRIPTORS_RATIO = 0.25;

function openMaxCount(): number {
  try {
    const limit = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1];
    return Math.min(probesOpenMaxCount, Number(limit ?? Infinity) * DESCRIPTORS_RATIO);
  } catch {
    // Not Linux.
    return probesOpenMaxCount;
  }
}

export class ProbeQueue<T> {
  readonly #start: (item: T) => void;
  readonly #openMaxCount: number;
  /** By pool; the pool whose turn it is comes first. */
  readonly #waiting = new Map<string, Set<T>>();
  readonly #openByPool = new Map<string, number>();
  #openCount = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(start: (item: T) => void, maxCount = openMaxCount()) {
    this.#start = start;
    this.#openMaxCount = maxCount;
  }

  /** Call `run` after adding. */
  add(pool: string, item: T): void {
    this.#waiting.set(pool, (this.#waiting.get(pool) ?? new Set<T>()).add(item));
  }

  remove(pool: string, item: T): void {
    const items = this.#waiting.get(pool);
    if (items?.delete(item) === true && items.size === 0) this.#waiting.delete(pool);
  }

  finished(pool: string): void {
    const count = (this.#openByPool.get(pool) ?? 0) - 1;
    if (count > 0) this.#openByPool.set(pool, count);
    else this.#openByPool.delete(pool);
    this.#openCount--;
  }

  run(): void {
    if (this.#timer !== null) return;
    let turnsLeft = probeBurstCount;
    // A pool that is put back at the end comes up again in this loop.
    for (const [pool, items] of this.#waiting) {
      if (turnsLeft-- === 0 || this.#openCount >= this.#openMaxCount) break;
      this.#waiting.delete(pool);
      this.#startFirst(pool, items);
      if (items.size > 0) this.#waiting.set(pool, items);
    }
    if (this.#waiting.size === 0) return;
    this.#timer = setTimeout(() => {
      this.#timer = null;
      this.run();
    }, probeBurstEveryMs);
  }

  #startFirst(pool: string, items: Set<T>): void {
    const count = this.#openByPool.get(pool) ?? 0;
    if (count >= probesOpenPerPoolCount && this.#openCount >= this.#openMaxCount / 2) return;
    const [item] = items;
    items.delete(item as T);
    this.#openByPool.set(pool, count + 1);
    this.#openCount++;
    this.#start(item as T);
  }
}
