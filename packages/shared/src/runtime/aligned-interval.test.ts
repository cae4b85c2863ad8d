/** Tests the shared timer of periodic tasks. */
import { expect, test } from 'vitest';
import { waitFor } from '../testing/index.ts';
import { alignedInterval } from './aligned-interval.ts';

test('runs every task once after a pause, in one callback, and skips stopped tasks', async () => {
  const calls: string[] = [];
  alignedInterval(250, () => calls.push('stopped'))();
  const stopFast = alignedInterval(250, () => {
    calls.push('fast');
    stopFast();
    queueMicrotask(() => calls.push('end of callback'));
  });
  const stopSlow = alignedInterval(500, () => calls.push('slow'));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
  await waitFor('a second call', () => calls.length >= 4);
  stopSlow();
  expect(calls.slice(0, 4)).toEqual(['fast', 'slow', 'end of callback', 'slow']);
});

test('rejects an interval that cannot be aligned', () => {
  expect(() => alignedInterval(300, () => undefined)).toThrow('300 is no multiple of 250');
});
