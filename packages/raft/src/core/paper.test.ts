/**
 * Tests the core against "In Search of an Understandable Consensus Algorithm" (extended version), section by section,
 * and against Ongaro's thesis (§3.10 transfer, §4 membership, §6.4 reads, §9.6 pre-vote). Scenarios with several
 * replicas are in testdata/. Client sessions (§8) belong to the state machine and are not covered.
 */
import { describe, expect, it } from 'vitest';
import { ackOf, appendOf, entryOf, CoreHarness, voteOf } from '../testing/core-harness.ts';
import { encodeConfEntry } from './conf-change.ts';
import type { Message } from './messages.ts';
import { EntryKind } from './types.ts';

const status = (node: CoreHarness) => node.core.status();
const higherTermMessages: Message[] = [
  appendOf(3, [0, 0], []),
  { type: 'heartbeat', term: 3, commit: 0, readSeq: 0 },
  voteOf(3, [9, 9], { transfer: true }),
  { type: 'vote-response', term: 3, pre: false, granted: false },
  ackOf(3, 0),
];

describe('§5.1 terms', () => {
  it.each(higherTermMessages.map((message) => [message.type, message] as const))(
    'adopts a higher term from a %s message and steps down',
    (_, message) => {
      const node = new CoreHarness().elect();
      expect(status(node)).toMatchObject({ role: 'leader', term: 1 });
      node.receive('c', message);
      expect(status(node)).toMatchObject({ role: 'follower', term: 3 });
    },
  );

  it('rejects an append with a stale term', () => {
    const node = new CoreHarness({ hard: { term: 5 } }).clearSeen();
    node.receive('b', appendOf(4, [0, 0], [4])).write();
    expect(status(node)).toMatchObject({ term: 5, lastIndex: 0, leader: null });
    expect(node.sent('append-response')[0]?.message).toMatchObject({ term: 5, rejected: true });
  });

  it('persists the term and vote before sending a vote response', () => {
    const node = new CoreHarness().clearSeen().receive('b', voteOf(2, [0, 0]));
    expect(node.sent('vote-response')).toEqual([]);
    expect(node.effects('persist').at(-1)?.hard).toMatchObject({ term: 2, vote: 'b' });
    expect(node.write().sent('vote-response')).toHaveLength(1);
  });
});

