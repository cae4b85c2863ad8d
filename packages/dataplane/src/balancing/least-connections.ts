/**
 * Least connections: chooses the lowest load per weight. Ties are broken by smooth round-robin, so an idle pool is
 * still balanced by weight.
 */
import type { Chooser, LoadOf } from './chooser.ts';

export function leastConnections(weights: readonly number[], loadOf: LoadOf, random: () => number): Chooser {
  const credit = Float64Array.from(weights, (weight) => Math.floor(random() * weight));
  const loads = new Float64Array(weights.length);

  /** Runs one round of smooth round-robin among the candidates that are tied with `best`. */
  function breakTie(best: number): number {
    const bestLoad = loads[best] as number;
    const bestWeight = weights[best] as number;
    let chosen = -1;
    let chosenCredit = -Infinity;
    let total = 0;
    for (let index = best; index < loads.length; index++) {
      const weight = weights[index] as number;
      if ((loads[index] as number) * bestWeight !== bestLoad * weight) continue;
      const newCredit = (credit[index] as number) + weight;
      credit[index] = newCredit;
      total += weight;
      if (newCredit > chosenCredit) {
        chosen = index;
        chosenCredit = newCredit;
      }
    }
    credit[chosen] = chosenCredit - total;
    return chosen;
  }

  return {
    choose(_keyHash, skip) {
      let best = -1;
      let bestLoad = 0;
      let bestWeight = 1;
      let tieCount = 0;
      for (let index = 0; index < loads.length; index++) {
        const load = skip?.(index) === true ? Infinity : loadOf(index);
        loads[index] = load;
        if (load === Infinity) continue;
        const weight = weights[index] as number;
        // Cross-multiply to compare load / weight exactly in integers.
        const difference = load * bestWeight - bestLoad * weight;
        if (best < 0 || difference < 0) {
          best = index;
          bestLoad = load;
          bestWeight = weight;
          tieCount = 1;
        } else if (difference === 0) tieCount++;
      }
      return tieCount <= 1 ? best : breakTie(best);
    },
  };
}
