/**
 * Finds how many requests a backend should have pending, from the responses to real requests. It has no clock or I/O.
 *
 * Workers take requests in their order. So a response proves that all earlier requests have left the backlog, and only
 * the later ones are *pending*. A request that keeps a worker thus ceases to count, and one whose client has left does not.
 *
 * In a backlog, the latency of a request is proportional to the requests that were pending before it. Each response
 * therefore shows with how many it would have been prompt, and the limit is the average of that.
 */
import { CONDITION, limitOf } from '@flotilla/shared';
import { approach, promptMs } from './request-class.ts';
import { GROWTH_RATIO, SMOOTHING_RATIO } from './tuning.ts';

export interface Measurement {
  /** The requests that were pending when this one was sent. */
  readonly aheadCount: number;
  readonly latencyMs: number;
  readonly usualMs: number;
}

export const pendingCount = (values: Float64Array): number =>
  Math.max(0, (values[CONDITION.sentNumber] as number) - (values[CONDITION.servedNumber] as number));

/** Takes a response that has overtaken all others, and adjusts the limit. Returns true if the backend lacks workers. */
export function measure(values: Float64Array, { aheadCount, latencyMs, usualMs }: Measurement): boolean {
  const speedRatio = promptMs(usualMs) / latencyMs;
  // The spare request makes the nodes that share a backend converge on equal limits.
  const target = (aheadCount + 1) * Math.min(GROWTH_RATIO, speedRatio) + 1;
  const hasWaited = speedRatio < 1 && aheadCount > 0;
  if (hasWaited || target > limitOf(values)) approach(values, CONDITION.limit, target, SMOOTHING_RATIO);
  return hasWaited && pendingCount(values) >= limitOf(values);
}
