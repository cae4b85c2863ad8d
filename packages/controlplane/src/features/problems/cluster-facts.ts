/** Reads what the rules need to know about the members, the quorum and the clocks. */
import { nameOf } from '../../host/cluster-host.ts';
import type { Member } from '../../node/member.ts';
import { servicesCount } from '../../views/readiness.ts';
import { activeSteering } from '../configuration/state/index.ts';
import type { Times } from './assemble.ts';
import type { ClusterFacts, QuorumLoss } from './node-rules.ts';

/** Longer than an election, which is part of every rolling restart. */
const QUORUM_GRACE_MS = 4_000;
/** A node that starts must first find its peers. */
const FIRST_QUORUM_GRACE_MS = 10_000;
/** Smaller differences between log time and this node's clock are ignored, so that all nodes report the same times. */
const OFFSET_MIN_MS = 30_000;

export class FactReader {
  readonly #member: Member;
  #lostMs: number | null = null;
  #logOffsetMs = 0;

  constructor(member: Member) {
    this.#member = member;
  }

  /** Whether the state of this node is up to date. */
  get isWorking(): boolean {
    return this.#member.work.condition === 'working';
  }

  /** Log time stands still while the cluster is stopped, so it can be far behind. */
  times(): Times {
    const nowMs = Date.now();
    const offsetMs = nowMs - this.#member.host.state.meta.logTimeMs;
    const hasMoved = Math.abs(offsetMs - this.#logOffsetMs) > OFFSET_MIN_MS;
    if (hasMoved && this.#member.tasks.caughtUp && this.isWorking) this.#logOffsetMs = offsetMs;
    return { nowMs, logOffsetMs: this.#logOffsetMs };
  }

  /** Must be called at least once a second while the node does not work, and once more afterwards. */
  read(): ClusterFacts {
    const { host, peers } = this.#member;
    const { state, nodeId } = host;
    const quorumLoss = this.#quorumLoss();
    const voters = quorumLoss === null ? [] : host.status().conf.voters.map(nameOf);
    return {
      nodeId,
      members: Array.from(state.members.entries(), ([id, row]) => ({
        ...row,
        drain: state.drains.get(id),
        isVoter: voters.includes(id),
        isReachable: id === nodeId || quorumLoss === null || (peers.watch(id)?.reachable ?? row.alive),
      })),
      logTimeMs: state.meta.logTimeMs,
      quorumLoss,
      hasServices: servicesCount(state) > 0,
      hasAddresses: activeSteering(state).addresses.length > 0,
    };
  }

  #quorumLoss(): QuorumLoss | null {
    const { host, work, tasks } = this.#member;
    const { condition } = work;
    const { quorum, isLeaderBusy = false, store } = host.status();
    if (condition !== 'blocked' && (quorum || isLeaderBusy)) return (this.#lostMs = null);
    const nowMs = Date.now();
    const sinceMs = (this.#lostMs ??= nowMs);
    if (nowMs - sinceMs < (tasks.caughtUp ? QUORUM_GRACE_MS : FIRST_QUORUM_GRACE_MS)) return null;
    return { sinceMs, isBlocked: condition === 'blocked', storeName: store?.name ?? null };
  }
}
