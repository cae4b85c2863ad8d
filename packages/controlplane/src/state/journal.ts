/** Appends to the two bounded journals: the configuration history with its undo records, and the audit log. */
import { Change, type ChangeDescription } from './change.ts';
import type { Context } from './context.ts';
import { AUDIT_MAX_COUNT, HISTORY_MAX_BYTES, HISTORY_MAX_COUNT } from './limits.ts';
import type { State } from './state.ts';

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
  addAudit(state, change);
}

export function recordAudit(context: Context, target: string, summary: string): void {
  const { revision } = context.state.meta;
  addAudit(context.state, new Change(context, [revision, revision], { target, summary }));
}

function addAudit({ audit }: State, change: Change): void {
  // The audit log is limited by row count only, so it needs no size estimate.
  audit.append(change, 0);
  while (audit.size > AUDIT_MAX_COUNT) audit.deleteOldest();
}
