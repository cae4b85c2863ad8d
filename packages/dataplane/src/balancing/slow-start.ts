/**
 * Slow start: raises the weight of a backend that has just come up in steps to its full value. It uses log time, so all
 * nodes ramp alike regardless of their clocks.
 *
 * Hashing algorithms do not use it, because every step would move keys. The weight is never zero, because a backend
 * without traffic does not warm up.
 */

/** Weights are scaled by this so that a weight of 1 can ramp too. */
export const RAMP_STEP_COUNT = 20;

export interface Ramp {
  readonly slowStartMs: number;
  readonly upSinceMs: number;
  readonly logNowMs: number;
}

/** Scaled weight: from weight × 1 up to weight × RAMP_STEP_COUNT. */
export function rampedWeight(weight: number, ramp: Ramp): number {
  return weight * rampStep(ramp);
}

/** Returns the log time of the next step, or Infinity if the backend is at full weight. */
export function nextRampStepMs(ramp: Ramp): number {
  const step = rampStep(ramp);
  if (step === RAMP_STEP_COUNT) return Infinity;
  return ramp.upSinceMs + (ramp.slowStartMs * step) / RAMP_STEP_COUNT;
}

function rampStep({ slowStartMs, upSinceMs, logNowMs }: Ramp): number {
  const elapsedMs = logNowMs - upSinceMs;
  if (slowStartMs <= 0 || elapsedMs >= slowStartMs) return RAMP_STEP_COUNT;
  return Math.min(RAMP_STEP_COUNT, Math.floor((Math.max(0, elapsedMs) * RAMP_STEP_COUNT) / slowStartMs) + 1);
}
