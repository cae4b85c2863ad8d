/** Tests the timer wheel with a fake clock (accuracy, restarts, cancellation, long pauses), and its sleep. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { hasNativeIo } from '@flotilla/native';
import { waitFor } from '@flotilla/shared/testing';
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { currentLoop, selectIo } from '../wire/io-loop.ts';
import { Timers } from './timers.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

function wheel() {
  let nowMs = 1_000_003;
  const timers = new Timers(() => nowMs);
  return {
    timers,
    now: () => nowMs,
    /** Advances the clock in steps, as the real interval would. */
    advanceBy(ms: number, stepMs = 20) {
      for (const end = nowMs + ms; nowMs < end; ) {
        nowMs = Math.min(end, nowMs + stepMs);
        timers.advance();
      }
    },
  };
}

test('fires a timer once, never early and at most one tick plus one step late', () => {
  fc.assert(
    fc.property(fc.integer({ min: 0, max: 40_000 }), fc.integer({ min: 1, max: 25_000 }), (delayMs, stepMs) => {
      const { timers, now, advanceBy: pass } = wheel();
      const dueMs = now() + delayMs;
      const fired: number[] = [];
      timers.after(delayMs, () => fired.push(now()));
      pass(delayMs + 20 + 2 * stepMs, stepMs);
      expect(fired).toHaveLength(1);
      expect(fired[0]).toBeGreaterThanOrEqual(dueMs);
      expect(fired[0]).toBeLessThanOrEqual(dueMs + 20 + stepMs);
    }),
  );
});

test('restarts a timer with a later or earlier deadline, after firing and after cancellation', () => {
  const { timers, advanceBy: pass } = wheel();
  let count = 0;
  const timer = timers.after(100, () => count++);
  pass(80);
  timers.restart(timer, 100);
  pass(90);
  expect(count).toBe(0);
  pass(40);
  expect(count).toBe(1);
  timers.restart(timer, 30_000);
  timers.restart(timer, 60);
  pass(100);
  expect(count).toBe(2);
  timers.restart(timer, 60);
  timer.cancel();
  pass(30_000);
  expect(count).toBe(2);
  timers.restart(timer, 60);
  pass(100);
  expect(count).toBe(3);
});

test('lets a callback schedule another timer with zero delay', () => {
  const { timers, advanceBy: pass } = wheel();
  const fired: string[] = [];
  timers.after(40, () => {
    fired.push('first');
    timers.after(0, () => fired.push('second'));
  });
  pass(60);
  pass(60);
  expect(fired).toEqual(['first', 'second']);
});

test('skips a timer that is cancelled by another timer in the same slot', () => {
  const { timers, advanceBy: pass } = wheel();
  const fired: number[] = [];
  const all = [0, 1, 2, 3, 4].map((number) =>
    timers.after(100, () => {
      fired.push(number);
      // Whichever of these two timers fires first cancels the other.
      if (number === 0) all[4]?.cancel();
      if (number === 4) all[0]?.cancel();
    }),
  );
  pass(200);
  expect(fired).toHaveLength(4);
  expect(fired).toEqual(expect.arrayContaining([1, 2, 3]));
});

test('releases the callback of a cancelled timer for garbage collection', async () => {
  const { timers } = wheel();
  const gone = new Set<string>();
  const registry = new FinalizationRegistry((name: string) => gone.add(name));
  (() => {
    const connection = { bytes: new Uint8Array(1_000_000) };
    registry.register(connection, 'connection');
    timers.after(60_000, () => void connection.bytes.length).cancel();
  })();
  await waitFor('its collection', () => {
    collectGarbage();
    return gone.has('connection');
  });
});

test('allows cancelling a timer after the wheel is closed', () => {
  const { timers } = wheel();
  const timer = timers.after(60, () => {});
  timers.close();
  expect(() => timer.cancel()).not.toThrow();
});

async function sleepingWheel(): Promise<Timers> {
  const timers = new Timers();
  onTestFinished(() => timers.close());
  timers.start();
  await waitFor('the wheel to sleep', () => timers.isAsleep);
  return timers;
}

test('returns the current time when it is read during sleep, and sleeps again', async () => {
  const timers = await sleepingWheel();
  const beforeMs = performance.now();
  expect(timers.nowMs).toBeGreaterThanOrEqual(beforeMs);
  expect(timers.isAsleep).toBe(false);
  await waitFor('the wheel to sleep again', () => timers.isAsleep);
});

test('wakes for a new timer, and again when the timer is due', async () => {
  const timers = await sleepingWheel();
  const dueMs = performance.now() + 300;
  const fired = new Promise<number>((resolve) => timers.after(300, () => resolve(performance.now())));
  expect(timers.isAsleep).toBe(false);
  expect(await fired).toBeGreaterThanOrEqual(dueMs);
});

test('lets the I/O loop catch up after a stall that began during sleep', async (context) => {
  context.skip(!hasNativeIo(), 'this system has no native I/O');
  const [stallMs, backlogMs] = [1_000, 100];
  selectIo('epoll');
  onTestFinished(() => void selectIo('node'));
  const timers = await sleepingWheel();
  let firedMs = 0;
  const timer = timers.after(stallMs, () => (firedMs = performance.now()));
  await waitFor('the wheel to sleep again', () => {
    timers.restart(timer, stallMs);
    return timers.isAsleep;
  });

  firedMs = 0;
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, stallMs);
  const readAllMs = performance.now() + backlogMs;
  for (; performance.now() < readAllMs; await new Promise(setImmediate)) currentLoop()!.fullTurnsCount++;
  await waitFor('the timer', () => firedMs > 0);
  expect(firedMs).toBeGreaterThanOrEqual(readAllMs);
});
