/** Selects the backends whose avoidance counts against a change. Pure. */
import type { AffectedBackend, ClusterCondition } from '@flotilla/shared';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { isEnabled } from './availability.ts';
import type { Scope } from './scope.ts';

/** The backends that each node avoids or limits. */
export type AffectedByNode = ReadonlyMap<string, readonly AffectedBackend[]>;

/**
 * Returns the reports on those backends to which the change sends more requests, by `pool/id`. Any other backend may have
 * been avoided before, and an undo would not help it. `later` is what later changes have affected.
 */
export function suspectsOf(
  state: ReadonlyState,
  affected: AffectedByNode,
  { gaining }: Scope,
  later: Scope | null,
): Map<string, ClusterCondition['nodes']> {
  const suspects = new Map<string, ClusterCondition['nodes'][number][]>();
  for (const [node, items] of affected)
    for (const { pool, backend, ...condition } of state.members.get(node)?.alive === true ? items : []) {
      const key = backendKey(pool, backend);
      const isOwn = (gaining.has(key) || gaining.has(pool)) && later?.gaining.has(key) !== true;
      if (isOwn && isEnabled(state, key)) suspects.getOrInsert(key, []).push({ ...condition, node });
    }
  return suspects;
}
