/**
 * The leader's part in expiring, releasing and readmitting members. Each decision is first
 * committed to the table of absent members, and the Raft configuration is then reconciled with that table. Only the
 * leader does so, one step at a time, so a removal cannot overtake a return, and the next leader can resume.
 */
import type { ConfStep } from '@flotilla/raft';
import type { Logger } from '@flotilla/shared/runtime';
import { type MemberFacts, spareObstacle } from '@flotilla/shared/spare';
import { type ClusterHost, nameOf, replicasOf } from '../../host/cluster-host.ts';
import { Durations } from '../../host/durations.ts';
import { leasesFollowVoters } from '../locks/state/index.ts';
import { TRANSFER_TIMEOUT_MS } from './limits.ts';
import { REJOIN_MAX_MS } from './member-expiry.ts';
import { changeMembers } from './membership.ts';
import { leaderCandidates } from './replacement.ts';
import { absenceOf, isLeaving, mayExpire } from './state/absence.ts';
import { currentReplicas } from './voter-facts.ts';

/** Expiry never reduces the voters below the smallest group that tolerates a failure. */
const VOTERS_KEPT_COUNT = 3;

export class Departures {
  readonly #host: ClusterHost;
  readonly #forgetAfterMs: number;
  readonly #log: Logger;
  readonly #durations = new Durations();

  /** A `forgetAfterMs` of 0 disables expiry. */
  constructor(host: ClusterHost, forgetAfterMs: number, log: Logger) {
    this.#host = host;
    this.#forgetAfterMs = forgetAfterMs;
    this.#log = log;
  }

  async run(): Promise<void> {
    const host = this.#host;
    for (const replica of this.#overdue()) await this.#expire(replica);
    await this.#readmit();
    // This node comes last, because releasing it ends its leadership.
    const { conf, self } = host.status();
    const replicas = replicasOf(conf).sort((a, b) => Number(a === self) - Number(b === self));
    for (const replica of replicas) if (this.#isDue(replica)) await this.#release(replica);
  }

  /** The members that have been down for too long, and the replicas that vanished again while they returned. */
  #overdue(): string[] {
    const { state } = this.#host;
    const { linked, term, store } = this.#host.status();
    const timeoutsMs = new Map<string, number>();
    for (const [id, { replica }] of state.members.entries())
      if (this.#forgetAfterMs > 0 && mayExpire(state, id, store !== undefined))
        timeoutsMs.set(replica, this.#forgetAfterMs);
    for (const [, { status, replica }] of state.absentMembers.entries())
      if (status === 'returning' && !linked.includes(replica)) timeoutsMs.set(replica, REJOIN_MAX_MS);
    return this.#durations.overdue(timeoutsMs, term, performance.now());
  }

  async #expire(replica: string): Promise<void> {
    const host = this.#host;
    const id = nameOf(replica);
    const { conf } = host.status();
    if (this.#votes(replica)) {
      if (conf.voters.length > VOTERS_KEPT_COUNT) await this.#demote(replica);
      return;
    }
    // A row without a replica remains if an operator's removal was interrupted. That node must not return.
    if (host.state.members.get(id)?.replica === replica && !replicasOf(conf).includes(replica))
      await host.proposeAsLeader({ type: 'member.remove', id, author: 'leader', source: '' });
    else await this.#recordAbsence(replica);
    this.#log.info({ id }, 'removed a member that was down for too long');
  }

  async #recordAbsence(replica: string): Promise<void> {
    const externalLog = this.#host.status().store !== undefined;
    await this.#host.proposeAsLeader({ type: 'member.expire', id: nameOf(replica), replica, externalLog, source: '' });
  }

  /** Whether the replica should be taken out of the Raft configuration now. */
  #isDue(replica: string): boolean {
    const { state } = this.#host;
    const id = nameOf(replica);
    const absence = absenceOf(state, replica);
    if (absence !== undefined) return absence !== 'returning';
    return isLeaving(state, id) && state.drains.get(id)?.phase === 'drained' && hasStayingMember(this.#host);
  }

  async #release(replica: string): Promise<void> {
    const host = this.#host;
    const id = nameOf(replica);
    if (this.#votes(replica)) {
      if (id === host.nodeId) return this.#handOver();
      if (!this.#canLoseVote(replica)) return this.#demoteBlocker(replica);
    }
    if (host.state.members.has(id)) await this.#recordAbsence(replica);
    if (this.#votes(replica) && !this.#canLoseVote(replica)) return undefined;
    return this.#change({ op: 'remove', id: replica });
  }

  async #handOver(): Promise<void> {
    const host = this.#host;
    const successor = leaderCandidates(host).find((replica) => isStaying(host, nameOf(replica)));
    if (successor !== undefined) await host.raft.transferLeadership(successor, { timeoutMs: TRANSFER_TIMEOUT_MS });
  }

  /** A leaving voter stops in any case. If the rest would be no majority, a dead voter has to give up its vote first. */
  async #demoteBlocker(leaving: string): Promise<void> {
    const { members } = this.#host.state;
    const dead = this.#host.status().conf.voters.find((voter) => members.get(nameOf(voter))?.alive === false);
    if (dead !== undefined && !this.#hasMajorityWithout(leaving)) await this.#demote(dead);
  }

  async #demote(replica: string): Promise<void> {
    if (this.#canLoseVote(replica)) await this.#change({ op: 'add-learner', id: replica });
  }

  async #readmit(): Promise<void> {
    const host = this.#host;
    const { conf, store } = host.status();
    // With an external store, a node adds itself, because there may be no leader.
    if (store !== undefined) return;
    const names = new Set(replicasOf(conf).map(nameOf));
    const steps = [...host.state.absentMembers.entries()]
      .filter(([id, { status }]) => status === 'returning' && !names.has(id))
      .map(([, { replica }]) => ({ op: 'add-learner' as const, id: replica }));
    for (const step of steps) await this.#change(step);
  }

  /** A node that has lost its leadership meanwhile would forward a change that is based on outdated facts. */
  async #change(step: ConfStep): Promise<void> {
    if (this.#host.status().role === 'leader') await changeMembers(this.#host, [step], true);
  }

  #votes(replica: string): boolean {
    const { conf, store } = this.#host.status();
    return store === undefined && [...conf.voters, ...conf.votersOutgoing].includes(replica);
  }

  #canLoseVote(replica: string): boolean {
    const { conf, confPending } = this.#host.status();
    return !confPending && leasesFollowVoters(this.#host.state, conf.voters) && this.#hasMajorityWithout(replica);
  }

  /** Announcements are ignored, because voters that leave at the same time need each other's votes to do so. */
  #hasMajorityWithout(replica: string): boolean {
    const status = this.#host.status();
    const current = currentReplicas(status);
    const members = status.conf.voters.map(
      (id): MemberFacts => ({ id, voter: true, condition: current.has(id) ? 'ready' : 'down', drain: 'none' }),
    );
    return spareObstacle('remove', replica, { members }) === null;
  }
}

/** If all running members leave, the cluster is shutting down. They then stay members, so that it can start again. */
export function hasStayingMember(host: ClusterHost): boolean {
  return [...host.state.members.keys()].some((id) => isStaying(host, id));
}

function isStaying({ state }: ClusterHost, id: string): boolean {
  return state.members.get(id)?.alive === true && !isLeaving(state, id);
}
