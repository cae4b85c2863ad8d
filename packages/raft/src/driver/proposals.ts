/**
 * Tracks local proposals from submission until they are applied on this node.
 *
 * A proposal is retried until its deadline, but only if it definitely had no effect: it was rejected, it was never
 * sent, or an entry of a later term has been applied. The last case is safe because a proposal can only be appended in
 * the term in which it was sent. Once an entry of a later term is applied, all committed entries of the earlier term
 * have been applied too. In any other case the proposal fails with UNKNOWN_OUTCOME.
 */
import type { Proposal, ProposalOutcome } from '../core/events.ts';
import type { ProposalRefusal } from '../core/messages.ts';
import type { ConfChange, Entry, Index, ReplicaId, Term } from '../core/types.ts';
import {
  DISK_FULL_RETRY_MS,
  PROPOSALS_PENDING_MAX_BYTES,
  PROPOSALS_PENDING_MAX_COUNT,
  RETRY_AFTER_MS,
} from './limits.ts';
import { isTransient, raftError, refusalError } from './pending.ts';
import type { ClusterView, Waiter } from './pending.ts';

export interface Committed {
  readonly index: Index;
  readonly term: Term;
  /** What the state machine returned for this command. */
  readonly result: unknown;
}

/** The term of a proposal that was just passed to the core. The real term is known after the step. */
const TERM_UNKNOWN = Infinity;

interface Pending extends Submission {
  /** Changes with each attempt, so that a late response to an earlier attempt is ignored. */
  seq: number;
  /** `waiting`: it has had no effect so far. `sent`: it is or will be appended in `term`, or it was lost. */
  state: 'waiting' | 'sent';
  term: Term;
  retryAtMs: number;
}

export interface Submission extends Waiter<Committed> {
  readonly data: Uint8Array;
  readonly change: ConfChange | null;
  /** If true, the proposal depends on the current state of the cluster and is not retried under another leader. */
  readonly once: boolean;
  /** With `once`: the only term in which the proposal may be sent. By default, this node must be the leader instead. */
  readonly onlyInTerm?: Term | undefined;
  readonly startedMs: number;
}

export class Proposals {
  readonly #self: ReplicaId;
  readonly #pending = new Map<number, Pending>();
  readonly #commitSeconds: ((seconds: number) => void) | undefined;
  /** Proposals to pass to the core in the next event. */
  #batch: Pending[] = [];
  /** Proposals that had no effect. They are retried after a delay or as soon as a leader is known. */
  #delayed: Pending[] = [];
  #bytes = 0;
  #nextSeq: number;
  /** Highest term of an applied entry. */
  #appliedTerm: Term = 0;

  constructor(options: {
    readonly self: ReplicaId;
    readonly firstSeq: number;
    readonly commitSeconds: ((seconds: number) => void) | undefined;
  }) {
    this.#self = options.self;
    this.#nextSeq = options.firstSeq;
    this.#commitSeconds = options.commitSeconds;
  }

  get count(): number {
    return this.#pending.size;
  }

  /** Whether any proposals are waiting to be passed to the core. */
  get ready(): boolean {
    return this.#batch.length > 0;
  }

  submit({ data, change, once, onlyInTerm, startedMs, deadlineMs, resolve, reject }: Submission): void {
    const bytes = this.#bytes + data.length;
    if (this.#pending.size >= PROPOSALS_PENDING_MAX_COUNT || bytes > PROPOSALS_PENDING_MAX_BYTES) {
      reject(raftError('OVERLOADED', null));
      return;
    }
    const seq = this.#nextSeq++;
    const pending: Pending = {
      data,
      change,
      once,
      onlyInTerm,
      startedMs,
      deadlineMs,
      resolve,
      reject,
      seq,
      state: 'waiting',
      term: TERM_UNKNOWN,
      retryAtMs: 0,
    };
    this.#bytes = bytes;
    this.#pending.set(seq, pending);
    this.#batch.push(pending);
  }

