/**
 * What a node says of itself and of the members, as the API shows it. Pure: facts in, plain objects out.
 */
import type { RaftStatus } from '@flotilla/raft';
import {
  type DrainRow,
  heldAddresses,
  type MemberRow,
  type ReadonlyState,
  resolversKeepMs,
  routersKeepMs,
} from '../state-machine/index.ts';
import { finite, incarnationOf, nameOf } from '../host/cluster-host.ts';
import type { CertificateAge } from '../secrets/credential-store.ts';
import type { PeerView } from '../rpc/peers.ts';
import { nothingToServe, servicesCount, WITNESS_REASON } from './readiness.ts';

export interface ThreadView {
  readonly id: number;
  readonly activeRevision: number;
  readonly connections: number;
}

export interface StatusView {
  readonly node: {
    readonly id: string;
    readonly incarnation: string;
    readonly version: string;
    readonly startedAt: string;
  };
  readonly clusterName: string;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner';
  readonly term: number;
  readonly leader: { readonly id: string; readonly api: string } | null;
  readonly quorum: boolean;
  /** The database that keeps the log, and why it cannot be used now; null where the nodes keep it. */
  readonly store: NonNullable<RaftStatus['store']> | null;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly revision: number;
  readonly digest: string;
  readonly staleMs: number | null;
  readonly draining: boolean;
  /** As at `/ready`. */
  readonly ready: boolean;
  /** Nothing is wrong with the node, even if it has nothing to serve. */
  readonly operational: boolean;
  readonly reasons: readonly string[];
  /** The node's own, and those of the configuration that end soon. */
  readonly certificates: readonly CertificateAge[];
  /** What will need a hand before long, though all is well now. */
  readonly warnings: readonly string[];
  readonly proxyThreads: readonly ThreadView[];
  readonly eventLoopDelayMs: number;
  readonly uptimeMs: number;
}

export interface MemberView {
  readonly id: string;
  readonly incarnation: string;
  readonly raft: string;
  readonly api: string;
  readonly role: 'leader' | 'follower' | 'learner' | 'none';
  readonly voter: boolean;
  readonly alive: boolean;
  /** These two as in {@link StatusView}. */
  readonly ready: boolean;
  readonly operational: boolean;
  readonly reasons: readonly string[];
  readonly matchIndex: number | null;
  /** Age of what is known of it; null where it never answered. */
  readonly lagMs: number | null;
  readonly version: string;
  /** The cluster uses the lowest of them, once all are known. */
  readonly featureLevel: number;
  readonly drain: DrainView | null;
  /** It votes only, and is never ready. */
  readonly witness: boolean;
  /** Since when it is back after it had been fenced, and where its state had differed; null where it never had. */
  readonly healed: { readonly at: number; readonly index: number } | null;
}

export interface DrainView {
  readonly id: string;
  readonly phase: DrainRow['phase'];
  readonly since: number;
  readonly startedAt: number;
  readonly propagationMs: number;
  readonly deadlineMs: number;
  readonly reason: string;
  readonly connections: number | null;
  /** What keeps it in its phase; `balancers` are those in front, which ask `/ready`. Null: it is drained. */
  readonly waitsFor: 'addresses' | 'routers' | 'resolvers' | 'balancers' | 'connections' | null;
  /** Virtual addresses that are still to move to other nodes, which comes first. */
  readonly addresses: readonly string[];
  /** Log time until which resolvers may keep its address; null: no DNS name has addresses of nodes. */
  readonly resolversUntil: number | null;
  /** Its state differs from that of the other nodes, and in which tables, once that is known; null where it is drained by somebody. */
  readonly fence: { readonly index: number; readonly differs: string | null; readonly healing: boolean } | null;
}

