/**
 * Health as it is now. The reason that is stored with a verdict is that of the moment in which it changed: a backend that refused
 * connections then may be answering 404 by now.
 */
import type { BackendHealth } from '@flotilla/shared';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { type HealthItem, noVoteReason, readHealth } from './reads.ts';
import { reasonFor, tally } from './verdict-rule.ts';

export type HealthNow = Omit<BackendHealth, 'avoidedHere'>;

/** In the order of the document. */
export function readHealthNow(state: ReadonlyState): HealthNow[] {
  const voters = new Set([...state.members.keys()].filter((node) => noVoteReason(state, node) === ''));
  return readHealth(state).map((item) => ({
    ...item,
    reason: presentReason(state, item, voters),
    state: state.backends.get(backendKey(item.pool, item.backend))?.config.state ?? 'enabled',
  }));
}

function presentReason(
  state: ReadonlyState,
  { pool, backend, reason }: HealthItem,
  voters: ReadonlySet<string>,
): string {
  const key = backendKey(pool, backend);
  const row = state.verdicts.get(key);
  if (row === undefined || state.pools.get(pool)?.health.protocol === 'none') return reason;
  const votes = tally(state.observations.get(key) ?? [], voters);
  const isHeld = row.verdict === 'down' && row.probe === 'up';
  // Without votes for it, as without a quorum, the verdict stands as it was given.
  const isBacked = isHeld || (row.verdict === 'down' ? votes.down > 0 : row.verdict === 'up' && votes.up > 0);
  return isBacked ? reasonFor(row, votes, Math.min(state.meta.logTimeMs, row.holdUntilMs || Infinity)) : reason;
}
