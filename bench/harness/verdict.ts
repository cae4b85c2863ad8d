/** Estimates a ratio from paired measurements, and decides whether a version has lost performance. */

/** The highest acceptable cost, as a multiple of the baseline's, unless a measure has its own limit. */
export const LIMIT = 1.05;
/** The 95th percentile of Student's t, from one degree of freedom upward. The last is on the safe side for more. */
const T_95 = [6.314, 2.92, 2.353, 2.132, 2.015, 1.943, 1.895, 1.86, 1.833, 1.812, 1.796, 1.782, 1.771, 1.761];

export type RatioVerdict = 'pass' | 'loss' | 'inconclusive';

export interface Estimate {
  /** The geometric mean. */
  readonly ratio: number;
  /** Each bound holds with a confidence of 95 %. They are NaN for a single ratio. */
  readonly low: number;
  readonly high: number;
  readonly verdict: RatioVerdict;
}

export const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0);

/** Takes independent ratios of cost. A pass and a loss both need the whole interval on their side of the limit. */
export function estimate(ratios: readonly number[], limit = LIMIT): Estimate {
  const logs = ratios.map(Math.log);
  const mean = sum(logs) / logs.length;
  const degrees = logs.length - 1;
  const variance = sum(logs.map((log) => (log - mean) ** 2)) / degrees;
  const margin = (T_95[Math.min(degrees, T_95.length) - 1] ?? NaN) * Math.sqrt(variance / logs.length);
  const bounds = { ratio: Math.exp(mean), low: Math.exp(mean - margin), high: Math.exp(mean + margin) };
  if (bounds.high <= limit) return { ...bounds, verdict: 'pass' };
  return { ...bounds, verdict: bounds.low > limit ? 'loss' : 'inconclusive' };
}

/** Formats the geometric mean of independent ratios with its 90 % confidence interval, such as `1.15 (1.12–1.18)`. */
export function withInterval(ratios: readonly number[]): string {
  const { ratio, low, high } = estimate(ratios);
  return Number.isNaN(low) ? ratio.toFixed(2) : `${ratio.toFixed(2)} (${low.toFixed(2)}–${high.toFixed(2)})`;
}

/** Returns 1 for any loss, 0 if something was measured and all of it passed, and otherwise 2. */
export function exitCodeOf(verdicts: readonly RatioVerdict[]): number {
  if (verdicts.includes('loss')) return 1;
  return verdicts.length > 0 && verdicts.every((verdict) => verdict === 'pass') ? 0 : 2;
}
