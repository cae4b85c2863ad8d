/**
 * Log replication on the follower (§5.3). Accepts appends that match the log, rejects others with a hint, and truncates
 * only entries that conflict. An acknowledgement is sent only after its entries are durable.
 */
import { assert } from './assert.ts';
import { noteStamp } from './log-time.ts';
import type { AppendRequest, Heartbeat } from './messages.ts';
import { send, sendDurable } from './outbox.ts';
import { extendElectionDeadline } from './grace-periods.ts';
import type { RaftState } from './state.ts';
import type { Entry, Index, ReplicaId } from './types.ts';

const STALLED_WRITES_MAX_COUNT = 1_024;

export function handleAppend(s: RaftState, from: ReplicaId, message: AppendRequest): void {
  if (!isContiguous(message)) return;
  // The leader repeats its probe with every heartbeat, and each acknowledgement would queue up behind a hung disk.
  const isBacklogged = s.diskStalled && s.writes.length >= STALLED_WRITES_MAX_COUNT;
  if (isBacklogged && message.prevIndex + message.entries.length <= s.log.lastIndex) return;
  if (message.prevIndex < s.commit && !extendsPastCommit(s, message)) return acknowledge(s, from, s.commit);
  const known = s.log.termAt(message.prevIndex);
  if (message.prevIndex >= s.commit && known !== message.prevTerm) return reject(s, from, message);
  const lastNew = message.prevIndex + message.entries.length;
  const fresh = unmatchedSuffix(s, message.entries);
  if (fresh.length > 0) appendEntries(s, fresh);
  // The log is known to match the leader's only up to lastNew, so the commit index must not advance beyond that.
  s.matched = Math.max(s.matched, lastNew);
  s.commit = Math.max(s.commit, Math.min(message.commit, s.matched));
  acknowledge(s, from, lastNew);
}

/** Whether an append extends past the local commit index. If not, it is stale and is acknowledged at that index. */
function extendsPastCommit(s: RaftState, message: AppendRequest): boolean {
  return message.prevIndex + message.entries.length > s.commit;
}

function isContiguous(message: AppendRequest): boolean {
  let index = message.prevIndex;
  let term = message.prevTerm;
  for (const entry of message.entries) {
    index += 1;
    if (entry.index !== index || entry.term < term || entry.term > message.term) return false;
    term = entry.term;
  }
  return true;
}

/**
 * Returns the suffix of `entries` that is missing from the log or conflicts with it. Committed entries always match.
 */
function unmatchedSuffix(s: RaftState, entries: readonly Entry[]): readonly Entry[] {
  for (const [offset, entry] of entries.entries()) {
    if (entry.index > s.commit && s.log.termAt(entry.index) !== entry.term) {
      return offset === 0 ? entries : entries.slice(offset);
    }
  }
  return [];
}

function appendEntries(s: RaftState, entries: readonly Entry[]): void {
  const first = entries[0]?.index ?? 0;
  if (first <= s.log.lastIndex) truncateLog(s, first);
  s.log.append(entries);
  extendElectionDeadline(s, entries);
  for (const entry of entries) {
    s.draft.append.push(entry);
    noteStamp(s, entry);
  }
}

function truncateLog(s: RaftState, from: Index): void {
  assert(from > s.commit, 'committed entries must not be truncated');
  s.log.truncateFrom(from);
  s.draft.truncateFrom = from;
  s.durable = Math.min(s.durable, from - 1);
  // In-flight writes may still store the truncated entries. They must not mark this part of the log as durable.
  for (const write of s.writes) write.durableTo = Math.min(write.durableTo, from - 1);
}

function acknowledge(s: RaftState, to: ReplicaId, index: Index): void {
  sendDurable(s, to, {
    type: 'append-response',
    term: s.term,
    rejected: false,
    index,
    hintIndex: 0,
    hintTerm: 0,
    digestIndex: s.lastCheckpoint.index,
    digest: s.lastCheckpoint.digest,
  });
}

/** A rejection makes no durability promise, so it does not wait for the disk. */
function reject(s: RaftState, to: ReplicaId, message: AppendRequest): void {
  const hint = s.log.lastIndexWithTermAtMost(Math.min(message.prevIndex, s.log.lastIndex), message.prevTerm);
  send(s, to, {
    type: 'append-response',
    term: s.term,
    rejected: true,
    index: message.prevIndex,
    hintIndex: hint.index,
    hintTerm: hint.term,
    digestIndex: s.lastCheckpoint.index,
    digest: s.lastCheckpoint.digest,
  });
}

export function handleHeartbeat(s: RaftState, from: ReplicaId, message: Heartbeat): void {
  s.commit = Math.max(s.commit, Math.min(message.commit, s.matched));
  send(s, from, { type: 'heartbeat-response', term: s.term, readSeq: message.readSeq });
}
