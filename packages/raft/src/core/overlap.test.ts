/** Tests for overlapping operations: a second snapshot, a second leadership transfer, and re-election. */
import { describe, expect, it } from 'vitest';
import { ackOf, appendOf, entryOf, CoreHarness } from '../testing/core-harness.ts';
import type { Message } from './messages.ts';
import { EMPTY_CONF, type SnapshotMeta } from './types.ts';

const conf = { ...EMPTY_CONF, voters: ['a', 'b', 'c'] };
const snapshotAt = (index: number): SnapshotMeta => ({ index, term: 1, conf, digest: '', sizeBytes: 0 });
const sorted = (ids: readonly string[]): string[] => [...ids].sort();

describe('overlapping snapshots', () => {
  const receiveSnapshot = (node: CoreHarness, index: number): CoreHarness =>
    node.step({ type: 'snapshot-received', nowMs: node.nowMs, from: 'b', term: 1, meta: snapshotAt(index) });

  it('keeps acknowledged entries when a snapshot arrives while an earlier one is being written', () => {
    const node = receiveSnapshot(new CoreHarness().receive('b', appendOf(1, [0, 0], [])).write(), 5);
    node.receive('b', appendOf(1, [5, 1], [1, 1, 1, 1, 1])).clearSeen();
    receiveSnapshot(node, 8).write();
    const acknowledged = node.sent('append-response').map(({ message }) => message.index);
    expect(Math.max(...acknowledged)).toBe(10);
    expect(node.core.status()).toMatchObject({ lastIndex: 10, durableIndex: 10, commit: 8, applying: 8 });
  });
});

describe('a stalled disk', () => {
  const stall = (node: CoreHarness): CoreHarness =>
    node.step({ type: 'disk', nowMs: node.nowMs, stalled: true, full: false });
  const transfer = (node: CoreHarness, to: string): CoreHarness =>
    node.step({ type: 'transfer', nowMs: node.nowMs, wallMs: 0, to });
  const leader = (): CoreHarness =>
    new CoreHarness().elect().receive('b', ackOf(1, 1)).receive('c', ackOf(1, 1)).clearSeen();
  const staysLeader = (node: CoreHarness): boolean => {
    for (let round = 0; round < 6; round += 1) {
      node.tick(100);
      for (const from of ['b', 'c']) node.receive(from, { type: 'heartbeat-response', term: 1, readSeq: 0 });
    }
    return node.core.status().role === 'leader';
  };

  it('steps down on a disk stall during a transfer to the same voter', () => {
    expect(staysLeader(stall(transfer(leader(), 'b')))).toBe(false);
  });

  it('steps down on a disk stall even if another transfer is requested', () => {
    expect(staysLeader(transfer(stall(leader()), 'c'))).toBe(false);
  });

  it('stays leader if the stalled disk recovers before the transfer times out', () => {
    const node = stall(leader());
    node.step({ type: 'disk', nowMs: node.nowMs, stalled: false, full: false });
    expect(staysLeader(node)).toBe(true);
  });

  it('steps down after winning an election during which its disk stalled', () => {
    const node = new CoreHarness().timeout();
    node.receive('b', { type: 'vote-response', term: 1, pre: true, granted: true }).write();
    stall(node).receive('b', { type: 'vote-response', term: 1, pre: false, granted: true });
    expect(node.core.status().role).toBe('leader');
    expect(staysLeader(node)).toBe(false);
  });
});

describe('a re-elected leader', () => {
  const read = (node: CoreHarness, seq: number): CoreHarness =>
    node.step({ type: 'read-index', nowMs: node.nowMs, seq });

  it('starts a read round immediately for the first read after re-election', () => {
    const node = read(new CoreHarness().elect().receive('b', ackOf(1, 1)), 1);
    node.receive('b', { type: 'heartbeat-response', term: 1, readSeq: 1 });
    expect(node.effects('read-ready').map(({ seq }) => seq)).toEqual([1]);
    node
      .receive('c', appendOf(2, [1, 1], []))
      .write()
      .elect()
      .receive('b', ackOf(3, 2))
      .clearSeen();
    const rounds = read(node, 2).sent('heartbeat');
    expect(sorted(rounds.map(({ to }) => to))).toEqual(['b', 'c']);
    expect(rounds.map(({ message }) => message.readSeq)).toEqual([2, 2]);
  });
});

describe('log time', () => {
  it('does not slew log time for the period in which another replica was leader', () => {
    const node = new CoreHarness();
    const receiveEntry = (index: number): void => {
      const entry = { ...entryOf(index, 1), stampMs: node.nowMs };
      const message = { ...appendOf(1, [index - 1, index - 1 && 1], []), entries: [entry] } as Message;
      node.receive('b', message).write();
    };
    receiveEntry(1);
    node.nowMs += 10 * 86_400_000;
    receiveEntry(2);
    node.clearSeen().timeout();
    node.receive('b', { type: 'vote-response', term: 2, pre: true, granted: true }).write();
    // The wall clock is an hour ahead of log time.
    const wallMs = node.nowMs + 3_600_000;
    const message = { type: 'vote-response', term: 2, pre: false, granted: true } as const;
    node.step({ type: 'receive', nowMs: node.nowMs, wallMs, from: 'b', message });
    const stamps = node.effects('persist').flatMap(({ append }) => append.map(({ stampMs }) => stampMs));
    expect(stamps).toHaveLength(1);
    expect((stamps[0] ?? Infinity) - node.nowMs).toBeLessThan(10);
  });
});
