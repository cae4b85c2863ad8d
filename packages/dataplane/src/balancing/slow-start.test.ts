/** Tests the slow start ramp: its initial weight, its steps and their timing. */
import { expect, test } from 'vitest';
import { nextRampStepMs, RAMP_STEP_COUNT, rampedWeight } from './slow-start.ts';

const rampAt = (logNowMs: number) => ({ slowStartMs: 20_000, upSinceMs: 1_000, logNowMs });

test('raises the weight in steps from a twentieth to its full value', () => {
  expect(rampedWeight(100, rampAt(1_000))).toBe(100);
  expect(rampedWeight(100, rampAt(11_000))).toBe(100 * 11);
  expect(rampedWeight(100, rampAt(21_000))).toBe(100 * RAMP_STEP_COUNT);
  expect(rampedWeight(100, rampAt(500))).toBe(100);
  expect(rampedWeight(100, { ...rampAt(1_000), slowStartMs: 0 })).toBe(100 * RAMP_STEP_COUNT);
});

test('raises the weight at exactly the time that nextRampStepMs returns', () => {
  let now = 1_000;
  let steps = 0;
  for (;;) {
    const next = nextRampStepMs(rampAt(now));
    if (next === Infinity) break;
    expect(rampedWeight(1, rampAt(next - 1))).toBe(rampedWeight(1, rampAt(now)));
    expect(rampedWeight(1, rampAt(next))).toBe(rampedWeight(1, rampAt(now)) + 1);
    now = next;
    steps++;
  }
  expect(steps).toBe(RAMP_STEP_COUNT - 1);
});
