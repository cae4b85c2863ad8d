/**
 * Proposals are appended by the leader, or forwarded to it at most once. Each gets its own outcome: a rejection means
 * that it had no effect, and an acceptance gives the index of its entry. If the response to a forwarded proposal is
 * lost, the core reports no outcome, and only an entry with its (origin, seq) shows that it was committed.
 */
import { ENTRY_OVERHEAD_BYTES } from './config.ts';
import type { ProposalOutcome, Proposal } from './events.ts';
import { appendConfChange } from './membership.ts';
import type { ForwardResponse, ForwardedConf, ForwardedProposals, ProposalRefusal } from './messages.ts';
import { send } from './outbox.ts';
import { confirmedSeq } from './reads.ts';
import { appendAsLeader, type NewEntry } from './replication.ts';
import type { Leadership, RaftState } from './state.ts';
import { EntryKind, type ConfChange, type ReplicaId } from './types.ts';

/** Returns why the leader currently rejects all proposals, or null if it accepts them. */
function leaderRefusal(s: RaftState, leading: Leadership): ProposalRefusal | null {
  if (leading.transfer !== null || leading.stepDownIndex > 0) return 'transferring';
  // After a stall there may be a new leader. Reject until leadership is confirmed, so that callers do not wait in vain.
  if (leading.confirmSeq > confirmedSeq(s, leading)) return 'no-quorum';
  return null;
}

/** Appends the proposals that fit within the limits as one batch. Returns one outcome per proposal, in order. */
function appendProposals(s: RaftState, origin: ReplicaId, proposals: readonly Proposal[]): ProposalOutcome[] {
  const { leading } = s;
  const refuseAll = (refused: ProposalRefusal): ProposalOutcome[] =>
    proposals.map(({ seq }) => ({ seq, accepted: false, refused }));
  if (leading === null) return refuseAll('not-leader');
  const refusal = leaderRefusal(s, leading);
  if (refusal !== null) return refuseAll(refusal);
  if (s.commit - s.applied > s.config.maxUnappliedEntries) return refuseAll('overloaded');

  const accepted: NewEntry[] = [];
  let uncommittedBytes = leading.uncommittedBytes;
  let isOverloaded = false;
  const first = s.log.lastIndex + 1;
  const outcomes = proposals.map(({ seq, data }): ProposalOutcome => {
    if (s.diskFull && s.isEssential?.(data) !== true) return { seq, accepted: false, refused: 'disk-full' };
    const bytes = data.length + ENTRY_OVERHEAD_BYTES;
    // Accept an oversized proposal if nothing else is uncommitted, or it could never be accepted.
    isOverloaded ||= uncommittedBytes > 0 && uncommittedBytes + bytes > s.config.maxUncommittedBytes;
    if (isOverloaded) return { seq, accepted: false, refused: 'overloaded' };
    uncommittedBytes += bytes;
    accepted.push({ kind: EntryKind.normal, origin, seq, data });
    return { seq, accepted: true, index: first + accepted.length - 1, term: s.term };
  });
  if (accepted.length > 0) appendAsLeader(s, leading, accepted);
  return outcomes;
}

/** Handles proposals from local callers. */
export function propose(s: RaftState, proposals: readonly Proposal[]): void {
  if (proposals.length === 0) return;
  if (s.leading === null && s.leader !== null) return forward(s, s.leader, proposals);
  const outcomes: ProposalOutcome[] =
    s.leading === null
      ? proposals.map(({ seq }) => ({ seq, accepted: false, refused: 'no-leader' }))
      : appendProposals(s, s.self, proposals);
  s.effects.push({ type: 'proposed', outcomes });
}

function forward(s: RaftState, leader: ReplicaId, proposals: readonly Proposal[]): void {
  let batch: Proposal[] = [];
  let batchBytes = 0;
  const flush = (): void => {
    if (batch.length > 0) send(s, leader, { type: 'forward', term: s.term, proposals: batch });
    batch = [];
    batchBytes = 0;
  };
  for (const proposal of proposals) {
    const bytes = proposal.data.length + ENTRY_OVERHEAD_BYTES;
    if (batchBytes + bytes > s.config.maxAppendBytes) flush();
    batch.push(proposal);
    batchBytes += bytes;
  }
  flush();
}

/**
 * Handles forwarded proposals. They are valid only in the term in which they were sent, because the sender treats them
 * as lost and retries once it sees a committed entry of a later term.
 */
export function handleForward(s: RaftState, from: ReplicaId, message: ForwardedProposals): void {
  const isStale = message.term !== s.term;
  const outcomes: ProposalOutcome[] = isStale
    ? message.proposals.map(({ seq }) => ({ seq, accepted: false, refused: 'not-leader' }))
    : appendProposals(s, from, message.proposals);
  respond(s, from, outcomes);
}

/** Handles a membership change from a local caller. */
export function proposeConf(s: RaftState, seq: number, change: ConfChange): void {
  if (s.leading === null && s.leader !== null) {
    send(s, s.leader, { type: 'forward-conf', term: s.term, seq, change });
    return;
  }
  const outcome: ProposalOutcome =
    s.leading === null ? { seq, accepted: false, refused: 'no-leader' } : appendConf(s, s.self, { seq, change });
  s.effects.push({ type: 'proposed', outcomes: [outcome] });
}

export function handleForwardConf(s: RaftState, from: ReplicaId, message: ForwardedConf): void {
  const { seq } = message;
  const isStale = message.term !== s.term;
  respond(s, from, [isStale ? { seq, accepted: false, refused: 'not-leader' } : appendConf(s, from, message)]);
}

function appendConf(
  s: RaftState,
  origin: ReplicaId,
  { seq, change }: { readonly seq: number; readonly change: ConfChange },
): ProposalOutcome {
  if (s.leading === null) return { seq, accepted: false, refused: 'not-leader' };
  const refused = leaderRefusal(s, s.leading);
  if (refused !== null) return { seq, accepted: false, refused };
  const result = appendConfChange(s, s.leading, change, { origin, seq });
  if (typeof result === 'string') return { seq, accepted: false, refused: result };
  return { seq, accepted: true, index: result, term: s.term };
}

function respond(s: RaftState, to: ReplicaId, outcomes: readonly ProposalOutcome[]): void {
  const results = outcomes.map((outcome) =>
    outcome.accepted
      ? { seq: outcome.seq, index: outcome.index, entryTerm: outcome.term, refused: null }
      : { seq: outcome.seq, index: 0, entryTerm: 0, refused: outcome.refused },
  );
  send(s, to, { type: 'forward-response', term: s.term, results });
}

export function handleForwardResponse(s: RaftState, message: ForwardResponse): void {
  const outcomes = message.results.map(
    ({ seq, index, entryTerm, refused }): ProposalOutcome =>
      refused === null ? { seq, accepted: true, index, term: entryTerm } : { seq, accepted: false, refused },
  );
  s.effects.push({ type: 'proposed', outcomes });
}
