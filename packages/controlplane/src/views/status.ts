/** Pure functions that build the API's status views of this node, the members and their drains. */
import type { RaftStatus } from '@flotilla/raft';
import { type DrainStatus, isWitness, lastingReasons, type MemberStatus, type NodeStatus } from '@flotilla/shared';
import { bgpPropagationMs, dnsPropagationMs } from '../features/configuration/state/index.ts';
import { finite, nameOf } from '../host/cluster-host.ts';
import type { PeerView } from '../rpc/peers.ts';
import { callHooks, type DrainRow, type MemberRow, type ReadonlyState } from '../state-machine/index.ts';
import { incarnationOf } from '../state/members.ts';
import { nothingToServe, servicesCount } from './readiness.ts';

export function drainView(row: DrainRow, state: ReadonlyState): DrainStatus {
  const { id, phase, phaseSinceMs, startedMs, propagationMs, deadlineMs, reason, connections } = row;
  const { index = 0, differs = null, successor } = row.fence ?? {};
  const fence = row.fence === undefined ? null : { index, differs, healing: successor !== undefined };
  const times = { since: phaseSinceMs, startedAt: startedMs, propagationMs, deadlineMs };
  const keptMs = dnsPropagationMs(state);
  const resolversUntil = keptMs === 0 ? null : startedMs + keptMs;
  const addresses = callHooks(state, 'heldAddresses', state, id).flat();
  const waitsFor = phase === 'withdrawing' && addresses.length > 0 ? 'addresses' : awaited(row, state);
  return { id, phase, ...times, reason, connections, waitsFor, addresses, resolversUntil, fence };
}

function awaited({ phase, startedMs, propagationMs }: DrainRow, state: ReadonlyState): DrainStatus['waitsFor'] {
  if (phase !== 'withdrawing') return phase === 'draining' ? 'connections' : null;
  // The longest delay is reported until the leader ends the phase.
  const isAwaited = (keptMs: number): boolean =>
    keptMs > 0 && (keptMs >= propagationMs || state.meta.logTimeMs < startedMs + keptMs);
  if (isAwaited(bgpPropagationMs(state))) return 'routers';
  return isAwaited(dnsPropagationMs(state)) ? 'resolvers' : 'balancers';
}

export function healedView({ healed }: Pick<MemberRow, 'healed'>): MemberStatus['healed'] {
  return healed === undefined ? null : { at: healed.atMs, index: healed.index };
}

/** Returns the role of this node according to its own Raft status. */
export function ownRole(status: RaftStatus): NodeStatus['role'] {
  if (status.role === 'leader') return 'leader';
  if (status.role === 'follower') return status.conf.learners.includes(status.self) ? 'learner' : 'follower';
  return 'candidate';
}

export interface MembersFacts {
  readonly state: ReadonlyState;
  readonly status: RaftStatus;
  readonly peer: (id: string) => PeerView | null;
  readonly self: { readonly ready: boolean; readonly reasons: readonly string[]; readonly stalled?: boolean };
  /** A value of `performance.now()`. */
  readonly nowMs: number;
}

export function memberViews({ state, status, peer, self, nowMs }: MembersFacts): MemberStatus[] {
  return state.members.sortedKeys().flatMap((id) => {
    const row = state.members.get(id);
    if (row === undefined) return [];
    const own = row.replica === status.self;
    // With a quorum, the replicated state decides which members are alive, including this node, which may not count yet
    // just after a restart. Without a quorum, only this node's own polls are available.
    const view = peer(id);
    const seen = status.quorum ? row : (view ?? { ...row, alive: own || row.alive });
    const responds = 'reachable' in seen ? own || seen.reachable : seen.alive;
    const stalled = own ? self.stalled === true : 'stalled' in seen && seen.stalled;
    const alive = responds && !stalled;
    const progress = status.peers.find((each) => each.id === row.replica);
    const voter = status.conf.voters.includes(row.replica);
    const drain = state.drains.get(id);
    const operational = own ? self.ready : responds && seen.ready;
    const isStale = status.quorum && !alive;
    const reasons = own ? self.reasons : isStale ? lastingReasons(seen) : seen.reasons;
    const isIdle = operational && servicesCount(state) === 0;
    return [
      {
        id,
        incarnation: incarnationOf(row.replica),
        raft: row.raft,
        api: row.api,
        role: memberRole(row.replica, status),
        voter,
        ...(row.zone === undefined ? {} : { zone: row.zone }),
        alive,
        ready: operational && !isIdle,
        operational,
        reasons: isIdle ? [nothingToServe(state.meta.revision > 0)] : reasons,
        matchIndex: own ? status.lastIndex : (progress?.match ?? (view?.reachable ? view.appliedIndex : null)),
        lagMs: own ? 0 : finite(progress?.silentMs ?? (view?.reachable ? nowMs - view.atMs : undefined)),
        version: row.version,
        featureLevel: row.featureLevel,
        witness: isWitness({ reasons }),
        drain: drain === undefined ? null : drainView(drain, state),
        healed: healedView(row),
      },
    ];
  });
}

function memberRole(replica: string, status: RaftStatus): MemberStatus['role'] {
  if (replica === status.leader) return 'leader';
  const { voters, votersOutgoing, learners } = status.conf;
  if (voters.includes(replica) || votersOutgoing.includes(replica)) return 'follower';
  return learners.includes(replica) ? 'learner' : 'none';
}

export function leaderView(leader: string | null, api: string): NodeStatus['leader'] {
  return leader === null ? null : { id: nameOf(leader), api };
}
