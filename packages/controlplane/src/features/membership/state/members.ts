/** Applies the member commands: announcements, readiness, liveness, removal and drains. */
import { conditionOf, LEVEL_OF } from '@flotilla/shared';
import { drainFacts, type MemberFacts, spareObstacle } from '@flotilla/shared/spare';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { callHooks } from '../../../state/feature.ts';
import { recordAudit } from '../../../state/journal.ts';
import { DRAIN_DEADLINE_DEFAULT_MS, MEMBERS_MAX_COUNT, RELEASED_MEMBERS_MAX_COUNT } from '../../../state/limits.ts';
import { type DrainPhase, type DrainRow, incarnationOf, type MemberRow } from '../../../state/members.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { dnsPropagationMs, propagationMs } from '../../configuration/state/index.ts';
import {
  dropObservations,
  forgetObserver,
  recordHeartbeat,
  reviewAll,
  reviewVoters,
} from '../../health/state/index.ts';
import { absenceOf, ban, isLeaving, mayExpire, recordAbsence } from './absence.ts';
import type {
  DrainCancel,
  DrainProgress,
  DrainSet,
  MemberAnnounce,
  MemberExpire,
  MemberLiveness,
  MemberRemove,
  MemberStatus,
} from './commands.ts';
import { withOperatorDrain, fenceText, liftFence } from './fence.ts';
import { healingRecord, healingObstacle } from './healing.ts';

export function applyAnnounce(context: Context, command: MemberAnnounce): CommandResult {
  const { state, timeMs } = context;
  const { id, replica, raft, api, version, featureLevel, callKey, publicAddresses, zone, memoryBytes } = command;
  if (!replica.startsWith(`${id}#`) || replica.length === id.length + 1) {
    return refuse(context, 'BAD_REQUEST', `replica must be "${id}#" and an incarnation, is "${replica}"`);
  }
  const rejection = announceRejection(state, command);
  if (rejection !== null) return refuse(context, 'CONFLICT', rejection);
  if ((absenceOf(state, replica) ?? 'returning') !== 'returning')
    return refuse(context, 'CONFLICT', `${replica} is no longer a member`);
  const absent = state.absentMembers.get(id);
  state.absentMembers.delete(id);
  if (absent?.drain !== undefined) {
    if (absent.replica === replica) state.drains.set(id, absent.drain);
    context.changes.drains.add(id);
  }
  const before = state.members.get(id);
  const isNewReplica = before !== undefined && before.replica !== replica;
  const healed = healingRecord(context, before, replica);
  const row: MemberRow = {
    id,
    replica,
    raft,
    api,
    version,
    featureLevel,
    ...(callKey === undefined ? {} : { callKey }),
    ...(publicAddresses === undefined ? {} : { publicAddresses }),
    ...(zone === undefined ? {} : { zone }),
    ...(memoryBytes === undefined ? {} : { memoryBytes }),
    announcedMs: timeMs,
    ready: before !== undefined && !isNewReplica && before.ready,
    reasons: before === undefined || isNewReplica ? ['starting'] : before.reasons,
    alive: true,
    aliveSinceMs: before?.alive === true && !isNewReplica ? before.aliveSinceMs : timeMs,
    ...(healed === undefined ? {} : { healed }),
  };
  state.members.set(id, row);
  context.changes.members.add(id);
  if (isNewReplica) forgetObserver(context, id);
  if (isNewReplica && liftFence(context, id, replica)) context.changes.drains.add(id);
  recordHeartbeat(context, id, incarnationOf(replica));
  reviewVoters(context);
  // As on removal, a verdict may have depended on the dropped observations of the previous replica.
  if (isNewReplica) reviewAll(context);
  if (before === undefined || isNewReplica) recordAudit(context, id, `${replica} is there: raft ${raft}, api ${api}`);
  return ok(context, true, before === undefined);
}

/** Returns the reason why the node cannot be a member, or null if it can. */
export function announceRejection(
  state: ReadonlyState,
  { id, featureLevel }: Pick<MemberAnnounce, 'id' | 'featureLevel'>,
): string | null {
  const level = clusterLevel(state);
  if (featureLevel < level) {
    return `${id} speaks feature level ${featureLevel}, the cluster ${level}: install the version that its other members run`;
  }
  const maxCount = level >= LEVEL_OF.moreMembers ? MEMBERS_MAX_COUNT : RELEASED_MEMBERS_MAX_COUNT;
  if (!state.members.has(id) && state.members.size >= maxCount)
    return `there are ${maxCount} members, which is the most`;
  return null;
}

