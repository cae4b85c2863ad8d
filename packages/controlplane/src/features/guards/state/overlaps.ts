/**
 * Keeps the rule that a value has at most one guard. A change without a guard accepts the values that it writes, and a
 * guarded one takes over their guards. No undo can therefore revert an accepted value or restore an unaccepted one.
 */
import type { Config } from '@flotilla/shared';
import type { GuardSettings } from '@flotilla/shared/schema';
import type { Context } from '../../../state/context.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { type Change as Command, isEmptyPlan, type PlannedOk } from '../../configuration/state/index.ts';
import { CREATED, type Edit, overlapWith, remainingAfter, revertEdits } from './edits.ts';
import { activeGuards, startGuard, storeEnded, withTakenOver } from './lifecycle.ts';
import { refersTo } from './needed-items.ts';
import { documentWith, isReverted, ownedEdits, tracksEdits, withPaths } from './owned-edits.ts';
import { planEdits } from './plan-edits.ts';
import {
  announceRemovals,
  bySites,
  listenerRemovals,
  routesOfTakenHosts,
  sharesListeners,
  withHints,
} from './shared-listeners.ts';
import type { ChangeRow, GuardRow, PublicRows } from './tables.ts';

/** Called right before a change is committed. Returns why it must be refused, or null. */
export function admitChange(context: Context, planned: PlannedOk, command: Command): string | null {
  const { state } = context;
  const guard = 'guard' in command ? command.guard : undefined;
  if (!tracksEdits(state)) return guard === undefined ? null : startGuard(context, planned, guard);
  const isGuarded = (guard?.watchMs ?? guard?.confirmWithinMs) !== undefined;
  if (!isGuarded && !mayOverlap(state, planned)) return null;
  context.changes.beforeLongStep();
  let document: Config | undefined;
  const readDocument = (): Config => (document ??= documentWith(state, planned.plan));
  const change = { readDocument, ...editsOf(context, planned, command.type === 'delta') };
  if (guard !== undefined && isGuarded) {
    const obstacle = takeOver(context, planned, guard, change);
    if (obstacle !== null) return obstacle;
  } else accept(context, change, command.type === 'config.rollback' ? command.revision : Infinity);
  announceRemovals(context, change.edits);
  return null;
}

function editsOf({ state, index }: Context, { plan }: PlannedOk, isOfApps: boolean): Omit<Change, 'readDocument'> {
  const whole = planEdits(state, plan, index);
  if (!sharesListeners(state)) return { edits: whole, written: whole };
  const guarded = Array.from(state.guardedChanges.entries()).flatMap(([, { edits = [] }]) => edits);
  const edits = withHints(bySites(state, plan, whole, guarded), CREATED, guarded);
  // An app removes a listener only to clean up after itself.
  const implied = isOfApps ? routesOfTakenHosts(state, edits, guarded) : listenerRemovals(whole, guarded);
  return { edits, written: [...edits, ...implied] };
}

interface Change {
  /** Returns the configuration after the change. That takes long, and is needed only if guards overlap. */
  readonly readDocument: () => Config;
  readonly edits: readonly Edit[];
  /** The edits, and further values that the change takes from earlier guards. */
  readonly written: readonly Edit[];
}

/** Spares the frequent changes of weights the search for their edits. */
function mayOverlap({ guardedChanges }: ReadonlyState, planned: PlannedOk): boolean {
  if (guardedChanges.size === 0) return false;
  const { plan } = planned;
  if (!isEmptyPlan({ ...plan, backends: {} })) return true;
  const keys = Object.keys(plan.backends);
  return [...guardedChanges.entries()].some(([, { after }]) => keys.some((key) => after.backends?.[key]));
}

function accept(context: Context, { readDocument, written }: Change, rollbackRevision: number): void {
  const { state, index } = context;
  const [overlap, remainingOf] = [overlapWith(written), remainingAfter(written)];
  for (const row of activeGuards(state)) {
    const owned = ownedEdits(state, row.revision);
    if (owned.every((edit) => overlap(edit) === 'none')) continue;
    const document = readDocument();
    const remaining = remainingOf(owned);
    const replaced = owned.filter((edit) => overlap(edit) === 'all');
    const kept = withPaths(row.kept, document, replaced);
    if (isReverted(state, document, owned)) endReverted(context, row);
    // A rollback with the option `keep` does not restore secrets, certificates and drains.
    else if (withTakenOver(state, row).every(({ previousRevision }) => rollbackRevision <= previousRevision))
      endReverted(context, { ...row, kept: withPaths([], document, remaining) });
    else if (isReverted(state, document, remaining))
      endReplaced(context, { ...row, kept }, `revision ${index} has replaced the change`);
    else {
      const key = String(row.revision);
      state.guards.set(key, { ...row, kept });
      state.guardedChanges.set(key, { ...(state.guardedChanges.get(key) as ChangeRow), edits: remaining });
    }
  }
}

