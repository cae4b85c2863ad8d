/**
 * Remembers the replicas that expired or left, which may return with their data. The table lists who may return rather
 * than who may not, so a replica whose row was dropped stays out.
 */
import { isDeparture } from '@flotilla/shared';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { AbsentRow } from '../../../state/members.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import { latestRotation } from '../../credentials/state/index.ts';
import type { MemberReturn } from './commands.ts';

/** The limit applies to each cause, so that routine scaling cannot displace nodes that are behind a partition. */
export const ABSENT_MAX_COUNT = 500;

/** Returns undefined for a member, and for another replica of an absent node. */
export function absenceOf(state: ReadonlyState, replica: string): AbsentRow['status'] | undefined {
  const row = state.absentMembers.get(replica.slice(0, replica.indexOf('#')));
  return row?.replica === replica ? row.status : undefined;
}

export function mayReturn(state: ReadonlyState, replica: string): boolean {
  return (absenceOf(state, replica) ?? 'banned') !== 'banned';
}

/** Whether the node has drained itself in order to leave. */
export function isLeaving(state: ReadonlyState, id: string): boolean {
  return isDeparture(state.drains.get(id));
}

/** A fenced member is being replaced. With an external log, expiry is on by default, and a drain suspends it. */
export function mayExpire(state: ReadonlyState, id: string, externalLog: boolean): boolean {
  const drain = state.drains.get(id);
  return state.members.get(id)?.alive === false && (externalLog ? drain : drain?.fence) === undefined;
}

export function recordAbsence({ absentMembers }: State, id: string, row: AbsentRow): void {
  const similar = [...absentMembers.entries()].filter(([, { cause }]) => cause === row.cause);
  const [oldest] = similar.sort(([, a], [, b]) => a.index - b.index);
  if (oldest !== undefined && similar.length >= ABSENT_MAX_COUNT) absentMembers.delete(oldest[0]);
  absentMembers.set(id, row);
}

export function applyReturn(context: Context, { id, replica, raft }: MemberReturn): CommandResult {
  const row = context.state.absentMembers.get(id);
  if (row?.replica !== replica || row.status === 'banned')
    return refuse(context, 'CONFLICT', `${replica} has no membership to resume`);
  context.state.absentMembers.set(id, { ...row, raft: raft ?? row.raft, status: 'returning' });
  context.changes.members.add(id);
  return ok(context, true);
}

/** Returns false if the node is not absent, or is already banned. */
export function ban(context: Context, id: string): boolean {
  const row = context.state.absentMembers.get(id);
  if (row === undefined || row.status === 'banned') return false;
  context.state.absentMembers.set(id, { ...row, status: 'banned' });
  recordAudit(context, id, 'removed');
  return true;
}

export function lockedOutByRotation({ absentMembers }: ReadonlyState): string[] {
  return [...absentMembers.entries()]
    .filter(([, { cause, status, externalLog }]) => cause === 'expired' && status !== 'banned' && externalLog !== true)
    .map(([id]) => id);
}

/** An absent node does not receive the new credentials, and its old ones must not lead to them. */
export function banAfterRotation({ state }: Context): void {
  if (latestRotation(state)?.phase === 'aborted') return;
  const { absentMembers } = state;
  const rows = [...absentMembers.entries()].filter(([, { externalLog }]) => externalLog !== true);
  for (const [id, row] of rows) absentMembers.set(id, { ...row, status: 'banned' });
}
