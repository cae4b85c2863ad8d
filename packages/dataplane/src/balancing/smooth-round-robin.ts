/**
 * Smooth weighted round-robin, as in nginx. In each round, every candidate's credit grows by its weight. The candidate
 * with the most credit is chosen, and the total weight is subtracted from its credit. Weights 5, 1, 1 give a a b a c a
 * a rather than a a a a a b c.
 *
 * A round scans all candidates, so a large pool of n is split into groups of about sqrt(n). One round-robin chooses the
 * group by its total weight, and another chooses within the group. Shares stay exact.
 */
import type { Chooser, Skip } from './chooser.ts';

/** Up to this pool size, a single scan is cheaper than two levels. */
const FLAT_MAX_COUNT = 64;

/** `random` sets the initial credits, so that frequent rebuilds do not favor the first candidate. */
export function smoothRoundRobin(weights: readonly number[], random: () => number): Chooser {
  if (weights.length <= FLAT_MAX_COUNT) return flat(weights, random);
  const size = Math.ceil(Math.sqrt(weights.length));
  const starts: number[] = [];
  for (let start = 0; start < weights.length; start += size) starts.push(start);
  const groups = starts.map((start) => flat(weights.slice(start, start + size), random));
  const outer = flat(
    starts.map((start) => weights.slice(start, start + size).reduce((sum, weight) => sum + weight, 0)),
    random,
  );
  return {
    choose(keyHash, skip) {
      if (skip === null) {
        const group = outer.choose(keyHash, null);
        return (starts[group] as number) + (groups[group] as Chooser).choose(keyHash, null);
      }
      // If all candidates of a group are skipped, exclude the group and choose again.
      const empty = new Set<number>();
      for (;;) {
        const group = outer.choose(keyHash, empty.size === 0 ? null : (index) => empty.has(index));
        if (group < 0) return -1;
        const start = starts[group] as number;
        const inner = (groups[group] as Chooser).choose(keyHash, (index) => skip(start + index));
        if (inner >= 0) return start + inner;
        empty.add(group);
      }
    },
  };
}

function flat(weights: readonly number[], random: () => number): Chooser {
  const credit = Float64Array.from(weights, (weight) => Math.floor(random() * weight));
  return { choose: (_keyHash, skip) => smoothTurn(weights, credit, skip) };
}

/** Runs one round over the candidates that are not skipped, and updates their entries in `credit`. */
function smoothTurn(weights: readonly number[], credit: Float64Array, skip: Skip | null): number {
  let best = -1;
  let bestCredit = -Infinity;
  let total = 0;
  for (let index = 0; index < weights.length; index++) {
    if (skip?.(index)) continue;
    const weight = weights[index] as number;
    const newCredit = (credit[index] as number) + weight;
    credit[index] = newCredit;
    total += weight;
    if (newCredit > bestCredit) {
      best = index;
      bestCredit = newCredit;
    }
  }
  if (best >= 0) credit[best] = bestCredit - total;
  return best;
}
