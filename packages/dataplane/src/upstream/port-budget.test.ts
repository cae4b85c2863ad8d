/** Tests the budget of ports that may stay in TIME_WAIT. */
import { expect, test } from 'vitest';
import { PortBudget } from './port-budget.ts';

test('limits the ports in TIME_WAIT for each destination and minute', () => {
  const budget = new PortBudget();
  for (let count = 0; count < 10_000; count++) budget.take('a:80', 0);
  expect(budget.take('a:80', 59_999)).toBe(false);
  expect(budget.take('b:80', 59_999)).toBe(true);
  expect(budget.take('a:80', 60_000)).toBe(true);
});
