/**
 * Power of two choices: draws two distinct candidates by weight and chooses the cheaper one.
 *
 * `p2c` compares load per weight. `peakEwma` compares the expected wait, which is average latency times load per
 * weight. Both use only this node's measurements.
 */
import type { Chooser, LoadOf, Skip } from './chooser.ts';
import { drawUnskipped, weightedRandom } from './weighted-random.ts';

export function p2c(weights: readonly number[], loadOf: LoadOf, random: () => number): Chooser {
  return twoChoices(weights, (index) => (loadOf(index) + 1) / (weights[index] as number), {
    random,
    idle: (first, second) => loadOf(first) === 0 && loadOf(second) === 0,
  });
}

export interface EwmaInputs {
  readonly loadOf: LoadOf;
  readonly latencyMsOf: (index: number) => number;
  readonly random: () => number;
}

/** An unmeasured candidate gets a tiny nonzero latency, so it is tried soon but its load still counts. */
export function peakEwma(weights: readonly number[], inputs: EwmaInputs): Chooser {
  const { loadOf, latencyMsOf, random } = inputs;
  const UNMEASURED_MS = 0.001;
  return twoChoices(
    weights,
    (index) => (Math.max(latencyMsOf(index), UNMEASURED_MS) * (loadOf(index) + 1)) / (weights[index] as number),
    {
      random,
      idle: (first, second) => loadOf(first) + loadOf(second) === 0 && latencyMsOf(first) === latencyMsOf(second),
    },
  );
}

interface Comparison {
  readonly random: () => number;
  /** True if both candidates are idle and equal. The first draw is then used, since it already follows the weights. */
  readonly idle: (first: number, second: number) => boolean;
}

function twoChoices(weights: readonly number[], cost: (index: number) => number, comparison: Comparison): Chooser {
  const { random, idle } = comparison;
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
      if (second < 0 || idle(first, second)) return first;
      return cost(second) < cost(first) ? second : first;
    },
  };
}
