/** Tests the exponential backoff between thread restarts. */
import { expect, it } from 'vitest';
import { RESTART_HEALTHY_AFTER_MS } from '../limits.ts';
import { Backoff } from './backoff.ts';

it('doubles the restart delay from 100 ms to 5 s, and resets it after a long run', () => {
  const backoff = new Backoff();
  expect(Array.from({ length: 8 }, () => backoff.next(10))).toEqual([100, 200, 400, 800, 1600, 3200, 5000, 5000]);
  expect(backoff.next(RESTART_HEALTHY_AFTER_MS)).toBe(100);
});
