/**
 * Builds the Maglev lookup table (Eisenbud et al., NSDI 2016, §3.4). Backends take turns, in proportion to their
 * weight, to claim the next free entry in their own permutation. Load is almost even, and a change of backends remaps
 * few entries.
 */
import { hash32 } from './hash.ts';

const OFFSET_SEED = 0x4d41474c;
const STEP_SEED = 0x45562121;

/**
 * Returns the backend index for each of `size` entries, or -1 everywhere if there are no backends. `ids` must be
 * sorted, because the order affects the result. `size` must be prime, and weights must be positive.
 */
export function maglevTable(ids: readonly string[], weights: readonly number[], size: number): Int32Array {
  const table = new Int32Array(size).fill(-1);
  if (ids.length === 0) return table;
  const position = Int32Array.from(ids, (id) => hash32(id, OFFSET_SEED) % size);
  const step = Int32Array.from(ids, (id) => (hash32(id, STEP_SEED) % (size - 1)) + 1);
  const maxWeight = Math.max(...weights);
  // In each round a backend earns its weight as credit. Claiming an entry costs the largest weight.
  const credit = new Int32Array(ids.length);
  for (let filled = 0; ; ) {
    for (let index = 0; index < ids.length; index++) {
      credit[index] = (credit[index] as number) + (weights[index] as number);
      if ((credit[index] as number) < maxWeight) continue;
      credit[index] = (credit[index] as number) - maxWeight;
      const stride = step[index] as number;
      let entry = position[index] as number;
      while ((table[entry] as number) >= 0) {
        entry += stride;
        if (entry >= size) entry -= size;
      }
      table[entry] = index;
      position[index] = entry;
      if (++filled === size) return table;
    }
  }
}