export function drainView(row: DrainRow, state: ReadonlyState): DrainView {
  const { id, phase, phaseSinceMs, startedMs, propagationMs, deadlineMs, reason, connections } = row;
  const { index = 0, differs = null, successor } = row.fence ?? {};
  const fence = row.fence === undefined ? null : { index, differs, healing: successor !== undefined };
  const times = { since: phaseSinceMs, startedAt: startedMs, propagationMs, deadlineMs };
  const keptMs = resolversKeepMs(state);
  const resolversUntil = keptMs === 0 ? null : startedMs + keptMs;
  const addresses = heldAddresses(state, id);
  const waitsFor = awaited(row, state);
  return { id, phase, ...times, reason, connections, waitsFor, addresses, resolversUntil, fence };
}

function awaited({ id, phase, startedMs, propagationMs }: DrainRow, state: ReadonlyState): DrainView['waitsFor'] {
  if (phase !== 'withdrawing') return phase === 'draining' ? 'connections' : null;
  if (heldAddresses(state, id).length > 0) return 'addresses';
  // The one that takes longest lasts until the leader ends the phase.
  const isAwaited = (keptMs: number): boolean =>
    keptMs > 0 && (keptMs >= propagationMs || state.meta.logTimeMs < startedMs + keptMs);
  if (isAwaited(routersKeepMs(state))) return 'routers';
  return isAwaited(resolversKeepMs(state)) ? 'resolvers' : 'balancers';
}

export function healedView({ healed }: Pick<MemberRow, 'healed'>): MemberView['healed'] {
  return healed === undefined ? null : { at: healed.atMs, index: healed.index };
}

/** `role` of a node in its own eyes. */
export function ownRole(status: RaftStatus): StatusView['role'] {
  if (status.role === 'leader') return 'leader';
  if (status.role === 'follower') return status.conf.learners.includes(status.self) ? 'learner' : 'follower';
  return 'candidate';
}

export interface MembersFacts {
  readonly state: ReadonlyState;
  readonly status: RaftStatus;
  readonly peer: (id: string) => PeerView;
  readonly self: { readonly ready: boolean; readonly reasons: readonly string[] };
  /** By `performance.now`. */
  readonly nowMs: number;
}

export function memberViews({ state, status, peer, self, nowMs }: MembersFacts): MemberView[] {
  return state.members.sortedKeys().flatMap((id) => {
    const row = state.members.get(id);
    if (row === undefined) return [];
    const own = row.replica === status.self;
    // Without a quorum nobody decides who is alive: what this node sees for itself is all there is. With one the cluster does, also
    // of this node: one that has just come back is not counted in yet.
    const seen = status.quorum ? row : peer(id);
    const alive = 'reachable' in seen ? own || seen.reachable : seen.alive;
    const progress = status.peers.find((each) => each.id === row.replica);
    const view = peer(id);
    const voter = status.conf.voters.includes(row.replica);
    const drain = state.drains.get(id);
    const operational = own ? self.ready : alive && seen.ready;
    const reasons = own ? self.reasons : seen.reasons;
    const isIdle = operational && servicesCount(state) === 0;
    return [
      {
        id,
        incarnation: incarnationOf(row.replica),
        raft: row.raft,
        api: row.api,
        role: memberRole(row.replica, status),
        voter,
        alive,
        ready: operational && !isIdle,
        operational,
        reasons: isIdle ? [nothingToServe(state.meta.revision > 0)] : reasons,
        matchIndex: own ? status.lastIndex : (progress?.match ?? (view.reachable ? view.appliedIndex : null)),
        lagMs: own ? 0 : finite(progress?.silentMs ?? (view.reachable ? nowMs - view.atMs : undefined)),
        version: row.version,
        featureLevel: row.featureLevel,
        witness: reasons.includes(WITNESS_REASON),
        drain: drain === undefined ? null : drainView(drain, state),
        healed: healedView(row),
      },
    ];
  });
}

function memberRole(replica: string, status: RaftStatus): MemberView['role'] {
  if (replica === status.leader) return 'leader';
  const { voters, votersOutgoing, learners } = status.conf;
  if (voters.includes(replica) || votersOutgoing.includes(replica)) return 'follower';
  return learners.includes(replica) ? 'learner' : 'none';
}

export function leaderView(leader: string | null, api: string): StatusView['leader'] {
  return leader === null ? null : { id: nameOf(leader), api };
}
