/**
 * Decides when a due health check may start. Starts are paced, so that thousands of them do not stall the event loop.
 * Pools are served round-robin, and unresponsive backends cannot use up the sockets that other pools need.
 */
import { openFilesLimit } from '@flotilla/native';
import {
  PROBE_BURST_COUNT,
  PROBE_BURST_EVERY_MS,
  PROBES_OPEN_MAX_COUNT,
  PROBES_OPEN_PER_POOL_COUNT,
} from './limits.ts';

/** The fraction of the file descriptor limit that probes may use. The rest is left for traffic. */
const DESCRIPTORS_RATIO = 0.25;

function openMaxCount(): number {
  return Math.min(PROBES_OPEN_MAX_COUNT, openFilesLimit() * DESCRIPTORS_RATIO);
}

interface PoolState<T> {
  readonly waiting: Set<T>;
  openCount: number;
  hasTurn: boolean;
}

export class ProbeQueue<T> {
  readonly #start: (item: T) => void;
  readonly #openMaxCount: number;
  /** Entries stay until `forget`: adding and deleting one for each check would fill the old generation, see `deadlines.ts`. */
  readonly #pools = new Map<string, PoolState<T>>();
  /** Round-robin queue of the pools that may have waiting checks. */
  readonly #turns: PoolState<T>[] = [];
  #openCount = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(start: (item: T) => void, maxCount = openMaxCount()) {
    this.#start = start;
    this.#openMaxCount = maxCount;
  }

  /** Call `run` after adding. */
  add(pool: string, item: T): void {
    const state = this.#pools.getOrInsertComputed(pool, () => ({ waiting: new Set(), openCount: 0, hasTurn: false }));
    state.waiting.add(item);
    if (!state.hasTurn) this.#turns.push(state);
    state.hasTurn = true;
  }

  remove(pool: string, item: T): void {
    this.#pools.get(pool)?.waiting.delete(item);
  }

  finished(pool: string): void {
    const state = this.#pools.get(pool);
    if (state !== undefined) state.openCount--;
    this.#openCount--;
  }

  /** Drops the state of a removed pool. Call it only after its checks have finished or were removed. */
  forget(pool: string): void {
    this.#pools.delete(pool);
  }

  run(): void {
    if (this.#timer !== null) return;
    let passedCount = 0;
    let turnsLeft = PROBE_BURST_COUNT;
    // The loop also visits pools that it appends to the queue.
    for (const state of this.#turns) {
      if (state.waiting.size > 0) {
        if (turnsLeft-- === 0 || this.#openCount >= this.#openMaxCount) break;
        this.#startFirst(state);
      }
      passedCount++;
      state.hasTurn = state.waiting.size > 0;
      if (state.hasTurn) this.#turns.push(state);
    }
    this.#turns.splice(0, passedCount);
    if (this.#turns.length === 0) return;
    this.#timer = setTimeout(() => {
      this.#timer = null;
      this.run();
    }, PROBE_BURST_EVERY_MS);
  }

  #startFirst(state: PoolState<T>): void {
    if (state.openCount >= PROBES_OPEN_PER_POOL_COUNT && this.#openCount >= this.#openMaxCount / 2) return;
    const [item] = state.waiting;
    state.waiting.delete(item as T);
    state.openCount++;
    this.#openCount++;
    this.#start(item as T);
  }
}