/** Returns the guards that own a value which the edits write, or whose undo needs a resource which they remove. */
export function overlappingGuards(state: ReadonlyState, edits: readonly Edit[]): GuardRow[] {
  const overlap = overlapWith(edits);
  const items = edits.filter(
    ({ path, before, revision }) =>
      revision !== undefined || (path.length === 2 && path[0] === 'pools' && before !== undefined),
  );
  // Below level 9, any text that equals the name counts as a reference.
  const needs: typeof refersTo = sharesListeners(state)
    ? refersTo
    : ({ before }, [, name]) => before?.includes(JSON.stringify(name)) === true;
  const isNeeded = (edit: Edit): boolean => !edit.isHint && items.some(({ path }) => needs(edit, path));
  return activeGuards(state).filter(({ revision }) =>
    ownedEdits(state, revision).some((edit) => overlap(edit) !== 'none' || isNeeded(edit)),
  );
}

export const stillGuarded = ({ revision, shift }: GuardRow): string =>
  `${shift === null ? 'a guarded change' : `the shift to ${shift.to}`} is still running on the same routes or pools; ` +
  `wait for it with "flotilla guards ${revision} --wait", or undo it with "flotilla abort ${revision}"`;

function takeOver(context: Context, planned: PlannedOk, guard: GuardSettings, later: Change) {
  const { readDocument, edits, written } = later;
  const { state, index } = context;
  const earlier = overlappingGuards(state, written);
  const running = earlier.find(({ shift }) => shift !== null);
  if (running !== undefined) return stillGuarded(running);
  const settings = Object.assign({}, ...earlier.map(pendingSettings), guard) as GuardSettings;
  const obstacle = startGuard(context, planned, settings);
  if (obstacle !== null) return obstacle;
  const key = String(index);
  const started = state.guards.get(key) as GuardRow;
  const all = [...earlier.flatMap(({ revision }) => ownedEdits(state, revision)), ...edits];
  if (earlier.length > 0 && isReverted(state, readDocument(), all)) {
    for (const row of earlier) endReverted(context, row);
    storeEnded(context, { ...started, status: 'confirmed', evidence: ['it restores the last accepted values'] });
    return null;
  }
  const rows = [...earlier, started];
  const changes = rows.map(({ revision }) => state.guardedChanges.get(String(revision)) as ChangeRow);
  const change = { ...changes.reduce(combined), edits: all };
  state.guardedChanges.set(key, earlier.length === 0 ? change : withCurrentListeners(change, readDocument()));
  // Only a change that asks for a confirmation itself may postpone the deadline.
  const deadlines = (guard.confirmWithinMs === undefined ? rows : [started]).flatMap((row) => row.confirmUntilMs ?? []);
  state.guards.set(key, { ...started, confirmUntilMs: deadlines.length === 0 ? null : Math.min(...deadlines) });
  for (const row of earlier)
    endReplaced(context, { ...row, successor: index }, `the guard of revision ${index} has taken over the change`);
  return null;
}

/** A guard that was confirmed below level 7 is still watching, but needs no second confirmation. */
function pendingSettings({ settings, confirmUntilMs }: GuardRow): GuardSettings {
  const { confirmWithinMs: _confirmWithinMs, ...others } = settings;
  return confirmUntilMs === null ? others : settings;
}

function combined(first: ChangeRow, second: ChangeRow): ChangeRow {
  const overlay = (below: PublicRows, above: PublicRows): PublicRows => ({
    ...below,
    ...above,
    listeners: { ...below.listeners, ...above.listeners },
    pools: { ...below.pools, ...above.pools },
    backends: { ...below.backends, ...above.backends },
  });
  return {
    ...first,
    before: overlay(second.before, first.before),
    after: overlay(first.after, second.after),
    certificates: [...new Set([...first.certificates, ...second.certificates])],
    secrets: [...new Set([...first.secrets, ...second.secrets])],
  };
}

/** The rows of an earlier guard lack the routes that were accepted since, which would hide a new change of those. */
function withCurrentListeners(change: ChangeRow, document: Config): ChangeRow {
  const edits = change.edits?.filter(({ path }) => path[0] === 'listeners') ?? [];
  const updated = (rows: PublicRows, { listeners }: Config): PublicRows => ({
    ...rows,
    listeners: Object.fromEntries(
      Object.keys(rows.listeners ?? {}).map((key) => [key, listeners.find(({ name }) => name === key) ?? null]),
    ),
  });
  return {
    ...change,
    before: updated(change.before, revertEdits(document, edits)),
    after: updated(change.after, document),
  };
}

function endReverted(context: Context, row: GuardRow): void {
  const evidence = [`rolled back by ${context.author || 'anonymous'}`];
  storeEnded(context, { ...row, status: 'undone', cause: 'aborted', evidence, undoRevision: context.index });
}

function endReplaced(context: Context, row: GuardRow, reason: string): void {
  storeEnded(context, { ...row, status: 'inconclusive', doubt: 'replaced', evidence: [reason] });
}
