/**
 * Coalesces many deadlines into few timers. Each deadline is rounded up, and those that then coincide share a timer.
 *
 * Items are not stored in a Map or Set. V8 links each outgrown hash table to the next one, so thousands of insertions
 * per second would promote all those tables, and everything they reference, to the old generation.
 */

/** A deadline may fire late by this fraction of its delay, up to `SLACK_MAX_MS`. */
const SLACK_RATIO = 0.02;
const SLACK_MAX_MS = 32;

interface Slot<T> {
  readonly dueMs: number;
  readonly timer: NodeJS.Timeout;
  /** A cancelled deadline leaves null at its index. */
  readonly items: (T | null)[];
  pendingCount: number;
}

export interface Deadline<T> {
  readonly slot: Slot<T>;
  readonly at: number;
}

export class Deadlines<T> {
  readonly #onDue: (items: readonly T[]) => void;
  readonly #slots = new Map<number, Slot<T>>();

  constructor(onDue: (items: readonly T[]) => void) {
    this.#onDue = onDue;
  }

  add(item: T, delayMs: number): Deadline<T> {
    const nowMs = performance.now();
    const stepMs = Math.min(SLACK_MAX_MS, Math.ceil(delayMs * SLACK_RATIO));
    const dueMs = Math.ceil((nowMs + delayMs) / stepMs) * stepMs;
    return this.addAt(item, dueMs);
  }

  /** `dueMs` is a future value of `performance.now()`, and is not rounded. */
  addAt(item: T, dueMs: number): Deadline<T> {
    const slot = this.#slots.get(dueMs) ?? this.#createSlot(dueMs, Math.ceil(dueMs - performance.now()));
    slot.pendingCount++;
    return { slot, at: slot.items.push(item) - 1 };
  }

  countAt(dueMs: number): number {
    return this.#slots.get(dueMs)?.pendingCount ?? 0;
  }

  /** Does nothing if the deadline has passed or was cancelled. */
  cancel({ slot, at }: Deadline<T>): void {
    if ((slot.items[at] ?? null) === null) return;
    slot.items[at] = null;
    if (--slot.pendingCount > 0) return;
    this.#slots.delete(slot.dueMs);
    clearTimeout(slot.timer);
  }

  #createSlot(dueMs: number, delayMs: number): Slot<T> {
    const slot: Slot<T> = { dueMs, items: [], pendingCount: 0, timer: setTimeout(() => this.#fire(slot), delayMs) };
    this.#slots.set(dueMs, slot);
    return slot;
  }

  #fire({ dueMs, items }: Slot<T>): void {
    this.#slots.delete(dueMs);
    this.#onDue(items.splice(0).filter((item) => item !== null));
  }
}
