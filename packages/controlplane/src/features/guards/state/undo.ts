/** Undoes a change: restores the accepted value of everything that its guard owns, unless that would be worse. */
import type { Config, Guard } from '@flotilla/shared';
import { fillKeptSettings } from '@flotilla/shared/schema';
import { type PlannedUndo, planUndoAtLevel6 } from '../../../migrations/guards/undo-level-6.ts';
import type { Context } from '../../../state/context.ts';
import { settingDefault } from '../../../state/feature-level.ts';
import { callHooks } from '../../../state/feature.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import {
  certificateNames,
  commitPlan,
  isEmptyPlan,
  ownershipOfUndo,
  planConfigCommand,
  undoInputs,
} from '../../configuration/state/index.ts';
import { accessEdits } from './access.ts';
import { type Edit, isKeyItem, revertEdits } from './edits.ts';
import { endGuard, GUARD_AUTHOR, storeEnded, withTakenOver } from './lifecycle.ts';
import { KEPT_PATHS_MAX_COUNT } from './limits.ts';
import { documentWith, ownedEdits, tracksEdits, withPaths, withPreviousKey } from './owned-edits.ts';
import {
  announceRemovals,
  lastCertificates,
  onReturnedListeners,
  removedListeners,
  sharesListeners,
  withHostsPlaced,
  withoutEmptyListeners,
} from './shared-listeners.ts';
import type { GuardRow } from './tables.ts';
import { whyWorse } from './undo-outcome.ts';

type Cause = NonNullable<Guard['cause']>;

interface Undo extends PlannedUndo {
  /** Why a valid plan must not be committed. */
  readonly objection?: string | null;
  readonly reopened?: readonly string[];
  /** Whether a value stays that may be the cause of the harm. */
  readonly isPartial?: boolean;
  /** Hints for the shared listeners that the undo removes, which other guards may have to create again. */
  readonly removals?: readonly Edit[];
}

export function undoChange(given: Context, row: GuardRow, cause: Cause, evidence: readonly string[]): void {
  const author = cause === 'aborted' ? given.author : GUARD_AUTHOR;
  const context = { ...given, author, action: 'guard.undo' };
  context.changes.beforeLongStep();
  const undo: Undo = (tracksEdits(context.state) ? planUndo : planUndoAtLevel6)(context.state, row, cause);
  const { planned, objection, reopened = [], isPartial = false, removals = [] } = undo;
  const ended = { ...row, cause, evidence, kept: undo.kept.slice(0, KEPT_PATHS_MAX_COUNT) };
  const reason = evidence[0] ?? cause;
  if (!planned.ok || isEmptyPlan(planned.plan) || objection) {
    const [detail] = planned.ok ? [] : planned.details;
    const obstacle = planned.ok
      ? (objection ?? 'later changes have replaced all of it')
      : `later changes depend on it: ${detail === undefined ? planned.message : `${detail.path} ${detail.message}`}`;
    const failed = { ...ended, status: 'undo-failed', evidence: [...evidence, obstacle] } as const;
    return endGuard(context, failed, `${reason}, but the change cannot be undone: ${obstacle}`);
  }
  const remarks = [
    ...(reopened.length === 0 ? [] : [`access is as before the change again: ${reopened.join(', ')}`]),
    ...(isPartial ? ['only a part could be undone, so the cause may remain'] : []),
  ];
  const summary = [`revision ${row.revision} undone: ${reason}`, ...remarks, planned.summary].join('; ');
  const revisions = withTakenOver(context.state, row).map(({ revision }) => revision);
  const ownership = ownershipOfUndo(context.state, planned.plan, revisions);
  callHooks(context.state, 'beforeGuardUndo', context, revisions, planned.plan);
  commitPlan(context, planned.plan, { target: 'config', summary, ownership });
  announceRemovals(context, removals);
  undoInputs(context.state, row.revision);
  storeEnded(context, {
    ...ended,
    status: isPartial ? 'undo-failed' : 'undone',
    evidence: [...evidence, ...remarks],
    undoRevision: context.index,
    ...(reopened.length > 0 && { reopened }),
  });
}

