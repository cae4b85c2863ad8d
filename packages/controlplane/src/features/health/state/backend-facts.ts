/** Reads from the replicated state what `gradeBackend` needs to know about a backend. */
import { type BackendFacts, downVerdict, type RoutedVerdict } from '@flotilla/shared';
import type { ReadonlyState } from '../../../state/state.ts';
import type { VerdictRow } from './tables.ts';

const REMOVED: BackendFacts = { state: 'maintenance', weight: 0, verdict: 'down' };

/** `local` is a node's own verdict, which replaces that of the cluster. */
export function backendFacts({ backends, verdicts }: ReadonlyState, key: string, local?: RoutedVerdict): BackendFacts {
  const config = backends.get(key)?.config;
  const row = verdicts.get(key);
  if (config === undefined || row === undefined) return REMOVED;
  return { state: config.state, weight: config.weight, verdict: local ?? routedVerdict(row) };
}

/** With strict affinity, a session that left its backend would fail, so it stays for as long as the backend exists. */
export function shedsSessions({ backends, pools }: ReadonlyState, key: string): boolean {
  const row = backends.get(key);
  return row?.discovered?.isExiting === true && pools.get(row.pool)?.affinity?.strict === false;
}

/** Each node decides for itself whether a Unix socket is down, and passes that to its proxy threads in the overlay. */
export function routedVerdict({ verdict, joining, failure, outage }: VerdictRow, isSocket = false): RoutedVerdict {
  if (verdict === 'unknown') return joining ?? verdict;
  if (verdict !== 'down') return verdict;
  if (!isSocket) return outage === undefined ? downVerdict(failure) : 'down';
  // Another node's failed check can arrive before this node's overlay, and must not admit a socket that is starting.
  return joining ?? 'up';
}
