/** The commands with which the leader and operators decide about a guarded change. */
import { type Context, ok, refuse } from '../../../state/context.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { GuardBaseline, GuardDecision, GuardVerdict, StepVerdict } from './commands.ts';
import { endGuard, isActive, updateGuard } from './lifecycle.ts';
import { tracksEdits } from './owned-edits.ts';
import { advanceShift } from './shift-steps.ts';
import type { GuardRow } from './tables.ts';
import { undoChange } from './undo.ts';

export function applyBaseline(context: Context, { revision, items }: GuardBaseline): CommandResult {
  const { guardedChanges, guardBaselines } = context.state;
  const key = String(revision);
  if (!guardedChanges.has(key) || guardBaselines.has(key)) return ok(context, false);
  guardBaselines.set(key, items);
  return ok(context, true);
}

export function applyVerdict(context: Context, command: GuardVerdict): CommandResult {
  const row = context.state.guards.get(String(command.revision));
  if (row?.status !== 'watching' || row.stepRevision !== command.stepRevision) return ok(context, false);
  const { result, doubt, evidence, failures } = qualified(row, command);
  if (result !== 'healthy' && result !== 'inconclusive') undoChange(context, row, result, evidence);
  else if (result === 'inconclusive' || !advanceShift(context, row, evidence)) {
    const finding = (doubt ?? 'unseen') === 'unseen' ? 'not enough evidence' : 'not healthy';
    const summary = `${result === 'healthy' ? 'healthy' : finding}: ${evidence.join('; ')}`;
    const shift = row.shift && { ...row.shift, ...(failures && { failures }) };
    const judged = { ...row, shift, evidence, ...(doubt && { doubt }) };
    if (row.confirmUntilMs === null) endGuard(context, { ...judged, status: result }, summary);
    else updateGuard(context, { ...judged, status: 'unconfirmed', watchUntilMs: null }, summary);
  }
  return ok(context, true);
}

/** Traffic says nothing about a value that is no longer in effect. */
function qualified({ kept }: GuardRow, verdict: StepVerdict): Omit<StepVerdict, 'doubt'> & Pick<GuardRow, 'doubt'> {
  if (kept.length === 0 || !['healthy', 'inconclusive'].includes(verdict.result)) return verdict;
  const evidence = [`a later change has replaced ${kept.join(', ')}`, ...verdict.evidence];
  return { result: 'inconclusive', doubt: 'replaced', evidence };
}

/** Accepts the change, or the step of a shift. Below level 7, a confirmation that was asked for does not end the watch. */
export function applyConfirm(context: Context, { revision }: GuardDecision<'guard.confirm'>): CommandResult {
  const row = context.state.guards.get(String(revision));
  if (row === undefined || row.cause !== null || (row.doubt === 'replaced' && row.status === 'inconclusive'))
    return refuseEnded(context, revision, row);
  const isRepeated = row.settings.confirmWithinMs !== undefined && row.confirmUntilMs === null;
  if (!isActive(row) || (isRepeated && !tracksEdits(context.state))) return ok(context, false);
  if (!tracksEdits(context.state) && row.status === 'watching' && row.confirmUntilMs !== null)
    updateGuard(context, { ...row, confirmUntilMs: null }, 'confirmed');
  else if (!advanceShift(context, row, [])) endGuard(context, { ...row, status: 'confirmed' }, 'confirmed');
  return ok(context, true);
}

export function applyAbort(context: Context, { revision }: GuardDecision<'guard.abort'>): CommandResult {
  const row = context.state.guards.get(String(revision));
  if (row?.status === 'undone') return ok(context, false);
  if (row === undefined || !isActive(row)) return refuseEnded(context, revision, row);
  undoChange(context, row, 'aborted', [`aborted by ${context.author}`]);
  return ok(context, true);
}

export function applyExpire(context: Context, { revision }: GuardDecision<'guard.expire'>): CommandResult {
  const row = context.state.guards.get(String(revision));
  if (row === undefined || context.timeMs < (row.confirmUntilMs ?? Infinity)) return ok(context, false);
  undoChange(context, row, 'unconfirmed', [`not confirmed within ${(row.settings.confirmWithinMs ?? 0) / 1_000} s`]);
  return ok(context, true);
}

function refuseEnded(context: Context, revision: number, row: GuardRow | undefined): CommandResult {
  if (row === undefined) return refuse(context, 'NOT_FOUND', `revision ${revision} has no guard`);
  if (row.successor !== undefined)
    return refuse(
      context,
      'CONFLICT',
      `the guard of revision ${row.successor} has taken over; confirm or abort that one`,
    );
  const message =
    row.status === 'undone'
      ? `revision ${revision} was already undone: ${row.evidence[0]}`
      : `the guard of revision ${revision} has already ended as ${row.status}`;
  return refuse(context, 'CONFLICT', message);
}
