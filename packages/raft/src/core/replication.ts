/**
 * Log replication on the leader (§5.3, §5.4): appending, sending, handling responses and committing. The leader sends
 * entries in parallel with its own write, and counts its own copy only once it is durable.
 */
import { assert } from './assert.ts';
import { nextStamp } from './log-time.ts';
import { entryBytes } from './log.ts';
import type { AppendResponse, HeartbeatResponse } from './messages.ts';
import { send } from './outbox.ts';
import { isHeavy, extendQuorumDeadline } from './grace-periods.ts';
import { majorityClock } from './peer-clocks.ts';
import type { Progress } from './progress.ts';
import { quorumValue } from './quorum.ts';
import { assignWaitingReads } from './reads.ts';
import { startSnapshot } from './snapshotting.ts';
import type { Leadership, RaftState } from './state.ts';
import { type Entry, EntryKind, type Index, type ReplicaId } from './types.ts';

export interface NewEntry {
  readonly kind: EntryKind;
  readonly origin: ReplicaId;
  readonly seq: number;
  readonly data: Uint8Array;
}

/** Appends entries to the leader's log and replicates them. Returns the index of the first one. */
export function appendAsLeader(s: RaftState, leading: Leadership, items: readonly NewEntry[]): Index {
  const first = s.log.lastIndex + 1;
  const stampMs = nextStamp(s, s.log.entryAt(first - 1), majorityClock(s));
  const entries: Entry[] = [];
  for (const { kind, origin, seq, data } of items) {
    // Same field order as in the codec, so that all entries share one V8 hidden class.
    const entry: Entry = { index: first + entries.length, term: s.term, kind, stampMs, origin, seq, data };
    entries.push(entry);
    leading.uncommittedBytes += entryBytes(entry);
  }
  s.log.append(entries);
  extendQuorumDeadline(s, leading, entries);
  for (const entry of entries) s.draft.append.push(entry);
  broadcastAppend(s, leading);
  // A paced learner writes its own proposals in parallel with the voters. All items have the same origin.
  const origin = items[0]?.origin ?? '';
  const proposer = leading.progress.get(origin);
  if (proposer?.isPaced === true) {
    proposer.allow(s.log.lastIndex);
    sendEntries(s, origin, proposer);
  }
  return first;
}

function lastToSend(s: RaftState, progress: Progress): Index {
  return Math.min(s.log.lastIndex, progress.sendLimit);
}

/** When to send. entries: only if there are entries. commit: also for a new commit index. probe: always. */
type SendMode = 'entries' | 'commit' | 'probe';

export function sendAppend(s: RaftState, to: ReplicaId, progress: Progress, mode: SendMode): boolean {
  if (progress.state === 'snapshot' || (progress.state === 'probe' && progress.paused)) return false;
  const prevIndex = progress.next - 1;
  const prevTerm = s.log.termAt(prevIndex);
  if (prevTerm === undefined) return startSnapshot(s, to, progress);
  const full = progress.state === 'replicate' && progress.windowFull(s.config);
  if (full && mode !== 'probe') return false;
  const hasEntries = !full && progress.next <= lastToSend(s, progress);
  if (!hasEntries && (mode === 'entries' || (mode === 'commit' && progress.sentCommit >= s.commit))) return false;
  const { entries, bytes } = hasEntries
    ? s.log.sliceBytes(progress.next, s.config.maxAppendBytes, progress.sendLimit)
    : NO_ENTRIES;
  if (mode === 'entries' && shouldBatch(s, progress, prevIndex + entries.length)) return false;
  send(s, to, { type: 'append', term: s.term, prevIndex, prevTerm, entries, commit: s.commit });
  progress.sentCommit = Math.max(progress.sentCommit, s.commit);
  if (entries.length > 0 || progress.state === 'probe') progress.sent(prevIndex + entries.length, bytes);
  return true;
}

/** Whether to hold back a partial append. The next response sends it, together with any newer entries. */
function shouldBatch(s: RaftState, progress: Progress, lastIndex: Index): boolean {
  if (progress.state !== 'replicate' || progress.inflights.count < s.config.maxPartialAppends) return false;
  return lastIndex === lastToSend(s, progress);
}

const NO_ENTRIES: { readonly entries: readonly Entry[]; readonly bytes: number } = { entries: [], bytes: 0 };

