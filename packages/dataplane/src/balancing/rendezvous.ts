/**
 * Weighted rendezvous hashing: each candidate gets a score from the key, and the lowest score per weight wins.
 *
 * Adding, removing or reweighting a candidate moves keys only to or from that candidate. Each pick scans all
 * candidates, so prefer Maglev for hundreds of backends.
 */
import { combine32, hash32 } from '@flotilla/shared';
import type { Chooser } from './chooser.ts';
import { negativeLog2 } from './fixed-log.ts';

const ID_SEED = 0x52454e44;

/** `ids` must be sorted, because their order breaks ties. */
export function rendezvous(ids: readonly string[], weights: readonly number[]): Chooser {
  const hashes = Uint32Array.from(ids, (id) => hash32(id, ID_SEED));
  return {
    choose(keyHash, skip) {
      let best = -1;
      let bestScore = 0;
      let bestWeight = 1;
      for (let index = 0; index < weights.length; index++) {
        if (skip?.(index)) continue;
        const score = negativeLog2(combine32(hashes[index] as number, keyHash));
        const weight = weights[index] as number;
        // Compares score / weight by cross-multiplying. This is exact, because both products stay below 2^53.
        if (best < 0 || score * bestWeight < bestScore * weight) {
          best = index;
          bestScore = score;
          bestWeight = weight;
        }
      }
      return best;
    },
  };
}
