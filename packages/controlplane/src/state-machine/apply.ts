/**
 * Applies one log entry to the state: total and deterministic. Whatever the bytes, it answers a result, and a refused command
 * changes nothing but the index and the time that every entry brings.
 */
import type { Entry } from '@flotilla/raft';
import type { ChangeSet } from '../state/change-set.ts';
import { decodeCommand } from './codec.ts';
import type { ClusterInit, Command } from '../state/commands.ts';
import { applyConfigCommand } from '../features/configuration/state/config-commands.ts';
import { type Context, ok, refuse } from '../state/context.ts';
import {
  applyAnnounce,
  applyDrainCancel,
  applyDrainPhase,
  applyDrainSet,
  applyLiveness,
  applyRemove,
  applyStatus,
} from '../features/membership/state/members.ts';
import { applyDiscovery } from '../features/discovery/state/discovery.ts';
import { followSerial } from '../features/steering/state/dns.ts';
import { applyFence } from '../features/membership/state/fence.ts';
import { applyExplain, applyHeal, applyInspect } from '../features/membership/state/healing.ts';
import {
  applyLeaseRelease,
  applyLeaseRenew,
  applyLeaseTake,
  applyLeaseTerms,
  applyLeaseVote,
  applySteererLeave,
  applySteererReport,
  holdLeases,
} from '../features/locks/state/leases.ts';
import { applyObserve, applyOutlier } from '../features/health/state/observations.ts';
import { applyPinsClear, applyPinsDelete, applyPinsPut } from '../features/sessions/state/pinning.ts';
import { applyRaise, clusterLevel, heldBack } from '../state/feature-level.ts';
import { findOutcome, keepOutcome } from './outcomes.ts';
import type { CommandResult } from '../state/result.ts';
import type { State } from '../state/state.ts';
import { applyTick } from './tick.ts';

/** Every entry moves the index and the time, also those that carry no command. */
export function advance(state: State, entry: Pick<Entry, 'index' | 'stampMs'>): void {
  state.meta.index = entry.index;
  holdLeases(state, entry.stampMs);
  if (entry.stampMs > state.meta.logTimeMs) state.meta.logTimeMs = entry.stampMs;
}

/** The command in an entry of kind `normal`, after `advance`. */
export function applyCommandBytes(state: State, data: Uint8Array, changes: ChangeSet): CommandResult {
  const decoded = decodeCommand(data, clusterLevel(state));
  const { index } = state.meta;
  if (!decoded.ok) return refuse({ state, index }, 'BAD_REQUEST', decoded.message, decoded.details);
  const result = heldBack({ state, index }, decoded.command.type) ?? applyCommand(state, decoded.command, changes);
  followSerial(state, changes);
  return result;
}

function applyCommand(state: State, command: Command, changes: ChangeSet): CommandResult {
  const { index, logTimeMs: timeMs } = state.meta;
  const { author = '', source = '', type: action } = command;
  const context: Context = { state, index, timeMs, changes, author, source, action };
  if (command.key === undefined) return dispatch(context, command);
  const earlier = findOutcome(context, command.key, command);
  if (earlier !== null) return earlier;
  const result = dispatch(context, command);
  keepOutcome(context, command.key, command, result);
  return result;
}

function dispatch(context: Context, command: Command): CommandResult {
  switch (command.type) {
    case 'config.replace':
    case 'config.rollback':
    case 'resource.put':
    case 'resource.patch':
    case 'resource.delete':
    case 'backend.set':
      return applyConfigCommand(context, command);
    case 'observe':
      return applyObserve(context, command);
    case 'outlier.propose':
      return applyOutlier(context, command);
    case 'member.announce':
      return applyAnnounce(context, command);
    case 'member.status':
      return applyStatus(context, command);
    case 'member.liveness':
      return applyLiveness(context, command);
    case 'member.remove':
      return applyRemove(context, command);
    case 'member.fence':
      return applyFence(context, command);
    case 'fence.inspect':
      return applyInspect(context, command);
    case 'fence.explain':
      return applyExplain(context, command);
    case 'fence.heal':
      return applyHeal(context, command);
    case 'drain.set':
      return applyDrainSet(context, command);
    case 'drain.phase':
      return applyDrainPhase(context, command);
    case 'drain.cancel':
      return applyDrainCancel(context, command);
    case 'cluster.init':
      return applyClusterInit(context, command);
    case 'pins.put':
      return applyPinsPut(context, command);
    case 'pins.delete':
      return applyPinsDelete(context, command);
    case 'pins.clear':
      return applyPinsClear(context, command);
    case 'discovery.put':
      return applyDiscovery(context, command);
    case 'tick':
      return applyTick(context);
    case 'lease.take':
      return applyLeaseTake(context, command);
    case 'lease.renew':
      return applyLeaseRenew(context, command);
    case 'lease.terms':
      return applyLeaseTerms(context, command);
    case 'lease.vote':
      return applyLeaseVote(context, command);
    case 'lease.release':
      return applyLeaseRelease(context, command);
    case 'steerer.report':
      return applySteererReport(context, command);
    case 'steerer.leave':
      return applySteererLeave(context, command);
    case 'features.raise':
      return applyRaise(context, command);
  }
}

function applyClusterInit(context: Context, command: ClusterInit): CommandResult {
  const { meta } = context.state;
  if (meta.affinityKey !== '') return ok(context, false);
  meta.affinityKey = command.affinityKey;
  context.changes.config = true;
  return ok(context, true);
}
