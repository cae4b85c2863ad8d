/**
 * Leadership transfer (§3.10 of the thesis). The leader stops accepting proposals, lets the target catch up, and tells
 * it to campaign immediately. If the target has not taken over within an election timeout, the transfer is aborted.
 */
import { send } from './outbox.ts';
import { sendAppend } from './replication.ts';
import { becomeFollower } from './roles.ts';
import type { Leadership, RaftState } from './state.ts';
import type { ReplicaId } from './types.ts';

/** Returns the reachable voter with the most up-to-date log, or null if there is none. */
export function bestTarget(s: RaftState, leading: Leadership): ReplicaId | null {
  let best: ReplicaId | null = null;
  let bestMatch = -1;
  for (const [id, progress] of leading.progress) {
    if (!s.conf.voters.includes(id) || s.down.has(id)) continue;
    if (s.nowMs - progress.lastContactMs > s.config.electionMinMs || progress.match <= bestMatch) continue;
    best = id;
    bestMatch = progress.match;
  }
  return best;
}

/** Starts a transfer to `wanted`, or to the most up-to-date voter if `wanted` is null. */
export function startTransfer(s: RaftState, leading: Leadership, wanted: ReplicaId | null): void {
  const to = wanted ?? bestTarget(s, leading);
  if (to === null || to === s.self || !s.conf.voters.includes(to)) return;
  if (leading.transfer?.to === to) return;
  leading.transfer = {
    to,
    deadlineMs: s.nowMs + s.config.electionMinMs,
    timeoutNowSent: false,
  };
  finishTransfer(s, leading);
  const progress = leading.progress.get(to);
  // Earlier appends may have been lost. Probe now instead of waiting for the next heartbeat.
  if (!leading.transfer.timeoutNowSent && progress !== undefined) sendAppend(s, to, progress, 'probe');
}

/** Sends TimeoutNow once the target has the whole log. */
export function finishTransfer(s: RaftState, leading: Leadership): void {
  const { transfer } = leading;
  if (transfer === null || transfer.timeoutNowSent) return;
  if (leading.progress.get(transfer.to)?.match !== s.log.lastIndex) return;
  transfer.timeoutNowSent = true;
  send(s, transfer.to, { type: 'timeout-now', term: s.term });
}

export function expireTransfer(s: RaftState, leading: Leadership): void {
  const { transfer } = leading;
  if (transfer === null || s.nowMs < transfer.deadlineMs) return;
  leading.transfer = null;
}

/** Steps down if the disk is stalled, unless a transfer is in progress or there is no other voter. */
export function stepDownIfDiskStalled(s: RaftState, leading: Leadership): void {
  if (s.diskStalled && leading.transfer === null && s.conf.voters.length > 1) becomeFollower(s, s.term, null);
}
