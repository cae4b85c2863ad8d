/** Reads from the replicated state what `gradeBackend` needs to know about a backend. */
import { type BackendFacts, downVerdict, type HealthSpec, type RoutedVerdict } from '@flotilla/shared';
import type { ReadonlyState } from '../../../state/state.ts';
import type { VerdictRow } from './tables.ts';

const REMOVED: BackendFacts = { state: 'maintenance', weight: 0, verdict: 'down' };

/** `local` is a node's own verdict, which replaces that of the cluster. */
export function backendFacts(state: ReadonlyState, key: string, local?: RoutedVerdict): BackendFacts {
  const backend = state.backends.get(key);
  const row = state.verdicts.get(key);
  if (backend === undefined || row === undefined) return REMOVED;
  const verdict = local ?? servedVerdict(row, state.pools.get(backend.pool)?.health);
  return { state: backend.config.state, weight: backend.config.weight, verdict };
}

/**
 * The facts that the state machine uses. Every release must get the same result from a log entry, so they leave out the
 * rule of `servedVerdict` that a backend must first confirm its role.
 */
export function replicatedFacts(state: ReadonlyState, key: string): BackendFacts {
  const row = state.verdicts.get(key);
  return backendFacts(state, key, row && routedVerdict(row));
}

/** With strict affinity, a session that left its backend would fail, so it stays for as long as the backend exists. */
export function shedsSessions({ backends, pools }: ReadonlyState, key: string): boolean {
  const row = backends.get(key);
  return row?.discovered?.isExiting === true && pools.get(row.pool)?.affinity?.strict === false;
}

/** True if the checks of a backend have failed because nothing listened on its port. It has no part in the replicated state. */
export function refusesChecks({ observations }: ReadonlyState, key: string): boolean {
  const failed = (observations.get(key) ?? []).filter(({ ok }) => !ok);
  return failed.length > 0 && failed.every(({ detail }) => detail === 'connection refused');
}

/** Each node decides for itself whether a Unix socket is down, and passes that to its proxy threads in the overlay. */
export function routedVerdict({ verdict, joining, failure, outage }: VerdictRow, isSocket = false): RoutedVerdict {
  if (verdict === 'unknown') return joining ?? verdict;
  if (verdict !== 'down') return verdict;
  if (!isSocket) return outage === undefined ? downVerdict(failure) : 'down';
  // Another node's failed check can arrive before this node's overlay, and must not admit a socket that is starting.
  return joining ?? 'up';
}

/** The verdict by which a node sends traffic. Unlike `routedVerdict`, it has no part in the replicated state. */
export function servedVerdict(
  row: VerdictRow,
  health: Pick<HealthSpec, 'role'> | undefined,
  isSocket = false,
): RoutedVerdict {
  const verdict = routedVerdict(row, isSocket);
  const isUnproven = health?.role !== undefined && !hasConfirmedRole(row) && (isSocket || row.verdict === 'unknown');
  return isUnproven ? 'unproven' : verdict;
}

/** True if a backend has passed its latest check. A drain or maintenance does not cancel that pass. */
export function hasConfirmedRole({ probe, returnIndex, lacksRole }: VerdictRow): boolean {
  return probe === 'up' || (probe === 'unknown' && returnIndex !== undefined && lacksRole !== true);
}
