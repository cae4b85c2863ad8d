/** Tests when a node counts as working, and when it gives way to a peer. */
import { expect, it } from 'vitest';
import { WORK_CHECK_MS, WorkMonitor } from './work-monitor.ts';

function fixture() {
  const disk = { stalled: false, full: false };
  const own = { quorum: true, commit: 1, lastIndex: 1, applied: 1, disk, isDiskHung: false };
  const peer = { reachable: true, ready: true, current: true, appliedIndex: 1, atMs: 0 };
  const hidden = { ...peer, reachable: false, ready: false, current: false, wasReady: true };
  const work = new WorkMonitor({
    status: () => own,
    peers: () => [
      ['n2', peer],
      ['n3', hidden],
    ],
    wasReady: (id) => id === 'n3' && hidden.wasReady,
  });
  let nowMs = 0;
  const run = (forMs: number, { peerAdvances = true, commits = true, stepMs = WORK_CHECK_MS } = {}) => {
    for (const endMs = nowMs + forMs; nowMs < endMs; ) {
      nowMs += stepMs;
      if (nowMs - peer.atMs >= 1_000) {
        peer.atMs = nowMs;
        if (peerAdvances) peer.appliedIndex++;
      }
      work.update(nowMs);
      if (commits) work.confirm();
    }
    return [work.condition, ...work.successors];
  };
  return { own, peer, hidden, work, run };
}

it('withdraws a stalled node until it has caught up with its successor', () => {
  const { own, peer, work, run } = fixture();
  own.isDiskHung = true;
  expect(run(2_000)).toEqual(['stalled', 'n2']);
  own.isDiskHung = false;
  run(5_000);
  expect(work.isWithdrawn).toBe(true);
  own.applied = peer.appliedIndex;
  expect(run(250)).toEqual(['working']);
});

it('does not give way to a peer that applies nothing, or to one that is not ready, such as a witness', () => {
  const { own, peer, run } = fixture();
  own.isDiskHung = true;
  expect(run(10_000, { peerAdvances: false })).toEqual(['stalled']);
  peer.ready = false;
  expect(run(10_000)).toEqual(['stalled']);
});

it('does not withdraw a stalled node on routine polls alone, or on a confirmation that follows its recovery', () => {
  const { own, work, run } = fixture();
  own.isDiskHung = true;
  expect(run(5_000, { commits: false })).toEqual(['stalled']);
  // The frequent polls of a probe show no progress while a slow commit is pending.
  run(1_000, { commits: false, peerAdvances: false });
  expect(work.candidates).toEqual(['n2']);
  own.isDiskHung = false;
  expect(run(250)).toEqual(['working']);
});

it('returns a stalled node to service if its successors fail, but not during an election', () => {
  const { own, peer, run } = fixture();
  own.isDiskHung = true;
  run(2_000);
  peer.current = false;
  expect(run(2_000)).toEqual(['stalled', 'n2']);
  expect(run(2_000)).toEqual(['stalled']);
});

it('names successors for a node that stays cut off, without withdrawing it', () => {
  const { own, work, run } = fixture();
  own.quorum = false;
  expect(run(1_500)).toEqual(['cut-off']);
  expect(run(1_500)).toEqual(['cut-off', 'n2']);
  expect(work.isWithdrawn).toBe(false);
});

it('does not take the silence that follows each stall of its own thread for a lost quorum', () => {
  const { own, run } = fixture();
  own.quorum = false;
  expect(run(7_000, { stepMs: 700 })).toEqual(['cut-off']);
  expect(run(3_000)).toEqual(['cut-off', 'n2']);
});

it('reports a blocked log only if entries wait while the thread runs and nothing is committed', () => {
  const { own, run } = fixture();
  expect(run(10_000)).toEqual(['working']);
  own.lastIndex = 100;
  expect(run(20_000, { stepMs: 20_000 })).toEqual(['working']);
  for (own.commit = 2; own.commit < 6; own.commit++) expect(run(2_000)).toEqual(['working']);
  expect(run(3_000)).toEqual(['blocked']);
  own.commit++;
  expect(run(0)).toEqual(['working']);
});

it('gives way to a ready node behind a partition if a witness shows that the log advances', () => {
  const { own, peer, hidden, run } = fixture();
  own.quorum = peer.ready = false;
  expect(run(5_000, { peerAdvances: false })).toEqual(['cut-off']);
  expect(run(1_000)).toEqual(['cut-off', 'n3']);
  hidden.wasReady = false;
  expect(run(5_000)).toEqual(['cut-off']);
});