function planUndo(state: ReadonlyState, row: GuardRow, cause: Cause): Undo {
  const current = documentWith(state);
  const isShared = sharesListeners(state);
  const stored = ownedEdits(state, row.revision).map((edit) => withPreviousKey(state, edit));
  const owned = isShared ? withoutEmptyListeners(state, current, onReturnedListeners(state, current, stored)) : stored;
  const unpinned = owned.filter(({ isPinned }) => !isPinned);
  const needed = new Set(isShared ? lastCertificates(current, revertEdits(current, unpinned), owned) : []);
  const isHarm = cause !== 'aborted' && cause !== 'unconfirmed';
  // A server certificate can break only handshakes, and its predecessor may be about to expire.
  const isInnocent = (edit: Edit): boolean => isHarm && cause !== 'connections' && isRenewal(current, edit);
  const isSuspect = owned.every(isInnocent) ? () => true : (edit: Edit) => !isInnocent(edit);
  const attempt = (keepsAdded: boolean) => {
    const { edits = [], kept = [] } = Object.groupBy(owned, (edit) =>
      edit.isPinned || needed.has(edit) || !isSuspect(edit) || (keepsAdded && isAddedResource(edit)) ? 'kept' : 'edits',
    );
    const reverted = revertEdits(current, edits);
    const document = withExplicitDefaults(state, isShared ? withHostsPlaced(current, reverted, edits) : reverted);
    return { edits, kept, planned: planConfigCommand(state, { v: 1, type: 'config.replace', document }) };
  };
  const complete = attempt(false);
  const { edits, kept, planned } = complete.planned.ok ? complete : attempt(true);
  const undo = { planned, kept: withPaths(row.kept, current, kept) };
  if (!planned.ok) return undo;
  const [{ revision: first } = row] = withTakenOver(state, row);
  const error = callHooks(state, 'restoreError', state, planned.plan, first).find(Boolean);
  if (error) return { ...undo, objection: error };
  const undone = documentWith(state, planned.plan);
  const access = accessEdits(edits, current, undone);
  const reopened = withPaths([], current, access);
  // Rejected clients are the purpose of a revocation, and must not be able to get it undone.
  const isRevocation =
    ['4xx', 'connections'].includes(cause) || access.length === edits.filter((e) => !e.isHint).length;
  if (isHarm && row.settings.isDefault === true && access.length > 0 && isRevocation)
    return { ...undo, objection: `the default guard does not give access back: ${reopened.join(', ')}` };
  const isPartial = isHarm && kept.some((edit) => isSuspect(edit) && !isAddedResource(edit) && !needed.has(edit));
  const removals = isShared ? removedListeners(state, current, undone) : [];
  return { ...undo, objection: whyWorse(state, current, undone, row.revision), reopened, isPartial, removals };
}

/** A document that omits a kept setting leaves it as it is, so undoing its first use must name the default. */
function withExplicitDefaults(state: ReadonlyState, document: Config): Config {
  const stored = state.settings.get('settings');
  return fillKeptSettings(document, (name) => (stored?.[name] === undefined ? undefined : settingDefault(state, name)));
}

/** Such a resource has an effect only through the values that refer to it. */
const isAddedResource = ({ path, before, revision }: Edit): boolean =>
  (isKeyItem(path) || (path.length === 2 && path[0] === 'pools')) && before === undefined && revision === undefined;

/** Whether the edit replaced a certificate that only listeners present. */
function isRenewal({ certificates, listeners, pools }: Config, { path: [list, name = ''], revision }: Edit): boolean {
  return (
    list === 'certificates' &&
    revision !== undefined &&
    certificates.some((item) => item.name === name && item.keyPem !== '') &&
    listeners.every(({ tls }) => tls?.clientCa !== name) &&
    pools.every((pool) => !certificateNames(pool).includes(name))
  );
}
