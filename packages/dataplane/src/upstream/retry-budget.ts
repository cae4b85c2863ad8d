/**
 * Limits retries to a fraction of a pool's recent requests, with a small fixed minimum.
 *
 * Without a budget, retries would multiply the load on a pool that is already failing. Each proxy thread has one per
 * pool.
 */
import { RETRY_BUDGET_WINDOW_MS } from '../limits.ts';
import type { Pool, PoolWaiting } from '../routing/table.ts';

export class RetryBudget {
  #requests = 0;
  #retries = 0;
  #previousRequests = 0;
  #previousRetries = 0;
  #windowEndMs = 0;

  request(nowMs: number): void {
    if (nowMs >= this.#windowEndMs) this.#rotateWindow(nowMs);
    this.#requests++;
  }

  /** Consumes one retry and returns true if the budget allows it. */
  tryRetry(nowMs: number, ratio: number, minCount: number): boolean {
    if (nowMs >= this.#windowEndMs) this.#rotateWindow(nowMs);
    const requests = this.#requests + this.#previousRequests;
    const retries = this.#retries + this.#previousRetries;
    if (retries >= Math.max(minCount, requests * ratio)) return false;
    this.#retries++;
    return true;
  }

  #rotateWindow(nowMs: number): void {
    // If a whole window passed without a request, the previous counts are stale.
    const wasIdle = nowMs >= this.#windowEndMs + RETRY_BUDGET_WINDOW_MS;
    this.#previousRequests = wasIdle ? 0 : this.#requests;
    this.#previousRetries = wasIdle ? 0 : this.#retries;
    this.#requests = 0;
    this.#retries = 0;
    this.#windowEndMs = nowMs + RETRY_BUDGET_WINDOW_MS;
  }
}

/** The key is the part of a pool that survives table swaps. */
const budgets = new WeakMap<PoolWaiting, RetryBudget>();

export const budgetOf = ({ waiting }: Pool): RetryBudget =>
  budgets.get(waiting) ?? budgets.getOrInsert(waiting, new RetryBudget());
