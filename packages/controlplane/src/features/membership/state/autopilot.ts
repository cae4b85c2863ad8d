/**
 * Collects the facts for the plan of voters from the leader's Raft status and the replicated state. The durations are
 * in the leader's memory, so a new leader observes the members for itself before it moves a vote.
 */
import type { RaftStatus } from '@flotilla/raft';
import { isWitness, LEVEL_OF } from '@flotilla/shared';
import { type MemberFacts, spareObstacle } from '@flotilla/shared/spare';
import { LIVENESS_TIMEOUT_MS, PROMOTION_IDLE_MAX_MS, PROMOTION_LAG_MAX } from '../../../limits.ts';
import { clusterLevel, defaultVoterCount } from '../../../state/feature-level.ts';
import { FULL_MESH_MAX_COUNT } from '../../../state/full-mesh.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { readSettings } from '../../configuration/state/index.ts';
import { leasesFollowVoters } from '../../locks/state/index.ts';
import { planVoters, type VoterChange, type VoterFacts } from './voter-plan.ts';

/** Returns Infinity if every member should vote. */
export function wantedVoterCount(state: ReadonlyState): number {
  if (clusterLevel(state) < LEVEL_OF.voters) return Infinity;
  return readSettings(state).voters ?? defaultVoterCount(state);
}

/** Whether the peer is responsive and has nearly all of the log. */
export function isCurrent({ state, match, silentMs }: RaftStatus['peers'][number], lastIndex: number): boolean {
  return state === 'replicate' && silentMs < PROMOTION_IDLE_MAX_MS && lastIndex - match <= PROMOTION_LAG_MAX;
}

/** Whether the other voters can do without `replica`. Only those that have stored the latest commit count as working. */
function commitsWithout({ conf, peers, commit, self }: RaftStatus, replica: string): boolean {
  const stored = new Set([self, ...peers.filter(({ match }) => match >= commit).map(({ id }) => id)]);
  const members = conf.voters.map(
    (id): MemberFacts => ({ id, voter: true, condition: stored.has(id) ? 'ready' : 'down', drain: 'none' }),
  );
  return spareObstacle('remove', replica, { members }) === null;
}

/** A committed entry that a member is expected to store. */
interface AwaitedEntry {
  readonly index: number;
  readonly sinceMs: number;
}

interface History {
  readonly awaited: AwaitedEntry;
  readonly stableSinceMs: number | null;
  readonly failedSinceMs: number | null;
}

export class Autopilot {
  readonly #isDiskFull: (id: string) => boolean;
  #term = 0;
  #histories = new Map<string, History>();

  constructor(isDiskFull: (id: string) => boolean) {
    this.#isDiskFull = isDiskFull;
  }

  /**
   * Call this periodically on the leader. The result is valid only for this status: propose it in the same turn of the
   * event loop and with `once`, or it could add a replica that has been removed meanwhile.
   */
  next(status: RaftStatus, state: ReadonlyState, nowMs: number): VoterChange | null {
    // With an external store, the database has the quorum.
    if (status.role !== 'leader' || status.store !== undefined) return null;
    const members = this.#observe(status, state, nowMs);
    if (status.confPending || status.transferringTo !== null) return null;
    const wantedCount = wantedVoterCount(state);
    const change = planVoters(members, wantedCount);
    // If all members are to vote, a promotion only completes a join.
    const isJoin = wantedCount === Infinity || members.length <= Math.min(wantedCount, FULL_MESH_MAX_COUNT);
    if (change === null || (isJoin && change.step.op === 'add-voter')) return change;
    if (change.step.op === 'add-learner' && !commitsWithout(status, change.step.id)) return null;
    return leasesFollowVoters(state, status.conf.voters) ? change : null;
  }

  #observe(status: RaftStatus, state: ReadonlyState, nowMs: number): VoterFacts[] {
    const { conf, self, term, lastIndex } = status;
    const previous = term === this.#term ? this.#histories : null;
    this.#term = term;
    this.#histories = new Map();
    const linked = new Set(status.linked);
    const peers = new Map(status.peers.map((peer) => [peer.id, peer]));
    const rows = new Map([...state.members.entries()].map(([, row]) => [row.replica, row]));
    return [...conf.voters, ...conf.learners].map((replica) => {
      const row = rows.get(replica);
      const peer = linked.has(replica) ? peers.get(replica) : undefined;
      const isVoter = conf.voters.includes(replica);
      const isLeader = replica === self;
      const history = previous?.get(replica);
      // A member whose disk hangs still answers heartbeats, and takes minutes to fall far behind in a quiet cluster.
      const isWaiting = history !== undefined && peer !== undefined && peer.match < history.awaited.index;
      const awaited = isWaiting ? history.awaited : { index: status.commit, sinceMs: nowMs };
      const isStuck = nowMs - awaited.sinceMs >= PROMOTION_IDLE_MAX_MS;
      const hasLog = isLeader || (peer !== undefined && isCurrent(peer, lastIndex) && !isStuck);
      const isUsable = row !== undefined && !this.#isDiskFull(row.id);
      const isDrained = row !== undefined && state.drains.has(row.id);
      // Lag does not interrupt stability, or no member would be stable during bursts of writes.
      const isStable = isUsable && !isDrained && peer !== undefined && peer.silentMs < LIVENESS_TIMEOUT_MS;
      const stableSinceMs = isStable ? (history?.stableSinceMs ?? nowMs) : null;
      const failedSinceMs = hasLog && isUsable ? null : (history?.failedSinceMs ?? nowMs);
      this.#histories.set(replica, { awaited, stableSinceMs, failedSinceMs });
      return {
        replica,
        isVoter,
        isLeader,
        isWitness: isWitness(row),
        zone: row?.zone ?? '',
        // A learner that is not listed has not finished joining, or is being removed.
        isCurrent: hasLog && (isVoter || row !== undefined),
        isDrained,
        stableMs: stableSinceMs === null ? null : nowMs - stableSinceMs,
        failedMs: nowMs - (failedSinceMs ?? nowMs),
      };
    });
  }
}
