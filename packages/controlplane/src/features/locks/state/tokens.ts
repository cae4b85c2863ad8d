/** Derives fencing tokens from log indexes, so that they rise even if a restore or recovery sets the log back. */
import type { ReadonlyState, State } from '../../../state/state.ts';

const ROW = 'cluster';
/** More entries than a cluster commits on average. Tokens stay within 15 digits until the year 2286. */
const TOKENS_PER_MS = 100;

/** Returns the fencing token of a lease that the entry at `index` grants. */
export function tokenAt(state: Pick<ReadonlyState, 'tokenOffsets'>, index: number): number {
  return index + (state.tokenOffsets.get(ROW)?.offset ?? 0);
}

/**
 * The lost cluster may have issued any number of tokens after this state, as may an earlier restore of it. Only the
 * clock is known to have advanced, so tokens continue from there.
 *
 * This applies at every feature level, because a lease may be granted before the new cluster's only node has raised the
 * level. Older versions cannot diverge: the row arrives only in a snapshot, which they refuse for its unknown table.
 */
export function continueTokensFromClock(state: State, nowMs: number): void {
  const { index } = state.meta;
  state.tokenOffsets.set(ROW, { offset: Math.max(tokenAt(state, index), nowMs * TOKENS_PER_MS) - index });
}
