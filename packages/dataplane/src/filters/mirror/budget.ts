/**
 * Bounds the copies of one proxy thread. All its mirror filters share the budget, so that neither many routes nor
 * configuration changes multiply the memory and the connections that copies take.
 */
import type { DataplaneContext } from '../../base/context.ts';
import type { MemoryBudget } from '../../base/memory-budget.ts';

const BODIES_MAX_BYTES = 64 * 1024 * 1024;

const budgets = new WeakMap<DataplaneContext, Budget>();

export class Budget {
  #bytes = 0;
  /** The number of copies that wait for a response, by pool. */
  readonly #pending = new Map<string, number>();
  readonly #memory: MemoryBudget;

  constructor(memory: MemoryBudget) {
    this.#memory = memory;
  }

  static of(context: DataplaneContext): Budget {
    return budgets.getOrInsertComputed(context, () => new Budget(context.memory));
  }

  /** Returns false, and reserves nothing, if the budget is too small. */
  reserveBytes(bytes: number): boolean {
    if (this.#bytes + bytes > BODIES_MAX_BYTES || !this.#memory.tryReserve(bytes)) return false;
    this.#bytes += bytes;
    return true;
  }

  releaseBytes(bytes: number): void {
    this.#bytes -= bytes;
    this.#memory.release(bytes);
  }

  /** Returns false if `maxCount` copies are already waiting for this pool. */
  reserveSlot(pool: string, maxCount: number): boolean {
    const count = this.#pending.get(pool) ?? 0;
    if (count >= maxCount) return false;
    this.#pending.set(pool, count + 1);
    return true;
  }

  releaseSlot(pool: string): void {
    const count = this.#pending.get(pool) ?? 0;
    if (count > 1) this.#pending.set(pool, count - 1);
    else this.#pending.delete(pool);
  }
}
