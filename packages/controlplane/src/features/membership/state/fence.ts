/**
 * Fences a replica whose state differs from the majority's at the same index. A fence is a drain that cannot be
 * canceled, because the replica's routing and responses cannot be trusted. Its Raft log is still correct, so it keeps
 * voting until it is replaced: automatically (healing.ts), or by an operator if its disk may be faulty.
 */
import { LEVEL_OF } from '@flotilla/shared';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { recordAudit } from '../../../state/journal.ts';
import { DRAIN_DEADLINE_DEFAULT_MS } from '../../../state/limits.ts';
import type { DrainRow, FenceRow } from '../../../state/members.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { propagationMs } from '../../configuration/state/index.ts';
import { reviewVoters } from '../../health/state/index.ts';
import type { MemberFence } from './commands.ts';

export function applyFence(context: Context, command: MemberFence): CommandResult {
  const { state, timeMs, changes, author } = context;
  const { id, replica, index, digest, itsDigest } = command;
  if (state.members.get(id)?.replica !== replica) return refuse(context, 'CONFLICT', `${id} is not ${replica}`);
  const before = state.drains.get(id);
  if (before?.fence !== undefined) return ok(context, false);
  const others = [...state.members.entries()].map(([, row]) => row).filter((row) => row.id !== id);
  if (!others.some((row) => row.ready && row.alive && !state.drains.has(row.id)))
    return refuse(context, 'CONFLICT', `${id} is not fenced: no other node is ready, nobody would take its traffic`);
  const row: DrainRow = {
    phase: 'withdrawing',
    phaseSinceMs: timeMs,
    startedMs: timeMs,
    propagationMs: propagationMs(state),
    deadlineMs: DRAIN_DEADLINE_DEFAULT_MS,
    author,
    connections: null,
    ...before,
    id,
    reason: 'fenced: its state differs from that of the other nodes',
    forced: true,
    fence: withOperatorDrain(state, { replica, index, digest, itsDigest }, before?.reason),
  };
  state.drains.set(id, row);
  changes.drains.add(id);
  changes.members.add(id);
  changes.fenced.push(id);
  reviewVoters(context);
  recordAudit(context, id, `fenced: its digest at index ${index} is ${itsDigest}, not ${digest}`);
  return ok(context, true);
}

/** Records in the fence that an operator has also drained the node. `reason` is undefined if there is no such drain. */
export function withOperatorDrain(state: ReadonlyState, fence: FenceRow, reason: string | undefined): FenceRow {
  const isKept = reason !== undefined && clusterLevel(state) >= LEVEL_OF.healing;
  return isKept ? { ...fence, drainedFor: reason } : fence;
}

/** Lifts the fence of a node that announced a new replica. Returns true if the node was fenced. */
export function liftFence({ state }: Context, id: string, replica: string): boolean {
  const drain = state.drains.get(id);
  if (drain?.fence === undefined) return false;
  const { fence, ...row } = drain;
  if (fence.successor !== replica || fence.drainedFor === undefined) return state.drains.delete(id);
  state.drains.set(id, { ...row, reason: fence.drainedFor });
  return true;
}

/** The fence of a node, or null. */
export function readFence(state: Pick<ReadonlyState, 'drains'>, id: string): FenceRow | null {
  return state.drains.get(id)?.fence ?? null;
}

/** Describes a fence and what happens next: either the current healing step, or how to replace the node manually. */
export function fenceText(
  { replica, index, successor }: FenceRow,
  { step, obstacle } = { step: successor === undefined ? '' : 'it takes over their state', obstacle: '' },
): string {
  const id = replica.slice(0, replica.indexOf('#'));
  const what = `quarantined: the state of ${id} differs from that of the other nodes since index ${index} at the latest. `;
  if (step !== '') return `${what}It heals itself: ${step}`;
  return (
    what +
    (obstacle === '' ? '' : `It does not heal itself: ${obstacle}. `) +
    `Stop it, move its data directory away, remove it (flotilla members remove ${id}) and let it join again (FLOTILLA_JOIN)`
  );
}
