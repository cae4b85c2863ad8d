/**
 * Power of two choices: draws two distinct candidates by weight and chooses the cheaper one.
 *
 * `p2c` compares load per weight. `peakEwma` compares the expected wait, which is average latency times load per
 * weight. Each proxy thread measures latency for itself.
 */
import type { Chooser, LoadOf, Skip } from './chooser.ts';
import { drawUnskipped, weightedRandom } from './weighted-random.ts';

const UNMEASURED_MS = 0.001;

export function p2c(weights: readonly number[], loadOf: LoadOf, random: () => number): Chooser {
  return peakEwma(weights, { loadOf, latencyMsOf: () => 1, isStale: () => false, random });
}

export interface EwmaInputs {
  readonly loadOf: LoadOf;
  readonly latencyMsOf: (index: number) => number;
  /** True if the candidate has not responded recently. */
  readonly isStale: (index: number) => boolean;
  readonly random: () => number;
}

/** An unmeasured candidate gets a tiny nonzero latency, so it is tried soon but its load still counts. */
export function peakEwma(weights: readonly number[], inputs: EwmaInputs): Chooser {
  const { loadOf, latencyMsOf, isStale, random } = inputs;
  return twoChoices(weights, random, (first, second) => {
    const firstLoad = loadOf(first);
    const secondLoad = loadOf(second);
    let firstMs = Math.max(latencyMsOf(first), UNMEASURED_MS);
    let secondMs = Math.max(latencyMsOf(second), UNMEASURED_MS);
    // The first draw already follows the weights.
    if (firstLoad + secondLoad === 0 && firstMs === secondMs) return first;
    // The average of a backend that hangs only decays, so a busier candidate needs a recent response to count as faster.
    if (firstLoad > secondLoad && firstMs < secondMs && isStale(first)) firstMs = secondMs;
    else if (secondLoad > firstLoad && secondMs < firstMs && isStale(second)) secondMs = firstMs;
    const firstCost = (firstMs * (firstLoad + 1)) / (weights[first] as number);
    return (secondMs * (secondLoad + 1)) / (weights[second] as number) < firstCost ? second : first;
  });
}

function twoChoices(
  weights: readonly number[],
  random: () => number,
  better: (first: number, second: number) => number,
): Chooser {
  const draw = weightedRandom(weights, random);

  function drawSecond(first: number, skip: Skip | null): number {
    if (skip === null) {
      // One or two draws nearly always suffice. Limit the attempts in case one weight dominates.
      for (let attempt = 0; attempt < 3; attempt++) {
        const second = draw.choose(0, null);
        if (second !== first) return second;
      }
    }
    return drawUnskipped(weights, (index) => index === first || skip?.(index) === true, random);
  }

  return {
    choose(keyHash, skip) {
      const first = draw.choose(keyHash, skip);
      if (first < 0 || weights.length === 1) return first;
      const second = drawSecond(first, skip);
      return second < 0 ? first : better(first, second);
    },
  };
}
