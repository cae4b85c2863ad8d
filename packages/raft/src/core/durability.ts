/**
 * Tracks what is on disk. Combines the writes of a step into one persist effect and processes their completion. Writes
 * complete strictly in order. Entries that were truncated while their write was in flight do not count as durable (the
 * ABA problem of asynchronous writes).
 */
import { assert } from './assert.ts';
import type { Effect } from './effects.ts';
import { recordVote } from './election.ts';
import { advanceCommit } from './replication.ts';
import { activateSnapshot } from './snapshotting.ts';
import { emptyDraft, type RaftState } from './state.ts';

/** Returns one persist effect for all writes of this step, or null if there are none. */
export function takeWrite(s: RaftState): Effect | null {
  const { draft, hardWritten } = s;
  const termOrVoteChanged = s.term !== hardWritten.term || s.vote !== hardWritten.vote;
  const flush = s.commit !== hardWritten.commit && s.nowMs >= s.commitFlushMs;
  const writes =
    termOrVoteChanged || flush || draft.append.length > 0 || draft.truncateFrom !== null || draft.install !== null;
  if (!writes && draft.release.length === 0) {
    noteUnwrittenCommit(s);
    return null;
  }
  s.draft = emptyDraft();
  s.io += 1;
  // A barrier writes nothing, so it repeats the hard state of the previous write.
  if (writes) s.hardWritten = { term: s.term, vote: s.vote, commit: s.commit };
  s.commitFlushMs = Infinity;
  noteUnwrittenCommit(s);
  s.writes.push({
    io: s.io,
    durableTo: s.log.lastIndex,
    selfVoteTerm: draft.selfVote ? s.term : 0,
    install: draft.install,
  });
  return {
    type: 'persist',
    io: s.io,
    hard: s.hardWritten,
    truncateFrom: draft.truncateFrom,
    append: draft.append,
    installSnapshot: draft.install,
    release: draft.release,
    ...(writes ? {} : { barrier: true }),
  };
}

function noteUnwrittenCommit(s: RaftState): void {
  if (s.commit === s.hardWritten.commit) s.commitFlushMs = Infinity;
  else if (s.commitFlushMs === Infinity) s.commitFlushMs = s.nowMs + s.config.commitFlushMs;
}

/** Handles the completion of all writes up to `io`. */
export function handlePersisted(s: RaftState, io: number): void {
  assert(io <= s.io, 'only issued writes can complete');
  const before = s.durable;
  for (let write = s.writes[0]; write !== undefined && write.io <= io; write = s.writes[0]) {
    s.writes.shift();
    s.durable = Math.max(s.durable, write.durableTo);
    if (write.install !== null) {
      s.installing = s.writes.some((later) => later.install !== null);
      // Skip this snapshot if a newer one is already being written.
      if (!s.installing) activateSnapshot(s, write.install);
    }
    if (write.selfVoteTerm === s.term && s.role === 'candidate') recordVote(s, s.self, true);
  }
  if (s.leading !== null && s.durable > before) advanceCommit(s, s.leading);
}
