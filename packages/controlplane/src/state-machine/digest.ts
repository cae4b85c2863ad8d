/** The digest of the replicated state, which replicas compare to detect divergence. */
import { hashText, hex, newLanes } from '../state/hash.ts';
import type { Meta, State } from '../state/state.ts';
import { TABLE_NAMES } from './registry.ts';

const scratch = newLanes();

/**
 * Hex digest of the whole state. Costs the scalars only: the tables keep theirs up to date. A table without rows adds
 * nothing, so that a version which has one more agrees with those that do not know it yet.
 */
export function stateDigest(state: State): string {
  const meta = metaLanes(state.meta);
  let lo = (meta.lo + state.pins.lo) >>> 0;
  let hi = (meta.hi + state.pins.hi) >>> 0;
  for (const name of TABLE_NAMES) {
    lo = (lo + state[name].lo) >>> 0;
    hi = (hi + state[name].hi) >>> 0;
  }
  return hex(lo, hi);
}

/** The scalars' part of the digest. Reused by the next call. */
export function metaLanes(meta: Meta): { readonly lo: number; readonly hi: number } {
  hashText(JSON.stringify(meta), 7, scratch);
  return scratch;
}
