/**
 * Performs writes one at a time and in order. Writes that queue up during a synced batch are merged into the next one
 * (group commit). The effects that a write releases are performed only when its batch is durable.
 */
import type { BlockedTime } from '../core/blocked-time.ts';
import { entryBytes } from '../codec/entries.ts';
import type { Effect } from '../core/effects.ts';
import { PERSIST_BYTES_PER_MS, PERSIST_MERGE_MAX_BYTES, PERSIST_MERGE_MAX_COUNT } from './limits.ts';
import type { Clock, PersistBatch, RaftMetrics, Storage } from './ports.ts';

export type Persist = Extract<Effect, { type: 'persist' }>;

export interface PersisterOptions {
  readonly storage: Storage;
  readonly clock: Clock;
  readonly metrics: RaftMetrics;
  /** Called in order with the effects that became durable. Must perform their `release` and notify the core. */
  readonly onDurable: (effects: readonly Persist[]) => void;
  /** The disk failed; nothing more will be written. */
  readonly onError: (error: unknown) => void;
}

export class Persister {
  readonly #options: PersisterOptions;
  #queue: Persist[] = [];
  /** Start time of the batch in flight, or null if there is none. */
  #writingSinceMs: number | null = null;
  #writingBytes = 0;
  /** Durable batches that have not been passed to `onDurable` yet, oldest first. */
  readonly #finished: (readonly Persist[])[] = [];
  #delivering = false;
  /** Number of snapshot installs that are queued, in flight or not yet reported. */
  #installCount = 0;
  #failed = false;
  #idle: (() => void)[] = [];

  constructor(options: PersisterOptions) {
    this.#options = options;
  }

  add(effect: Persist): void {
    this.#queue.push(effect);
    if (effect.installSnapshot !== null) this.#installCount++;
    if (this.#writingSinceMs !== null) return;
    this.#next();
    this.#deliver();
  }

  get isWriting(): boolean {
    return this.#writingSinceMs !== null;
  }

  /** Age of the write in flight minus an allowance for its size, or 0 if there is none. */
  overdueMs(nowMs: number, blocked: BlockedTime): number {
    if (this.#writingSinceMs === null) return 0;
    return Math.max(0, blocked.waitedMs(this.#writingSinceMs, nowMs) - this.#writingBytes / PERSIST_BYTES_PER_MS);
  }

  /** Whether a received snapshot is queued or being installed. If so, the previous snapshot can no longer be read. */
  get installs(): boolean {
    return this.#installCount > 0;
  }

  /** Whether a write has failed. If so, nothing more is written. */
  get failed(): boolean {
    return this.#failed;
  }

  /** Resolves when nothing is being written. */
  async idle(): Promise<void> {
    if (this.#writingSinceMs === null || this.#failed) return;
    await new Promise<void>((resolve) => this.#idle.push(resolve));
  }

  /** Starts the next write, if any. Barriers at the head of the queue complete immediately. */
  #next(): void {
    while (this.#queue.length > 0 && this.#writingSinceMs === null && !this.#failed) {
      const effects = this.#takeGroup();
      if (effects.every((effect) => effect.barrier === true)) this.#finished.push(effects);
      else this.#write(effects);
    }
  }

  #write(effects: readonly Persist[]): void {
    const batch = merge(effects);
    const { clock, metrics, storage } = this.#options;
    const startedMs = clock.nowMs();
    this.#writingSinceMs = startedMs;
    this.#writingBytes = batch.append.reduce((sum, entry) => sum + entryBytes(entry), 0);
    storage.persist(batch).then(
      () => {
        metrics.fsyncSeconds?.((clock.nowMs() - startedMs) / 1000);
        metrics.persistEntries?.(batch.append.length);
        this.#writingSinceMs = null;
        this.#finished.push(effects);
        // Start the next batch first, so that it runs in parallel with the effects of this one.
        this.#next();
        this.#deliver();
        if (this.#writingSinceMs === null) this.#wakeIdle();
      },
      (error: unknown) => {
        this.#failed = true;
        this.#wakeIdle();
        this.#options.onError(error);
      },
    );
  }

  /** Passes durable batches to `onDurable` in order, even if the callback adds more writes. */
  #deliver(): void {
    if (this.#delivering) return;
    this.#delivering = true;
    for (let done = this.#finished.shift(); done !== undefined; done = this.#finished.shift()) {
      for (const { installSnapshot } of done) if (installSnapshot !== null) this.#installCount--;
      this.#options.onDurable(done);
    }
    this.#delivering = false;
  }

  #wakeIdle(): void {
    for (const resolve of this.#idle.splice(0)) resolve();
  }

  /** Dequeues as many effects as can share a batch. A snapshot install always gets its own batch. */
  #takeGroup(): Persist[] {
    let bytes = 0;
    let count = 0;
    for (const effect of this.#queue) {
      if (count > 0 && (effect.installSnapshot !== null || bytes > PERSIST_MERGE_MAX_BYTES)) break;
      count++;
      if (effect.installSnapshot !== null || count >= PERSIST_MERGE_MAX_COUNT) break;
      for (const entry of effect.append) bytes += entryBytes(entry);
    }
    return this.#queue.splice(0, count);
  }
}

/** Merges writes into one batch that has the same result as performing them in order. */
export function merge(effects: readonly Persist[]): PersistBatch {
  const first = effects[0];
  const last = effects.at(-1);
  if (first === undefined || last === undefined) throw new Error('nothing to persist');
  if (effects.length === 1) return first;
  const hard = effects.findLast((effect) => effect.barrier !== true)?.hard ?? last.hard;
  let truncateFrom: number | null = null;
  const append: Persist['append'][number][] = [];
  for (const effect of effects) {
    if (effect.truncateFrom !== null) {
      truncateFrom = truncateFrom === null ? effect.truncateFrom : Math.min(truncateFrom, effect.truncateFrom);
      while (append.length > 0 && (append.at(-1)?.index ?? 0) >= effect.truncateFrom) append.pop();
    }
    for (const entry of effect.append) append.push(entry);
  }
  return { hard, truncateFrom, append, installSnapshot: null };
}