describe('§5.2 leader election', () => {
  it('starts as a follower and stays one while it receives heartbeats', () => {
    const node = new CoreHarness({ hard: { term: 1 } });
    expect(status(node).role).toBe('follower');
    for (let round = 0; round < 30; round += 1) {
      node.tick(100).receive('b', { type: 'heartbeat', term: 1, commit: 0, readSeq: 0 });
    }
    expect(status(node)).toMatchObject({ role: 'follower', term: 1, leader: 'b' });
  });

  it('sends heartbeats to all members, including learners', () => {
    const node = new CoreHarness({ learners: ['z'] }).elect().clearSeen().tick(100);
    expect(node.sent('heartbeat').map(({ to }) => to)).toEqual(['b', 'c', 'z']);
  });

  it('increments its term, votes for itself and requests votes on becoming a candidate', () => {
    const node = new CoreHarness({ hard: { term: 4 } }).timeout();
    node.clearSeen().receive('b', { type: 'vote-response', term: 5, pre: true, granted: true });
    expect(status(node)).toMatchObject({ role: 'candidate', term: 5, vote: 'a' });
    expect(
      node
        .write()
        .sent('vote')
        .map(({ to }) => to),
    ).toEqual(['b', 'c']);
  });

  it('wins an election with a majority, counting its own vote only once it is durable', () => {
    const node = new CoreHarness({ voters: ['a', 'b', 'c', 'd', 'e'] }).timeout();
    for (const id of ['b', 'c']) node.receive(id, { type: 'vote-response', term: 1, pre: true, granted: true });
    for (const id of ['b', 'c']) node.receive(id, { type: 'vote-response', term: 1, pre: false, granted: true });
    expect(status(node).role).toBe('candidate');
    expect(status(node.write()).role).toBe('leader');
  });

  it('counts a duplicated vote only once', () => {
    const node = new CoreHarness({ voters: ['a', 'b', 'c', 'd', 'e'] }).timeout();
    for (let round = 0; round < 3; round += 1) {
      node.receive('b', { type: 'vote-response', term: 1, pre: true, granted: true });
    }
    expect(status(node).role).toBe('pre-candidate');
  });

  it('votes only for the first candidate of a term, and repeats that vote on request', () => {
    const node = new CoreHarness().receive('b', voteOf(1, [0, 0])).clearSeen();
    node
      .receive('c', voteOf(1, [0, 0]))
      .receive('b', voteOf(1, [0, 0]))
      .write();
    const responses = node.sent('vote-response').map(({ to, message }) => `${to} ${message.granted}`);
    expect(responses.sort()).toEqual(['b true', 'b true', 'c false']);
  });

  it('remembers its vote after a restart', () => {
    const node = new CoreHarness({ hard: { term: 2, vote: 'b' } })
      .clearSeen()
      .receive('c', voteOf(2, [0, 0]))
      .write();
    expect(node.sent('vote-response')[0]?.message.granted).toBe(false);
  });

  it('reverts from candidate to follower on an append from a leader of the same term', () => {
    const node = new CoreHarness().timeout().receive('b', { type: 'vote-response', term: 1, pre: true, granted: true });
    node.receive('c', appendOf(1, [0, 0], []));
    expect(status(node)).toMatchObject({ role: 'follower', leader: 'c' });
  });

  it('spreads election timeouts over the whole range', () => {
    const times = new Set<number>();
    for (let seed = 1; seed <= 60; seed += 1) {
      const node = new CoreHarness({ seed, hard: { term: 1 } });
      node.timeout();
      expect(node.nowMs).toBeGreaterThanOrEqual(400);
      expect(node.nowMs).toBeLessThanOrEqual(800);
      times.add(node.nowMs);
    }
    expect(times.size).toBeGreaterThan(30);
    expect(Math.min(...times)).toBeLessThan(450);
    expect(Math.max(...times)).toBeGreaterThan(750);
  });

  it('uses a shorter election timeout if the cluster never had a leader', () => {
    expect(new CoreHarness().timeout().nowMs).toBeLessThanOrEqual(200);
  });
});

