/**
 * Delivers committed entries to the host in order, once they are also durable locally. A membership change takes effect
 * just before its entry is delivered.
 */
import { recordCheckpoint } from './digests.ts';
import { assert } from './assert.ts';
import { applyConfEntry, updateLeaderForConf, leaveJointIfDue } from './membership.ts';
import type { RaftState } from './state.ts';
import { EntryKind, type Index } from './types.ts';

export function deliverCommitted(s: RaftState): void {
  // A membership change can advance the commit index, so recompute the range after each one.
  while (!s.installing && s.applying < Math.min(s.commit, s.durable)) {
    const last = Math.min(s.commit, s.durable);
    const change = s.log.firstConfIndex(s.applying + 1, last);
    if (change === null) deliverUpTo(s, last);
    else changeMembership(s, change);
    if (s.leading !== null) leaveJointIfDue(s, s.leading);
  }
}

/** Delivers all entries up to and including `to`. */
function deliverUpTo(s: RaftState, to: Index): void {
  for (const entries of s.log.rows(s.applying + 1, to)) s.effects.push({ type: 'apply', entries });
  s.applying = to;
}

/** Puts the membership change at `index` into effect and delivers the entries up to it. */
function changeMembership(s: RaftState, index: Index): void {
  const change = s.log.entryAt(index);
  assert(change?.kind === EntryKind.conf, 'the entry must be a membership change');
  const before = s.conf;
  applyConfEntry(s, change);
  deliverUpTo(s, index);
  if (s.leading !== null) updateLeaderForConf(s, s.leading, before);
}

export function handleApplied(s: RaftState, index: Index, digest: string): void {
  assert(index <= s.applying, 'only delivered entries can be applied');
  assert(index >= s.applied, 'the applied index must not decrease');
  s.applied = index;
  if (digest !== '') recordCheckpoint(s, index, digest);
}