export function applyStatus(context: Context, command: MemberStatus): CommandResult {
  const { state } = context;
  const row = state.members.get(command.id);
  if (row === undefined) return refuse(context, 'NOT_FOUND', `there is no member ${command.id}`);
  const { ready, reasons } = command;
  const same = row.ready === ready && JSON.stringify(row.reasons) === JSON.stringify(reasons);
  if (same) return ok(context, false);
  state.members.set(command.id, { ...row, ready, reasons });
  context.changes.members.add(command.id);
  return ok(context, true);
}

export function applyLiveness(context: Context, command: MemberLiveness): CommandResult {
  const { state, index, timeMs } = context;
  let changed = false;
  for (const { id, alive } of command.items) {
    const row = state.members.get(id);
    if (row === undefined || row.alive === alive) continue;
    state.members.set(id, { ...row, alive, aliveSinceMs: timeMs });
    if (!alive) dropObservations(context, id);
    context.changes.members.add(id);
    const summary = alive ? 'responds again' : 'does not respond';
    context.changes.events.push({ index, timeMs, kind: 'node', target: id, summary });
    changed = true;
  }
  if (changed) reviewVoters(context);
  return ok(context, changed);
}

export function applyRemove(context: Context, command: MemberRemove): CommandResult {
  return ban(context, command.id) ? ok(context, true) : deleteMember(context, command, 'removed');
}

export function applyExpire(context: Context, command: MemberExpire): CommandResult {
  const { state, index } = context;
  const { id, replica, externalLog = false } = command;
  const absent = state.absentMembers.get(id);
  if (absent?.replica === replica && absent.status === 'returning') {
    state.absentMembers.set(id, { ...absent, status: 'away' });
    return ok(context, true);
  }
  const row = state.members.get(id);
  if (row?.replica !== replica) return refuse(context, 'NOT_FOUND', `${replica} is not a member`);
  const hasLeft = isLeaving(state, id);
  if (!hasLeft && !mayExpire(state, id, externalLog)) return refuse(context, 'CONFLICT', `${id} is alive or drained`);
  const cause = hasLeft ? 'left' : 'expired';
  const drain = hasLeft ? undefined : state.drains.get(id);
  recordAbsence(state, id, {
    replica,
    raft: row.raft,
    cause,
    status: 'away',
    index,
    externalLog,
    ...(drain && { drain }),
  });
  return deleteMember(context, command, cause);
}

function deleteMember(context: Context, command: MemberRemove | MemberExpire, summary: string): CommandResult {
  const { state, changes } = context;
  if (!state.members.delete(command.id)) return refuse(context, 'NOT_FOUND', `there is no member ${command.id}`);
  changes.members.add(command.id);
  if (state.drains.delete(command.id)) changes.drains.add(command.id);
  callHooks(state, 'onMemberRemoved', context, command.id);
  forgetObserver(context, command.id);
  reviewVoters(context);
  // A verdict may have depended on the removed node's observations, so re-evaluate even if the voters are unchanged.
  reviewAll(context);
  recordAudit(context, command.id, summary);
  return ok(context, true);
}

export function applyDrainSet(context: Context, command: DrainSet): CommandResult {
  const { state, timeMs, changes, author } = context;
  const { id } = command;
  if (!state.members.has(id)) return refuse(context, 'NOT_FOUND', `there is no member ${id}`);
  // The node stops in any case. With another reason or a longer drain, it would take its vote with it.
  if (isLeaving(state, id)) return ok(context, false);
  const before = state.drains.get(id);
  const forced = command.force === true;
  if (before === undefined && !forced) {
    const why = unsafeDrainReason(state, id, command);
    if (why !== null)
      return refuse(context, 'CONFLICT', `${id} is not drained: ${why}; force=true does it nevertheless`);
  }
  const row: DrainRow = {
    id,
    phase: before?.phase ?? 'withdrawing',
    phaseSinceMs: before?.phaseSinceMs ?? timeMs,
    startedMs: before?.startedMs ?? timeMs,
    propagationMs: withdrawalMs(state, command, before),
    deadlineMs: command.deadlineMs ?? before?.deadlineMs ?? DRAIN_DEADLINE_DEFAULT_MS,
    reason: command.reason ?? before?.reason ?? '',
    author: before?.author ?? author,
    forced: forced || before?.forced === true,
    connections: before?.connections ?? null,
    ...(before?.fence === undefined ? {} : { fence: withOperatorDrain(state, before.fence, command.reason ?? '') }),
  };
  state.drains.set(id, row);
  changes.drains.add(id);
  changes.members.add(id);
  reviewVoters(context);
  recordAudit(context, id, `drain within ${row.deadlineMs} ms${row.reason === '' ? '' : `: ${row.reason}`}`);
  return ok(context, true, before === undefined);
}

