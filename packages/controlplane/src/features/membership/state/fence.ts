/**
 * A replica whose state differs from that of the majority at the same index is fenced: a drain that nobody can undo, because
 * what it would serve and answer cannot be believed. Its log is right (Raft sees to that), so it goes on voting until
 * another one takes its place: by itself (healing.ts), or by a hand where its disk may be at fault.
 */
import { type Context, ok, refuse } from '../../../state/context.ts';
import { clusterLevel, HEALING_LEVEL } from '../../../state/feature-level.ts';
import { recordAudit } from '../../../state/journal.ts';
import { DRAIN_DEADLINE_DEFAULT_MS } from '../../../state/limits.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { reviewVoters } from '../../health/state/voting.ts';
import { propagationMs } from '../../steering/state/dns.ts';
import type { MemberFence } from './commands.ts';
import type { DrainRow, FenceRow } from './tables.ts';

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
    fence: alsoDrained(state, { replica, index, digest, itsDigest }, before?.reason),
  };
  state.drains.set(id, row);
  changes.drains.add(id);
  changes.members.add(id);
  changes.fenced.push(id);
  reviewVoters(context);
  recordAudit(context, id, `fenced: its digest at index ${index} is ${itsDigest}, not ${digest}`);
  return ok(context, true);
}

/** Remembers that somebody has the node drained, for this reason; undefined where nobody has. */
export function alsoDrained(state: ReadonlyState, fence: FenceRow, reason: string | undefined): FenceRow {
  const isKept = reason !== undefined && clusterLevel(state) >= HEALING_LEVEL;
  return isKept ? { ...fence, drainedFor: reason } : fence;
}

/** The node has another store now. True where it had been fenced. */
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

/** What happened, and what to do about it: nothing where the node heals itself, else why not, and how it is replaced. */
export function fenceText(
  { replica, index, successor }: FenceRow,
  { step, fault } = { step: successor === undefined ? '' : 'it takes over their state', fault: '' },
): string {
  const id = replica.slice(0, replica.indexOf('#'));
  const what = `quarantined: the state of ${id} differs from that of the other nodes since index ${index} at the latest. `;
  if (step !== '') return `${what}It heals itself: ${step}`;
  return (
    what +
    (fault === '' ? '' : `It does not heal itself: ${fault}. `) +
    `Stop it, move its data directory away, remove it (flotilla members remove ${id}) and let it join again (FLOTILLA_JOIN)`
  );
}
