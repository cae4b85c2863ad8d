/** Tests for the grace periods for heavy entries and busy peers, and for the batching of small appends. */
import { describe, expect, it } from 'vitest';
import { ackOf, appendOf, entryOf, CoreHarness, voteOf } from '../testing/core-harness.ts';
import type { AppendRequest } from './messages.ts';

const MIB = 1024 * 1024;
/** Longer than any election timeout, but shorter than the grace period for a 10 MiB entry. */
const LONG_MS = 2_000;

function withHeavyEntry(node = new CoreHarness({ hard: { term: 1 } })): CoreHarness {
  const heavy: AppendRequest = {
    ...(appendOf(1, [0, 0], []) as AppendRequest),
    entries: [entryOf(1, 1, new Uint8Array(10 * MIB))],
  };
  return node.receive('b', heavy).write();
}

function advance(node: CoreHarness, ms: number): CoreHarness {
  for (let passedMs = 0; passedMs < ms; passedMs += 100) node.tick(100);
  return node;
}

describe('a heavy entry', () => {
  it('extends the election timeout by the time needed to apply a heavy entry', () => {
    const node = withHeavyEntry();
    expect(advance(node, LONG_MS).core.status()).toMatchObject({ role: 'follower', leader: 'b' });
    expect(advance(node, 4_000).core.status().role).toBe('pre-candidate');
  });

  it('fails over immediately on a connection reset despite a heavy entry', () => {
    const node = withHeavyEntry();
    node.step({ type: 'link-down', nowMs: node.nowMs, peer: 'b', reset: true });
    expect(advance(node, 100).core.status()).toMatchObject({ role: 'pre-candidate', leader: null });
  });

  it.each([true, false])('extends timeouts only for a peer without a heartbeat thread (connected: %s)', (isUp) => {
    const [follower, leader] = [new CoreHarness({ hard: { term: 1 } }), new CoreHarness().elect()];
    for (const node of [follower, leader]) {
      for (const peer of ['b', 'c']) node.step({ type: 'heartbeat-lane', nowMs: node.nowMs, peer, isUp: true });
      node.step({ type: 'heartbeat-lane', nowMs: node.nowMs, peer: 'b', isUp });
    }
    const nodes = [withHeavyEntry(follower), leader.propose(1, 10 * MIB).write()];
    expect(nodes.map((node) => advance(node, LONG_MS).core.status().leader === null)).toEqual([isUp, isUp]);
  });

  it('stays leader while its followers are busy with a heavy entry', () => {
    const light = new CoreHarness().elect().propose(1, 1_000).write();
    expect(advance(light, LONG_MS).core.status().role).not.toBe('leader');
    const heavy = new CoreHarness()
      .elect()
      .propose(1, 10 * MIB)
      .write();
    expect(advance(heavy, LONG_MS).core.status().role).toBe('leader');
  });
});

describe('a peer that announces that it is busy', () => {
  const busy = (forMs: number) => ({ type: 'busy', term: 1, forMs }) as const;
  const follower = () => new CoreHarness({ hard: { term: 1 } }).receive('b', appendOf(1, [0, 0], []));

  it('waits for a busy leader only for the announced time', () => {
    const node = follower().receive('b', busy(5_000));
    expect(advance(node, 4_800).core.status()).toMatchObject({ role: 'follower', leader: 'b' });
    expect(advance(node, 400).core.status().role).toBe('pre-candidate');
  });

  it('restores the normal election timeout when the leader is no longer busy', () => {
    const node = follower().receive('b', busy(20_000)).receive('b', busy(0));
    expect(advance(node, LONG_MS).core.status().role).toBe('pre-candidate');
  });

  it('fails over immediately if the connection to a busy leader is reset', () => {
    const node = follower().receive('b', busy(20_000));
    node.step({ type: 'link-down', nowMs: node.nowMs, peer: 'b', reset: true });
    expect(advance(node, 100).core.status().role).toBe('pre-candidate');
  });

  it.each([
    ['follower', follower],
    ['leader', () => new CoreHarness().elect()],
  ])('ends the wait of a %s if the connection is lost without a reset', (role, create) => {
    const node = advance(create().receive('b', busy(20_000)), LONG_MS);
    node.step({ type: 'link-down', nowMs: node.nowMs, peer: 'c', reset: false });
    expect(advance(node, LONG_MS).core.status().role).toBe(role);
    node.step({ type: 'link-down', nowMs: node.nowMs, peer: 'b', reset: false });
    expect(advance(node, LONG_MS).core.status().role).not.toBe(role);
  });

  it('reports a blocked leader and ignores vote requests, but only while its heartbeats arrive', () => {
    const node = follower();
    for (let beat = 0; beat < 20; beat += 1) node.tick(100).receive('b', busy(20_000));
    const responses = () => node.receive('c', voteOf(2, [0, 0], { pre: true })).sent('vote-response').length;
    expect([responses(), node.core.status().isLeaderBusy]).toEqual([0, true]);
    advance(node, LONG_MS);
    expect([responses(), node.core.status().isLeaderBusy]).toEqual([1, false]);
  });

  it('does not delay an election for a busy follower', () => {
    expect(advance(follower().receive('c', busy(20_000)), LONG_MS).core.status().role).toBe('pre-candidate');
  });

  it('counts a busy follower toward the quorum for the announced time', () => {
    const node = new CoreHarness().elect().receive('b', busy(5_000));
    expect(advance(node, 4_800).core.status().role).toBe('leader');
    expect(advance(node, LONG_MS).core.status().role).not.toBe('leader');
  });
});

describe('a series of local stalls', () => {
  function stall(node: CoreHarness, count: number): CoreHarness {
    for (let left = count; left > 0; left -= 1)
      node.step({ type: 'stall', nowMs: (node.nowMs += 300), gapMs: 300 }).tick(0);
    return node;
  }

  it.each([
    ['leader', () => new CoreHarness().elect(), ackOf(1, 1)],
    ['follower', () => new CoreHarness({ hard: { term: 1 } }), appendOf(1, [0, 0], [])],
  ])('keeps a %s in its role only while it receives messages', (role, create, message) => {
    const node = create();
    for (let round = 0; round < 5; round += 1)
      expect(stall(node.receive('b', message), 5).core.status().role).toBe(role);
    expect(stall(node, 10).core.status().role).not.toBe(role);
  });
});

describe('small appends', () => {
  const leader = () => {
    const node = new CoreHarness({ config: { maxPartialAppends: 1 } }).elect();
    return node.receive('b', ackOf(1, 1)).receive('c', ackOf(1, 1)).clearSeen();
  };
  const toB = (node: CoreHarness) => node.sent('append').filter(({ to }) => to === 'b');

  it('batches small appends until the previous append is acknowledged', () => {
    const node = leader().propose(1).propose(1).propose(1);
    expect(toB(node).map(({ message }) => message.entries.length)).toEqual([1]);
    node.clearSeen().receive('b', ackOf(1, 2));
    expect(toB(node).map(({ message }) => message.entries.length)).toEqual([2]);
  });

  it('sends an append immediately if it fills a message', () => {
    const node = leader()
      .propose(1)
      .propose(3, 200 * 1024);
    expect(toB(node).map(({ message }) => message.entries.length)).toEqual([1, 1, 1]);
  });

  it('sends batched entries on the next heartbeat response if the acknowledgement is lost', () => {
    const node = leader().propose(1).propose(1).clearSeen();
    node.receive('b', { type: 'heartbeat-response', term: 1, readSeq: 0 });
    expect(toB(node).map(({ message }) => message.entries.length)).toEqual([1]);
  });
});
