/**
 * Starts and ends guards. A guard is `watching`, then `unconfirmed` if it needs a confirmation, and then has its final
 * status. The events are in `decisions.ts` (verdict, confirm, abort, expire) and `overlaps.ts` (later changes).
 */
import { LEVEL_OF } from '@flotilla/shared';
import type { GuardSettings } from '@flotilla/shared/schema';
import type { Context } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { UndoRow } from '../../../state/rows.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import { byCodeUnit } from '../../../state/table.ts';
import { callHooks } from '../../../state/feature.ts';
import { type PlannedOk, undoOf } from '../../configuration/state/index.ts';
import { GUARDS_ACTIVE_MAX_BYTES, GUARDS_ACTIVE_MAX_COUNT, GUARDS_ENDED_MAX_COUNT } from './limits.ts';
import { addressesWithoutHolder, poolsFailingOpen, poolsNotUp } from './availability.ts';
import type { GuardContext, GuardRow, PublicRows, ShiftRow } from './tables.ts';
import { tracksEdits } from './owned-edits.ts';

/** The author of changes that a guard makes on its own. */
export const GUARD_AUTHOR = 'guard';

export const isActive = ({ endedAt }: GuardRow): boolean => endedAt === null;

export const isStoppedShift = ({ shift, status, doubt }: GuardRow): boolean =>
  shift !== null && (status === 'undo-failed' || (status === 'inconclusive' && doubt !== 'replaced'));

/** The oldest comes first. */
export const activeGuards = ({ guards }: ReadonlyState): GuardRow[] =>
  [...guards.entries()].flatMap(([, row]) => (isActive(row) ? row : [])).sort((a, b) => a.revision - b.revision);

/** Returns a guard and all those that it has taken over, directly or not. Each follows its predecessors, oldest first. */
export function withTakenOver(state: ReadonlyState, guard: GuardRow): GuardRow[] {
  const earlier = [...state.guards.entries()].flatMap(([, row]) => (row.successor === guard.revision ? row : []));
  return [...earlier.sort((a, b) => a.revision - b.revision).flatMap((row) => withTakenOver(state, row)), guard];
}

/** Call it right before the plan is committed. Returns why there cannot be another guard, or null. */
export function startGuard(
  { state, index, timeMs, author }: Context,
  { plan, summary }: PlannedOk,
  settings: GuardSettings,
  shift: ShiftRow | null = null,
): string | null {
  const { guards, guardedChanges } = state;
  if (guardedChanges.size >= GUARDS_ACTIVE_MAX_COUNT || guardedChanges.bytes > GUARDS_ACTIVE_MAX_BYTES)
    return `${guardedChanges.size} changes are still guarded; wait for them, or make this one without a guard`;
  const { watchMs, confirmWithinMs } = settings;
  if (watchMs === undefined && confirmWithinMs === undefined) return null;
  const { settings: newSettings, steering, ...lists } = plan;
  const poolsDown = poolsNotUp(state).sort(byCodeUnit);
  const failingOpen = clusterLevel(state) >= LEVEL_OF.pastEvidence ? poolsFailingOpen(state, poolsDown) : [];
  guardedChanges.set(String(index), {
    before: publicRows(undoOf(state, plan)),
    after: publicRows({ ...lists, ...(newSettings && { settings: newSettings }), ...(steering && { steering }) }),
    certificates: Object.keys(plan.certificates),
    secrets: Object.keys(plan.secrets),
    poolsDown,
    ...(failingOpen.length > 0 && { failingOpen }),
    addressesDown: addressesWithoutHolder(state),
  });
  guards.set(String(index), {
    revision: index,
    previousRevision: state.meta.revision,
    author,
    summary,
    status: watchMs === undefined ? 'unconfirmed' : 'watching',
    startedAt: timeMs,
    endedAt: null,
    cause: null,
    evidence: [],
    undoRevision: null,
    kept: [],
    settings,
    stepRevision: index,
    watchUntilMs: watchMs === undefined ? null : timeMs + watchMs,
    confirmUntilMs: confirmWithinMs === undefined ? null : timeMs + confirmWithinMs,
    shift,
  });
  return null;
}

function publicRows({ certificates: _certificates, secrets: _secrets, ...rows }: UndoRow): PublicRows {
  return rows;
}

export function announceShift(context: GuardContext, revision: number): void {
  const row = context.state.guards.get(String(revision));
  if (row !== undefined) callHooks(context.state, 'onShiftChanged', context, row);
}

/** Stores a guard that continues, and records why in the audit log. */
export function updateGuard(context: Context, row: GuardRow, summary: string): void {
  context.state.guards.set(String(row.revision), row);
  recordAudit(context, `revision ${row.revision}`, summary);
}

/** Ends a guard without changing the configuration. */
export function endGuard(context: Context, row: GuardRow, summary: string): void {
  storeEnded(context, row);
  recordAudit(context, `revision ${row.revision}`, summary);
}

/** Ends a guard in a log entry that creates a revision, and thus has its row in the audit log. */
export function storeEnded(context: GuardContext, row: GuardRow): void {
  const { state, timeMs } = context;
  const { guards, guardedChanges, guardBaselines, guardTotals } = state;
  const key = String(row.revision);
  // The row moves to the end of the order, so that the guard that ended first is removed first.
  guards.delete(key);
  guards.set(key, { ...row, endedAt: timeMs, watchUntilMs: null, confirmUntilMs: null });
  guardedChanges.delete(key);
  if (row.shift !== null) announceShift(context, row.revision);
  const mayContinue = row.undoRevision !== null || row.successor !== undefined || isStoppedShift(row);
  if (!tracksEdits(state) || !mayContinue) guardBaselines.delete(key);
  if (row.reopened !== undefined) guardTotals.set('reopened', (guardTotals.get('reopened') ?? 0) + 1);
  const outcome = `${row.status}/${row.cause ?? ''}`;
  guardTotals.set(outcome, (guardTotals.get(outcome) ?? 0) + 1);
  const ended = [...guards.entries()].filter(([, other]) => !isActive(other));
  for (const [oldest] of ended.slice(0, -GUARDS_ENDED_MAX_COUNT)) {
    guards.delete(oldest);
    guardBaselines.delete(oldest);
  }
}

/** Nothing was watched while the cluster was down or had no leader, so every watch gets its full time again. */
export function restartWatches({ state, timeMs }: Context): void {
  for (const [key, row] of state.guards.entries())
    if (row.watchUntilMs !== null)
      state.guards.set(key, { ...row, watchUntilMs: timeMs + (row.settings.watchMs ?? 0) });
}

/** The lost cluster may have confirmed these changes after the backup, so the restored one must not undo them. */
export function endRestoredGuards(state: State): void {
  const evidence = ['the cluster was restored or recovered before the guard had ended'];
  for (const row of activeGuards(state))
    storeEnded({ state, timeMs: state.meta.logTimeMs }, { ...row, status: 'inconclusive', doubt: 'unseen', evidence });
}