  /** Dequeues all waiting proposals. Membership changes are returned separately, since each needs its own event. */
  take(
    isLeader = true,
    term: Term = 0,
  ): { readonly proposals: Proposal[]; readonly changes: { seq: number; change: ConfChange }[] } {
    const proposals: Proposal[] = [];
    const changes: { seq: number; change: ConfChange }[] = [];
    for (const pending of this.#batch) {
      if (!this.#pending.has(pending.seq)) continue;
      // Leadership may have ended since the submission. The next leader may have changed the membership already.
      const isCurrent = pending.onlyInTerm === undefined ? isLeader : pending.onlyInTerm === term;
      if (pending.once && !isCurrent) {
        this.#remove(pending);
        pending.reject(raftError('NO_LEADER', null));
        continue;
      }
      pending.state = 'sent';
      pending.term = TERM_UNKNOWN;
      if (pending.change) changes.push({ seq: pending.seq, change: pending.change });
      else proposals.push({ seq: pending.seq, data: pending.data });
    }
    this.#batch = [];
    return { proposals, changes };
  }

  /** Records that proposals were forwarded to the leader of `term`. `wasSent` is false if the message was dropped. */
  forwarded(seqs: readonly number[], term: Term, wasSent: boolean, nowMs: number): void {
    for (const seq of seqs) {
      const pending = this.#pending.get(seq);
      if (!pending) continue;
      if (wasSent) pending.term = term;
      else this.#retryLater(pending, nowMs);
    }
  }

  outcomes(outcomes: readonly ProposalOutcome[], nowMs: number, view: ClusterView): void {
    for (const outcome of outcomes) {
      const pending = this.#pending.get(outcome.seq);
      if (!pending) continue;
      if (outcome.accepted) {
        if (pending.term === TERM_UNKNOWN) pending.term = outcome.term;
      } else if (shouldRetry(pending, outcome.refused, nowMs)) {
        this.#retryLater(pending, nowMs);
      } else {
        this.#remove(pending);
        pending.reject(refusalError(outcome.refused, view));
      }
    }
  }

  /** Resolves the proposal of an applied entry, and retries the proposals of earlier terms. */
  applied(entry: Entry, result: unknown, nowMs: number): void {
    if (entry.term > this.#appliedTerm) {
      this.#appliedTerm = entry.term;
      for (const pending of this.#pending.values()) {
        if (pending.state === 'sent' && pending.term < entry.term) this.#retryLater(pending, nowMs);
      }
    }
    if (entry.origin !== this.#self) return;
    const pending = this.#pending.get(entry.seq);
    if (!pending) return;
    this.#remove(pending);
    this.#commitSeconds?.((nowMs - pending.startedMs) / 1000);
    pending.resolve({ index: entry.index, term: entry.term, result });
  }

  /** Fails the proposals that an installed snapshot of `term` may contain, since their results will never be seen. */
  skippedTo(term: Term): void {
    this.#appliedTerm = Math.max(this.#appliedTerm, term);
    for (const pending of this.#pending.values()) {
      if (pending.state !== 'sent' || pending.term > term) continue;
      this.#remove(pending);
      pending.reject(raftError('UNKNOWN_OUTCOME', null));
    }
  }

  /** Requeues the proposals whose retry delay has passed, or all of them if the leader has changed. */
  retry(nowMs: number, leaderChanged: boolean): void {
    if (this.#delayed.length === 0) return;
    const delayed = this.#delayed;
    this.#delayed = [];
    for (const pending of delayed) {
      if (!this.#pending.has(pending.seq)) continue;
      (leaderChanged || pending.retryAtMs <= nowMs ? this.#batch : this.#delayed).push(pending);
    }
  }

  /** Fails the proposals whose deadline has passed. */
  expire(nowMs: number, view: ClusterView): void {
    for (const pending of this.#pending.values()) {
      if (pending.deadlineMs > nowMs) continue;
      this.#remove(pending);
      if (pending.state === 'waiting') pending.reject(refusalError('no-leader', view));
      else pending.reject(raftError('UNKNOWN_OUTCOME', view.leader));
    }
  }

  /** Fails all proposals on shutdown. Those already sent may still be committed by the other members. */
  stop(): void {
    for (const pending of this.#pending.values()) {
      pending.reject(raftError(pending.state === 'waiting' ? 'STOPPED' : 'UNKNOWN_OUTCOME', null));
    }
    this.#pending.clear();
    this.#batch = [];
    this.#delayed = [];
    this.#bytes = 0;
  }

  #retryLater(pending: Pending, nowMs: number): void {
    if (pending.once) {
      this.#remove(pending);
      pending.reject(raftError('NO_LEADER', null));
      return;
    }
    this.#pending.delete(pending.seq);
    pending.seq = this.#nextSeq++;
    this.#pending.set(pending.seq, pending);
    pending.state = 'waiting';
    pending.retryAtMs = nowMs + RETRY_AFTER_MS;
    this.#delayed.push(pending);
  }

  #remove(pending: Pending): void {
    if (this.#pending.delete(pending.seq)) this.#bytes -= pending.data.length;
  }
}

/** Whether a rejected proposal should be retried instead of failing. */
function shouldRetry(pending: Pending, refused: ProposalRefusal, nowMs: number): boolean {
  if (nowMs >= pending.deadlineMs) return false;
  if (refused !== 'disk-full') return isTransient(refused);
  return !pending.once && nowMs - pending.startedMs < DISK_FULL_RETRY_MS;
}