/**
 * The length of the withdrawing phase. Unless forced, it lasts at least as long as resolvers cache the node's
 * addresses.
 */
function withdrawalMs(state: ReadonlyState, command: DrainSet, before: DrainRow | undefined): number {
  const requested = command.propagationMs;
  if (requested === undefined) return before?.propagationMs ?? propagationMs(state);
  return command.force === true ? requested : Math.max(requested, dnsPropagationMs(state));
}

/** Returns the reason why draining the node would be unsafe, or null if it is safe. */
export function unsafeDrainReason(
  state: Pick<ReadonlyState, 'drains'> & { readonly members: Pick<ReadonlyState['members'], 'entries'> },
  id: string,
  { externalLog, voters }: Pick<DrainSet, 'externalLog' | 'voters'>,
): string | null {
  // Released versions read only the flags here. The API also considers stopping and stalled nodes before it proposes.
  const members = Array.from(
    state.members.entries(),
    ([, row]): MemberFacts => ({
      id: row.id,
      voter: voters?.includes(row.id) ?? true,
      condition: conditionOf({ alive: row.alive, ready: row.ready, reasons: [] }),
      drain: drainFacts(state.drains.get(row.id)),
    }),
  );
  const unlistedVotersCount = voters === undefined ? 0 : voters.length - members.filter(({ voter }) => voter).length;
  const obstacle = spareObstacle('drain', id, { members, hasExternalLog: externalLog === true, unlistedVotersCount });
  if (obstacle === null) return null;
  if (obstacle.kind === 'none-ready') return 'no other node is ready, nobody would take its traffic';
  if (obstacle.kind === 'other-drain') return `${obstacle.id} is being drained, and it is one at a time`;
  const noun = voters === undefined ? 'members' : 'voters';
  return `${obstacle.leftCount} of ${obstacle.totalCount} ${noun} would be left, which is no quorum once ${id} stops`;
}

const PHASES: readonly DrainPhase[] = ['withdrawing', 'draining', 'drained'];

export function applyDrainPhase(context: Context, command: DrainProgress): CommandResult {
  const { state, index, timeMs, changes } = context;
  const row = state.drains.get(command.id);
  if (row === undefined) return refuse(context, 'CONFLICT', `${command.id} is not being drained`);
  if (PHASES.indexOf(command.phase) < PHASES.indexOf(row.phase)) {
    return refuse(context, 'CONFLICT', `${command.id} is ${row.phase} already; phases only go forward`);
  }
  const phaseSinceMs = command.phase === row.phase ? row.phaseSinceMs : timeMs;
  const connections = command.connections ?? row.connections;
  if (command.phase === row.phase && connections === row.connections) return ok(context, false);
  state.drains.set(command.id, { ...row, phase: command.phase, phaseSinceMs, connections });
  changes.drains.add(command.id);
  if (command.phase === 'drained' && row.phase !== 'drained')
    changes.events.push({ index, timeMs, kind: 'drain', target: command.id, summary: 'drained' });
  return ok(context, true);
}

export function applyDrainCancel(context: Context, command: DrainCancel): CommandResult {
  const { state, changes } = context;
  const row = state.drains.get(command.id);
  if (row === undefined) return refuse(context, 'NOT_FOUND', `${command.id} is not being drained`);
  if (row.fence !== undefined) {
    const heals = clusterLevel(state) >= LEVEL_OF.healing && healingObstacle(state, command.id) === null;
    const progress = heals ? { step: 'it is drained until then', obstacle: '' } : undefined;
    return refuse(context, 'CONFLICT', fenceText(row.fence, progress));
  }
  state.drains.delete(command.id);
  changes.drains.add(command.id);
  changes.members.add(command.id);
  reviewVoters(context);
  recordAudit(context, command.id, 'drain undone');
  return ok(context, true);
}
