/** Tests how many retries the budget allows over time. */
import { expect, test } from 'vitest';
import { RETRY_BUDGET_WINDOW_MS } from '../limits.ts';
import { RetryBudget } from './retry-budget.ts';

/** Uses up the budget at `nowMs` and returns the number of retries that it allowed. */
function allowed(budget: RetryBudget, nowMs: number, ratio = 0.2, minCount = 3): number {
  let count = 0;
  while (budget.tryRetry(nowMs, ratio, minCount)) count++;
  return count;
}

/** Records `perSecond` evenly spaced requests from `fromMs` to `toMs`. */
function requests(budget: RetryBudget, perSecond: number, fromMs: number, toMs: number): void {
  for (let nowMs = fromMs; nowMs < toMs; nowMs += 1_000 / perSecond) budget.request(nowMs);
}

test('allows retries for a fraction of the requests in the current and previous window', () => {
  const budget = new RetryBudget();
  requests(budget, 100, 100_000, 160_000);
  // A backend fails and all its requests retry at once. The budget covers between one and two windows of requests.
  const count = allowed(budget, 160_000);
  expect(count).toBeGreaterThanOrEqual((100 * RETRY_BUDGET_WINDOW_MS * 0.2) / 1_000);
  expect(count).toBeLessThanOrEqual((2 * 100 * RETRY_BUDGET_WINDOW_MS * 0.2) / 1_000);
});

test('allows the minimum number of retries, but no more, if there is little traffic', () => {
  const budget = new RetryBudget();
  budget.request(1_000);
  expect(allowed(budget, 1_000)).toBe(3);
  expect(allowed(budget, 1_000)).toBe(0);
});

test('forgets requests and retries from old windows', () => {
  const budget = new RetryBudget();
  requests(budget, 100, 0, 10_000);
  expect(allowed(budget, 10_000)).toBeGreaterThan(100);
  const later = 10_000 + 3 * RETRY_BUDGET_WINDOW_MS;
  budget.request(later);
  expect(allowed(budget, later)).toBe(3);
});
