/** Appends to the two bounded journals: the configuration history with its undo records, and the audit log. */
import { auditRow, Change, type ChangeDescription } from './change.ts';
import type { Context } from './context.ts';
import { callHooks } from './feature.ts';
import { AUDIT_MAX_COUNT, HISTORY_MAX_BYTES, HISTORY_MAX_COUNT, HISTORY_MEMORY_RATIO } from './limits.ts';
import type { AuditRow } from './rows.ts';
import type { ReadonlyState, State } from './state.ts';

/**
 * Creates a new configuration revision. Each command that changes the configuration calls it once, after writing its
 * rows.
 */
export function recordRevision(context: Context, description: ChangeDescription): void {
  const { state, index } = context;
  const { history, meta } = state;
  const previousRevision = meta.revision;
  meta.revision = index;
  context.changes.revision = true;
  const change = new Change(context, [previousRevision, index], description);
  history.append(change, change.historyMaxBytes);
  while (history.size > HISTORY_MAX_COUNT || history.exceeds(HISTORY_MAX_BYTES)) history.deleteOldest();
  // Members announce their memory only since feature level 12. The newest revision can always be undone.
  for (const [, { memoryBytes = Infinity }] of state.members.entries()) {
    const maxBytes = memoryBytes * HISTORY_MEMORY_RATIO;
    while (maxBytes < HISTORY_MAX_BYTES && history.size > 1 && history.exceeds(maxBytes)) history.deleteOldest();
  }
  addAudit(state, change);
}

export function recordAudit(context: Context, target: string, summary: string, isWeightOnly = false): void {
  const { revision } = context.state.meta;
  addAudit(context.state, new Change(context, [revision, revision], { target, summary, isWeightOnly }));
}

function addAudit({ audit, lastingAudit }: State, change: Change): void {
  // The audit log is limited by row count only, so it needs no size estimate.
  audit.append(change, 0);
  while (audit.size > AUDIT_MAX_COUNT) audit.deleteOldest();
  // The table is empty until `startLastingAudit` has run.
  if (change.description.isWeightOnly === true || lastingAudit.size === 0) return;
  lastingAudit.set(String(change.index), auditRow(change));
  if (lastingAudit.size > AUDIT_MAX_COUNT) lastingAudit.deleteOldest();
}

/** Returns the audit trail, newest first. */
export function readAudit(state: ReadonlyState): AuditRow[] {
  const own = new Map([...state.lastingAudit.entries(), ...state.audit.entries()]).values();
  return [...own, ...callHooks(state, 'auditRows', state).flat()].sort((a, b) => b.index - a.index);
}
