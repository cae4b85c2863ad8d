/**
 * The voter of the keep-alive protocol: acknowledges keep-alives from memory, and votes in the log to end a lease whose
 * holder is unresponsive. It never combines the two in a way that lets a holder rely on a lease that has ended. Pure:
 * the time is a parameter.
 */
import { LEASE_PROPOSAL_RETRY_MS, RENEWALS_PER_LEASE_COUNT } from '../limits.ts';
import type { Ack, AddressLease, Effects, KeepAlive, LeaseView } from './protocol.ts';

interface Watched {
  lease: AddressLease;
  ackedMs: number;
  /** `sentMs` of the newest keep-alive, so that a replayed one has no effect. */
  newestSentMs: number;
  /** When the current round was first seen. */
  roundSeenMs: number;
  /** The last round in which this voter voted, and when it last proposed that vote. */
  votedRound: number;
  proposedMs: number;
}

export class Voter {
  readonly #replica: string;
  readonly #startedMs: number;
  readonly #effects: Pick<Effects, 'propose'>;
  /** Keyed by fencing token. */
  #watched = new Map<number, Watched>();
  #reachedToken = 0;
  /** An earlier run may have voted in any round up to this one. */
  #forgottenRound = Infinity;

  /** `startedMs` is a time by which every earlier run of this replica had ended. */
  constructor(replica: string, startedMs: number, effects: Pick<Effects, 'propose'>) {
    this.#replica = replica;
    this.#startedMs = startedMs;
    this.#effects = effects;
  }

  update({ index, reachedToken, isCaughtUp, leases }: LeaseView, nowMs: number): void {
    this.#reachedToken = reachedToken;
    if (isCaughtUp) this.#forgottenRound = Math.min(this.#forgottenRound, index);
    const before = this.#watched;
    this.#watched = new Map();
    for (const lease of leases) {
      const watched = before.get(lease.token) ?? this.#watch(lease, nowMs);
      if (watched.lease.keepAlive?.round !== lease.keepAlive?.round) watched.roundSeenMs = nowMs;
      watched.lease = lease;
      this.#watched.set(lease.token, watched);
    }
  }

  /**
   * Starts watching a lease. It counts as acknowledged at startup, because an earlier run may have acknowledged it just
   * before exiting.
   */
  #watch(lease: AddressLease, nowMs: number): Watched {
    const never = -Infinity;
    return {
      lease,
      ackedMs: this.#startedMs,
      newestSentMs: never,
      roundSeenMs: nowMs,
      votedRound: 0,
      proposedMs: never,
    };
  }

  acknowledge({ from, sentMs, tokens }: KeepAlive, nowMs: number): Ack {
    const acked: number[] = [];
    const lost: number[] = [];
    for (const token of tokens) {
      const watched = this.#watched.get(token);
      if (watched === undefined ? token <= this.#reachedToken : watched.lease.isUnlogged) {
        lost.push(token);
      } else if (watched?.lease.holder === from && sentMs > watched.newestSentMs && !this.#mayHaveVoted(watched)) {
        watched.ackedMs = nowMs;
        watched.newestSentMs = sentMs;
        acked.push(token);
      }
    }
    return { type: 'ack', from: this.#replica, sentMs, tokens: acked, lost };
  }

  #mayHaveVoted({ lease, votedRound }: Watched): boolean {
    return (lease.keepAlive?.round ?? 0) <= Math.max(votedRound, this.#forgottenRound);
  }

  /** Proposes the votes that are due, and returns the time at which to call it again. */
  vote(nowMs: number): number {
    const items: { name: string; round: number }[] = [];
    let nextMs = Infinity;
    for (const watched of this.#watched.values()) {
      const { name, keepAlive } = watched.lease;
      if (keepAlive?.voters.includes(this.#replica) !== true || keepAlive.votes.includes(this.#replica)) continue;
      if (nowMs >= dueMs(watched)) {
        watched.votedRound = keepAlive.round;
        watched.proposedMs = nowMs;
        items.push({ name, round: keepAlive.round });
      }
      nextMs = Math.min(nextMs, dueMs(watched));
    }
    if (items.length > 0) this.#effects.propose({ type: 'lease.vote', voter: this.#replica, items });
    return nextMs;
  }
}

/**
 * Returns when the next vote is due. Only the first operand is needed for safety. The second avoids useless votes while
 * renewals arrive only through the log.
 */
function dueMs({ lease, ackedMs, roundSeenMs, proposedMs }: Watched): number {
  const retryMs = Math.min(LEASE_PROPOSAL_RETRY_MS, lease.silenceMs / RENEWALS_PER_LEASE_COUNT);
  return Math.max(ackedMs + lease.silenceMs, roundSeenMs + lease.silenceMs / 2, proposedMs + retryMs);
}