/** Sends as many appends as the in-flight window allows. */
function sendEntries(s: RaftState, to: ReplicaId, progress: Progress): void {
  while (sendAppend(s, to, progress, 'entries')) {
    if (progress.state !== 'replicate') return;
  }
}

export function broadcastAppend(s: RaftState, leading: Leadership): void {
  for (const [id, progress] of leading.unpaced) sendEntries(s, id, progress);
}

export function broadcastCommit(s: RaftState, leading: Leadership): void {
  leading.commitDueMs = Infinity;
  for (const [id, progress] of leading.unpaced) sendAppend(s, id, progress, 'commit');
}

export function handleAppendResponse(
  s: RaftState,
  leading: Leadership,
  from: ReplicaId,
  message: AppendResponse,
): void {
  const progress = leading.progress.get(from);
  if (progress === undefined) return;
  if (message.rejected) {
    // Skip whole terms in the leader's log too: only entries with the hint's term or an earlier one can match.
    const hint = s.log.lastIndexWithTermAtMost(Math.min(message.hintIndex, s.log.lastIndex), message.hintTerm).index;
    if (progress.refused(message.index, message.hintTerm > 0 ? hint : message.hintIndex)) {
      sendAppend(s, from, progress, 'probe');
    }
    return;
  }
  assert(message.index <= s.log.lastIndex, 'an acknowledgement must not be beyond the log');
  const advanced = progress.acknowledged(message.index);
  if (progress.state === 'probe' && (advanced || message.index === progress.match)) progress.becomeReplicate();
  else if (progress.state === 'snapshot' && s.log.termAt(progress.match) !== undefined) progress.becomeReplicate();
  if (advanced && !progress.isPaced) advanceCommit(s, leading);
  sendEntries(s, from, progress);
}

export function handleHeartbeatResponse(
  s: RaftState,
  leading: Leadership,
  from: ReplicaId,
  message: HeartbeatResponse,
): void {
  const progress = leading.progress.get(from);
  if (progress === undefined) return;
  progress.readAck = Math.max(progress.readAck, message.readSeq);
  // The follower is alive, but unacknowledged appends may have been lost. Send another one to find out.
  progress.paused = false;
  if (progress.state === 'probe' || progress.match < lastToSend(s, progress)) sendAppend(s, from, progress, 'probe');
}

/**
 * Commits the highest index that is durable on a quorum, if its entry is from the current term. Older entries are
 * committed only indirectly (§5.4.2).
 */
export function advanceCommit(s: RaftState, leading: Leadership): void {
  const index = quorumValue(s.conf, (id) => (id === s.self ? s.durable : (leading.progress.get(id)?.match ?? 0)));
  if (index <= s.commit || s.log.termAt(index) !== s.term) return;
  const waiting = new Set<ReplicaId>();
  const firstOfTerm = s.commit < leading.termStart;
  let urgent = firstOfTerm || s.config.commitDelayMs === 0;
  for (let at = Math.max(s.commit + 1, leading.termStart); at <= index; at += 1) {
    const entry = s.log.entryAt(at);
    if (entry === undefined) continue;
    leading.uncommittedBytes -= entryBytes(entry);
    waiting.add(entry.origin);
    // Notify followers now: a membership change may remove this leader, and a heavy entry is about to block it.
    urgent ||= entry.kind === EntryKind.conf || isHeavy(s, entry);
  }
  s.commit = index;
  if (firstOfTerm) assignWaitingReads(s, leading);
  if (firstOfTerm && leading.turns.length > 0) {
    // The learners need the new leader for their requests, and this commit settles the proposals of earlier terms.
    leading.fastTurns = leading.turns.length;
    leading.turnDueMs = s.nowMs;
  }
  const delayMs = leading.turns.length > 0 ? s.config.pacedCommitDelayMs : s.config.commitDelayMs;
  // Followers usually get the commit index with the next entries, which saves a round trip each. Proposers cannot wait.
  if (urgent) broadcastCommit(s, leading);
  else leading.commitDueMs = Math.min(leading.commitDueMs, s.nowMs + delayMs);
  for (const id of waiting) {
    const progress = leading.progress.get(id);
    if (progress !== undefined && (!urgent || progress.isPaced)) sendAppend(s, id, progress, 'commit');
  }
}