describe('§5.3 log replication', () => {
  it('sends new entries to all followers in parallel with its own write', () => {
    const node = new CoreHarness().elect().receive('b', ackOf(1, 1)).receive('c', ackOf(1, 1)).clearSeen().propose(2);
    const sent = node.sent('append').map(({ to, message }) => `${to} ${message.entries.map(({ index }) => index)}`);
    expect(sent).toEqual(['b 2,3', 'c 2,3']);
    expect(node.effects('persist')).toHaveLength(1);
  });

  it('commits an entry once a majority has it on disk', () => {
    const node = new CoreHarness().elect();
    expect(status(node).commit).toBe(0);
    expect(status(node.receive('b', ackOf(1, 1))).commit).toBe(1);
  });

  it("counts the leader's own copy toward the quorum only once it is durable", () => {
    const node = new CoreHarness({ voters: ['a', 'b', 'c', 'd', 'e'] }).timeout();
    for (const id of ['b', 'c']) node.receive(id, { type: 'vote-response', term: 1, pre: true, granted: true });
    for (const id of ['b', 'c']) node.receive(id, { type: 'vote-response', term: 1, pre: false, granted: true });
    node.write().write().receive('b', ackOf(1, 1)).receive('c', ackOf(1, 1));
    node.propose(1).receive('b', ackOf(1, 2)).receive('c', ackOf(1, 2));
    expect(status(node).commit).toBe(1);
    expect(status(node.write()).commit).toBe(2);
  });

  it('learns the commit index from the next append and applies entries in order', () => {
    const node = new CoreHarness()
      .receive('b', appendOf(1, [0, 0], [1, 1]))
      .write()
      .clearSeen();
    node.receive('b', appendOf(1, [2, 1], [], 2));
    expect(node.effects('apply').flatMap(({ entries }) => [...entries].map(({ index }) => index))).toEqual([1, 2]);
  });

  it('rejects an append that does not match its log, with a hint', () => {
    const node = new CoreHarness({ terms: [1, 1, 2, 2, 2] }).clearSeen().receive('b', appendOf(4, [5, 3], [4]));
    expect(node.sent('append-response')[0]?.message).toMatchObject({
      rejected: true,
      index: 5,
      hintIndex: 5,
      hintTerm: 2,
    });
    node.clearSeen().receive('b', appendOf(4, [4, 1], [4]));
    expect(node.sent('append-response')[0]?.message).toMatchObject({
      rejected: true,
      index: 4,
      hintIndex: 2,
      hintTerm: 1,
    });
  });

  it('skips a whole term of conflicting entries after a rejection', () => {
    const node = new CoreHarness({ terms: [1, 1, 1, 5, 5, 5, 5], hard: { term: 5 } }).elect().clearSeen();
    const rejection = {
      type: 'append-response',
      term: 6,
      rejected: true,
      index: 7,
      hintIndex: 6,
      hintTerm: 3,
    } as const;
    node.receive('b', { ...rejection, digestIndex: 0, digest: '' });
    expect(node.sent('append')[0]?.message).toMatchObject({ prevIndex: 3, prevTerm: 1 });
  });

  it('truncates conflicting entries in the same write that replaces them', () => {
    const node = new CoreHarness({ terms: [1, 1, 2, 2] }).clearSeen().receive('b', appendOf(3, [2, 1], [3]));
    const write = node.effects('persist')[0];
    expect(write?.truncateFrom).toBe(3);
    expect(write?.append.map(({ index, term }) => [index, term])).toEqual([[3, 3]]);
    expect(status(node).lastIndex).toBe(3);
  });

  it('does not truncate the log on a late, shorter append', () => {
    const node = new CoreHarness({ hard: { term: 1 } }).receive('b', appendOf(1, [0, 0], [1, 1, 1])).clearSeen();
    node.receive('b', appendOf(1, [0, 0], [1]));
    expect(status(node).lastIndex).toBe(3);
    expect(node.effects('persist')[0]?.truncateFrom).toBeNull();
  });

  it('sends an acknowledgement only after the write completes', () => {
    const node = new CoreHarness().clearSeen().receive('b', appendOf(1, [0, 0], [1]));
    expect(node.sent('append-response')).toEqual([]);
    expect(node.write().sent('append-response')[0]?.message).toMatchObject({ rejected: false, index: 1 });
  });

  it('ignores appends with a gap or decreasing terms', () => {
    const node = new CoreHarness({ terms: [1] });
    const hole: Message = appendOf(2, [1, 1], [2, 1]);
    expect(status(node.receive('b', hole)).lastIndex).toBe(1);
    const gap: Message = {
      type: 'append',
      term: 2,
      prevIndex: 1,
      prevTerm: 1,
      entries: [entryOf(2, 2), entryOf(4, 2)],
      commit: 0,
    };
    expect(status(node.receive('b', gap))).toMatchObject({ lastIndex: 1, halted: false });
  });
});

