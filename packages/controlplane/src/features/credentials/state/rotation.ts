/** Records the phase of a rotation, so that any node can continue it and no node acts on an outdated request. */
import { CREDENTIAL_NAMES, ROTATION_PHASES } from '@flotilla/shared';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { callHooks } from '../../../state/feature.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import type { RotationAdvance, RotationStart } from './commands.ts';
import { LATEST, type RotationRow } from './tables.ts';

declare module '../../../state/feature.ts' {
  interface StateHooks {
    /** Called when a rotation enters another phase. */
    readonly onRotationAdvanced?: (context: Context) => void;
    /** The expired nodes that could not return after a rotation. */
    readonly lockedOutByRotation?: (state: ReadonlyState) => string[];
  }
}

export const hasEnded = ({ phase }: RotationRow): boolean => phase === 'done' || phase === 'aborted';
export const isExternal = ({ items }: RotationRow): boolean => items.some(({ next }) => next === null);

/** Ignores a rotation from a restored backup, none of whose replicas exist. */
export function latestRotation({ rotations, members }: ReadonlyState): RotationRow | undefined {
  const row = rotations.get(LATEST);
  if (row === undefined) return undefined;
  return [...members.entries()].some(([, { replica }]) => row.replicas.includes(replica)) ? row : undefined;
}

export function unfinishedRotation(state: ReadonlyState): RotationRow | undefined {
  const row = latestRotation(state);
  return row === undefined || hasEnded(row) ? undefined : row;
}

export const rotateCommand = ({ items }: RotationRow): string =>
  `flotilla rotate ${items.length > 1 ? 'all' : items[0]?.kind}`;

export function unfinishedText(rotation: RotationRow): string {
  const names = rotation.items.map(({ kind }) => CREDENTIAL_NAMES[kind]).join(', ');
  return `the rotation of the ${names} is not finished; to continue it, run: ${rotateCommand(rotation)}`;
}

const kindsOf = ({ items }: Pick<RotationRow, 'items'>): string => items.map(({ kind }) => kind).join(', ');

export function applyStart(context: Context, { id, replaces, items, replicas }: RotationStart): CommandResult {
  const { rotations } = context.state;
  if ((rotations.get(LATEST)?.id ?? '') !== replaces)
    return refuse(context, 'CONFLICT', 'another rotation has started');
  rotations.set(LATEST, { id, phase: 'distribute', items, replicas });
  recordAudit(context, 'cluster', `rotation of ${kindsOf({ items })}: started`);
  return ok(context, true);
}

export function applyAdvance(context: Context, { id, phase }: RotationAdvance): CommandResult {
  const { rotations } = context.state;
  const row = rotations.get(LATEST);
  if (row?.id !== id) return refuse(context, 'CONFLICT', 'another rotation has started');
  if (hasEnded(row) || ROTATION_PHASES.indexOf(phase) <= ROTATION_PHASES.indexOf(row.phase)) return ok(context, false);
  rotations.set(LATEST, { ...row, phase });
  callHooks(context.state, 'onRotationAdvanced', context);
  recordAudit(context, 'cluster', `rotation of ${kindsOf(row)}: ${phase}`);
  return ok(context, true);
}
