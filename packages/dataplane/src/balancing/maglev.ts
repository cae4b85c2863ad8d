/**
 * Maglev hashing: each pick is one table lookup (see `maglevTable`). With up to 6,553 candidates, the table has at
 * least 100 slots per candidate, which keeps shares within one percent.
 */
import { maglevTable } from '@flotilla/shared';
import type { Chooser } from './chooser.ts';

/** Table sizes, all prime. There are few because resizing moves every key. Larger tables take too long to fill. */
const TABLE_SIZES = [16_381, 65_537, 655_373] as const;
const SLOTS_PER_CANDIDATE = 100;

/** `ids` must be sorted, because their order determines how the table is filled. */
export function maglev(ids: readonly string[], weights: readonly number[]): Chooser {
  const size = tableSize(ids.length);
  // Built on first use, so that pools without traffic cost nothing.
  let table: Int32Array | null = null;
  return {
    choose(keyHash, skip) {
      if (ids.length === 0) return -1;
      table ??= maglevTable(ids, weights, size);
      const start = keyHash % size;
      if (skip === null) return table[start] as number;
      for (let step = 0; step < size; step++) {
        const index = table[(start + step) % size] as number;
        if (!skip(index)) return index;
      }
      return -1;
    },
  };
}

function tableSize(count: number): number {
  return TABLE_SIZES.find((size) => size >= count * SLOTS_PER_CANDIDATE) ?? TABLE_SIZES[TABLE_SIZES.length - 1] ?? 1;
}