describe('§5.4 safety', () => {
  it.each([
    ['denies a vote to a longer log with an older last term', [1, 2], [5, 1], false],
    ['grants a vote to an equally long log with the same last term', [1, 1], [2, 1], true],
    ['denies a vote to a shorter log with the same last term', [1, 1], [1, 1], false],
    ['grants a vote to a shorter log with a newer last term', [1, 1], [1, 2], true],
  ] as const)('§5.4.1 %s', (_, terms, last, granted) => {
    const node = new CoreHarness({ terms }).clearSeen().receive('b', voteOf(9, last)).write();
    expect(node.sent('vote-response')[0]?.message.granted).toBe(granted);
  });

  it('§5.4.2 commits entries of an earlier term only together with one of the current term', () => {
    const node = new CoreHarness({ terms: [1, 2], hard: { term: 2 } }).elect();
    expect(status(node.receive('b', ackOf(3, 2)).receive('c', ackOf(3, 2))).commit).toBe(0);
    expect(status(node.receive('b', ackOf(3, 3))).commit).toBe(3);
  });

  it("advances the commit index only as far as the log is known to match the leader's", () => {
    const node = new CoreHarness({ terms: [1, 1, 1] });
    node.receive('b', { type: 'heartbeat', term: 2, commit: 3, readSeq: 0 });
    expect(status(node).commit).toBe(0);
    expect(status(node.receive('b', appendOf(2, [2, 1], [], 3))).commit).toBe(2);
  });
});

describe('§5.5, §7 crashes and snapshots', () => {
  it('acknowledges a duplicated append twice and stores it once', () => {
    const node = new CoreHarness();
    for (let round = 0; round < 2; round += 1) node.receive('b', appendOf(1, [0, 0], [1, 1])).write();
    expect(status(node).lastIndex).toBe(2);
    expect(node.sent('append-response').map(({ message }) => message.index)).toEqual([2, 2]);
    expect(node.effects('persist').at(-1)?.barrier).toBe(true);
  });

  it('keeps the log when it receives a snapshot that the log already covers', () => {
    const node = new CoreHarness({ terms: [1, 1, 1], hard: { term: 1 } }).clearSeen();
    const conf = status(node).conf;
    const meta = { index: 2, term: 1, conf, digest: '', sizeBytes: 0 };
    node.step({ type: 'snapshot-received', nowMs: 0, from: 'b', term: 1, meta });
    expect(status(node)).toMatchObject({ commit: 2, lastIndex: 3, firstIndex: 1 });
    expect(node.effects('persist').every(({ installSnapshot }) => installSnapshot === null)).toBe(true);
  });

  it('replaces the log with a newer snapshot and restores it before applying later entries', () => {
    const node = new CoreHarness({ terms: [1, 1] }).clearSeen();
    const conf = { ...status(node).conf, voters: ['a', 'x', 'y'] };
    const meta = { index: 9, term: 2, conf, digest: 'd', sizeBytes: 1 };
    node.step({ type: 'snapshot-received', nowMs: 0, from: 'b', term: 2, meta });
    node.receive('b', appendOf(2, [9, 2], [2], 10));
    expect(node.effects('restore')).toEqual([]);
    node.write();
    const order = node.seen.filter(({ type }) => type === 'restore' || type === 'apply').map(({ type }) => type);
    expect(order).toEqual(['restore', 'apply']);
    expect(status(node)).toMatchObject({ firstIndex: 10, lastIndex: 10, applying: 10, conf });
    expect(node.effects('conf')).toEqual([{ type: 'conf', index: 9, conf }]);
  });
});

describe('§6 of the thesis and §8 of the paper: reads and the first entry', () => {
  it("§8 appends a no-op at the start of a leader's term", () => {
    const write = new CoreHarness({ terms: [1] })
      .elect()
      .effects('persist')
      .findLast(({ append }) => append.length > 0);
    expect(write?.append).toMatchObject([{ index: 2, term: 2, kind: 2 }]);
  });

  it('§6.4 serves a read only after a commit in the current term and confirmation by a quorum', () => {
    const node = new CoreHarness({ terms: [1] }).elect().clearSeen();
    node.step({ type: 'read-index', nowMs: node.nowMs, seq: 7 });
    const round = node.sent('heartbeat')[0]?.message.readSeq ?? 0;
    node.receive('b', { type: 'heartbeat-response', term: 2, readSeq: round });
    expect(node.effects('read-ready')).toEqual([]);
    node.receive('b', ackOf(2, 2));
    expect(node.effects('read-ready')).toEqual([{ type: 'read-ready', seq: 7, index: 2 }]);
  });

  it('§6.4 does not confirm a read with a response to an earlier round', () => {
    const node = new CoreHarness().elect().receive('b', ackOf(1, 1)).clearSeen();
    node.step({ type: 'read-index', nowMs: node.nowMs, seq: 7 });
    const round = node.sent('heartbeat')[0]?.message.readSeq ?? 0;
    node.receive('b', { type: 'heartbeat-response', term: 1, readSeq: round - 1 });
    expect(node.effects('read-ready')).toEqual([]);
    node.receive('b', { type: 'heartbeat-response', term: 1, readSeq: round });
    expect(node.effects('read-ready')).toHaveLength(1);
  });
});

