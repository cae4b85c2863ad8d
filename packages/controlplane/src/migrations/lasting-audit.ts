/** Copies the audit trail into the table in which changes of weights displace no other rows. */
import { LEVEL_OF } from '@flotilla/shared';
import { clusterLevel } from '../state/feature-level.ts';
import type { State } from '../state/state.ts';

/** The audit trail must not be empty, because the table is maintained only once it has a row. */
export function startLastingAudit(state: State): void {
  const { audit, lastingAudit } = state;
  if (clusterLevel(state) < LEVEL_OF.lastingAudit || lastingAudit.size > 0) return;
  for (const [key, row] of audit.entries()) lastingAudit.set(key, row);
}
