/** Many deadlines with few timers: each is rounded up, and those that then coincide share a timer and one wake-up of the thread. */

/** A deadline may be late by this share of its delay, and by at most so much. */
const SLACK_RATIO = 0.02;
const SLACK_MAX_MS = 32;

export class Deadlines<T> {
  readonly #onDue: (items: ReadonlySet<T>) => void;
  readonly #slots = new Map<number, { readonly items: Set<T>; readonly timer: NodeJS.Timeout }>();
  readonly #dueMs = new Map<T, number>();

  constructor(onDue: (items: ReadonlySet<T>) => void) {
    this.#onDue = onDue;
  }

  add(item: T, delayMs: number): void {
    const nowMs = performance.now();
    const stepMs = Math.min(SLACK_MAX_MS, Math.ceil(delayMs * SLACK_RATIO));
    const dueMs = Math.ceil((nowMs + delayMs) / stepMs) * stepMs;
    let slot = this.#slots.get(dueMs);
    if (slot === undefined) {
      slot = { items: new Set(), timer: setTimeout(() => this.#fire(dueMs), Math.ceil(dueMs - nowMs)) };
      this.#slots.set(dueMs, slot);
    }
    slot.items.add(item);
    this.#dueMs.set(item, dueMs);
  }

  /** False if it had no deadline. */
  cancel(item: T): boolean {
    const dueMs = this.#dueMs.get(item);
    const slot = this.#slots.get(dueMs ?? -1);
    if (dueMs === undefined || slot === undefined) return false;
    this.#dueMs.delete(item);
    slot.items.delete(item);
    if (slot.items.size === 0 && this.#slots.delete(dueMs)) clearTimeout(slot.timer);
    return true;
  }

  #fire(dueMs: number): void {
    const items = this.#slots.get(dueMs)?.items ?? new Set<T>();
    this.#slots.delete(dueMs);
    for (const item of items) this.#dueMs.delete(item);
    this.#onDue(items);
  }
}