describe('§3.10, §4 and §9.6 of the thesis', () => {
  it('§3.10 starts an election without pre-vote on TimeoutNow', () => {
    const node = new CoreHarness({ hard: { term: 1 } }).receive('b', { type: 'timeout-now', term: 1 }).write();
    expect(status(node)).toMatchObject({ role: 'candidate', term: 2 });
    expect(node.sent('vote').map(({ to }) => to)).toEqual(['b', 'c']);
    expect(node.sent('vote').every(({ message }) => message.transfer && !message.pre)).toBe(true);
  });

  it('§4.2.3 ignores vote requests after recent leader contact, except for a transfer', () => {
    const node = new CoreHarness({ hard: { term: 1 } }).receive('b', appendOf(1, [0, 0], [])).clearSeen();
    node.receive('c', voteOf(2, [9, 9])).write();
    expect(node.sent('vote-response')).toEqual([]);
    expect(status(node).term).toBe(1);
    node.receive('c', voteOf(2, [9, 9], { transfer: true })).write();
    expect(node.sent('vote-response')[0]?.message.granted).toBe(true);
  });

  it('§4.1 rejects a membership change until the no-op and the previous change are applied', () => {
    const node = new CoreHarness().elect().clearSeen();
    const change = { steps: [{ op: 'add-learner', id: 'd' }], context: new Uint8Array(0) } as const;
    const proposeChange = (seq: number) =>
      node.step({ type: 'propose-conf', nowMs: node.nowMs, wallMs: 0, seq, change });
    proposeChange(1);
    node.receive('b', ackOf(1, 1));
    proposeChange(2);
    proposeChange(3);
    expect(node.effects('proposed').flatMap(({ outcomes }) => outcomes)).toMatchObject([
      { seq: 1, refused: 'conf-pending' },
      { seq: 2, accepted: true },
      { seq: 3, refused: 'conf-pending' },
    ]);
  });

  it('§4.1 does not campaign while a committed membership change is unapplied (etcd#7625)', () => {
    const node = new CoreHarness({ hard: { term: 1 } });
    const change = { steps: [{ op: 'add-voter', id: 'd' }], context: new Uint8Array(0) } as const;
    const conf = { ...status(node).conf, voters: ['a', 'b', 'c', 'd'] };
    const entry = { ...entryOf(1, 1, encodeConfEntry({ change, conf })), kind: EntryKind.conf };
    node.receive('b', { type: 'append', term: 1, prevIndex: 0, prevTerm: 0, entries: [entry], commit: 1 });
    expect(status(node.timeout())).toMatchObject({ role: 'follower', commit: 1, applying: 0, leader: null });
    expect(status(node.write().timeout())).toMatchObject({ role: 'pre-candidate', conf });
  });

  it('§9.6 grants pre-votes without changing the term, the vote or the disk', () => {
    const node = new CoreHarness({ hard: { term: 1 } }).clearSeen();
    node.receive('b', voteOf(2, [0, 0], { pre: true })).receive('c', voteOf(2, [0, 0], { pre: true }));
    expect(node.sent('vote-response').map(({ message }) => message.granted)).toEqual([true, true]);
    expect(node.effects('persist')).toEqual([]);
    expect(status(node)).toMatchObject({ term: 1, vote: null });
  });
});
