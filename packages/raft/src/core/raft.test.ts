/** Tests for behavior beyond the paper: limits, rejections, disk and event loop stalls, divergence and halting. */
import { describe, expect, it } from 'vitest';
import { ackOf, appendOf, entryOf, CoreHarness, type CoreHarnessOptions } from '../testing/core-harness.ts';
import { resolveConfig } from './config.ts';
import { createCore } from './raft.ts';
import { EMPTY_CONF } from './types.ts';

const leader = (options: CoreHarnessOptions = {}): CoreHarness => {
  const node = new CoreHarness(options).elect();
  return node.receive('b', ackOf(node.core.status().term, 1)).clearSeen();
};

const outcomes = (node: CoreHarness): string[] =>
  node
    .effects('proposed')
    .flatMap((effect) => effect.outcomes.map((outcome) => (outcome.accepted ? 'accepted' : outcome.refused)));

describe('limits', () => {
  it('limits uncommitted bytes and frees them on commit', () => {
    const node = leader({ config: { maxUncommittedBytes: 1000 } }).propose(3, 400);
    expect(outcomes(node)).toEqual(['accepted', 'accepted', 'overloaded']);
    node.write().receive('b', ackOf(1, 3)).clearSeen().propose(1, 400);
    expect(outcomes(node)).toEqual(['accepted']);
    expect(node.core.status().uncommittedBytes).toBe(464);
  });

  it('accepts one oversized proposal if nothing else is uncommitted', () => {
    expect(outcomes(leader({ config: { maxUncommittedBytes: 1000 } }).propose(2, 5000))).toEqual([
      'accepted',
      'overloaded',
    ]);
  });

  it('rejects proposals while the state machine lags too far behind', () => {
    const node = leader({ config: { maxUnappliedEntries: 3 } })
      .propose(4)
      .write()
      .receive('b', ackOf(1, 5))
      .clearSeen();
    expect(outcomes(node.propose(1))).toEqual(['overloaded']);
    node.step({ type: 'applied', nowMs: node.nowMs, wallMs: 0, index: 5, digest: '' });
    expect(outcomes(node.clearSeen().propose(1))).toEqual(['accepted']);
  });

  it('rejects reads when the read queue is full', () => {
    const node = leader({ config: { maxPendingReads: 2 } });
    for (const seq of [1, 2, 3]) node.step({ type: 'read-index', nowMs: node.nowMs, seq });
    expect(node.effects('read-failed')).toEqual([{ type: 'read-failed', seq: 3, refused: 'overloaded' }]);
  });

  it('splits appends by size and stops sending when the in-flight window is full', () => {
    const node = leader({ config: { maxAppendBytes: 300, maxInflightBytes: 600 } });
    node.receive('c', ackOf(1, 1)).clearSeen().propose(10, 100);
    const toB = node.sent('append').filter(({ to }) => to === 'b');
    expect(toB.map(({ message }) => message.entries.length)).toEqual([1, 1, 1, 1]);
    node.clearSeen().write().receive('b', ackOf(1, 3));
    expect(node.sent('append').filter(({ to }) => to === 'b')).toHaveLength(2);
  });

  it('reports all contradictory settings in one error', () => {
    expect(() => resolveConfig({ heartbeatMs: 500, electionMinMs: 400, electionMaxMs: 300 })).toThrow(
      /electionMinMs \(400\).*electionMaxMs \(300\).*heartbeatMs \(500\)/,
    );
  });
});

describe('failed requests', () => {
  it('rejects proposals and reads if there is no leader', () => {
    const node = new CoreHarness().clearSeen().propose(1).step({ type: 'read-index', nowMs: 0, seq: 1 });
    expect(outcomes(node)).toEqual(['no-leader']);
    expect(node.effects('read-failed')).toMatchObject([{ refused: 'no-leader' }]);
  });

  it('fails pending reads when the leader steps down after losing its quorum', () => {
    const node = leader().step({ type: 'read-index', nowMs: 0, seq: 1 });
    for (let round = 0; round < 20; round += 1) node.tick(100);
    expect(node.core.status()).toMatchObject({ role: expect.not.stringMatching('leader'), quorum: false });
    expect(node.effects('read-failed')).toMatchObject([{ seq: 1, refused: 'no-quorum' }]);
  });

  it('fails a forwarded read if the leader changes or does not respond', () => {
    const node = new CoreHarness().receive('b', appendOf(1, [0, 0], [])).clearSeen();
    node.step({ type: 'read-index', nowMs: node.nowMs, seq: 1 });
    node.receive('c', appendOf(2, [0, 0], []));
    expect(node.effects('read-failed')).toMatchObject([{ seq: 1, refused: 'no-leader' }]);
    node.clearSeen().step({ type: 'read-index', nowMs: node.nowMs, seq: 2 });
    for (let round = 0; round < 10; round += 1) {
      node.receive('c', { type: 'heartbeat', term: 2, commit: 0, readSeq: 0 }).tick(100);
    }
    expect(node.effects('read-failed')).toMatchObject([{ seq: 2, refused: 'no-quorum' }]);
  });
});

describe('forwarded requests', () => {
  const proposals = [{ seq: 7, data: new Uint8Array(0) }];
  const change = { steps: [{ op: 'add-learner', id: 'd' }], context: new Uint8Array(0) } as const;

  it('rejects forwarded requests that were sent in an earlier term', () => {
    const node = leader({ hard: { term: 4 } });
    node.receive('b', { type: 'forward', term: 4, proposals });
    node.receive('b', { type: 'forward-conf', term: 4, seq: 8, change });
    node.receive('b', { type: 'forward', term: 5, proposals });
    const results = node.sent('forward-response').flatMap(({ message }) => message.results);
    expect(results.map(({ seq, refused }) => [seq, refused])).toEqual([
      [7, 'not-leader'],
      [8, 'not-leader'],
      [7, null],
    ]);
  });
});

describe('delayed commit notification', () => {
  const sentCommits = (node: CoreHarness): string[] =>
    node.sent('append').map(({ to, message }) => `${to}:${message.commit}`);
  const delayed = (): CoreHarness => leader({ config: { commitDelayMs: 2 } });

  it('piggybacks the commit index on the next entries', () => {
    const node = delayed()
      .receive('c', ackOf(1, 1))
      .clearSeen()
      .propose(1)
      .write()
      .clearSeen()
      .receive('b', ackOf(1, 2));
    expect(node.core.status().commit).toBe(2);
    expect(sentCommits(node)).toEqual([]);
    node.propose(1);
    expect(sentCommits(node)).toEqual(['b:2', 'c:2']);
    expect(sentCommits(node.clearSeen().tick(2))).toEqual([]);
  });

  it('sends the commit index on its own if no entries follow in time', () => {
    const node = delayed()
      .receive('c', ackOf(1, 1))
      .clearSeen()
      .propose(1)
      .write()
      .clearSeen()
      .receive('b', ackOf(1, 2));
    expect(node.effects('wake-at').map(({ atMs }) => atMs)).toEqual([node.nowMs + 2]);
    expect(sentCommits(node.tick(2))).toEqual(['b:2', 'c:2']);
    expect(sentCommits(node.clearSeen().tick(2))).toEqual([]);
  });

  it('sends the commit index immediately to the replica that made the proposal', () => {
    const node = delayed().receive('c', ackOf(1, 1)).clearSeen();
    node
      .receive('c', { type: 'forward', term: 1, proposals: [{ seq: 7, data: new Uint8Array(1) }] })
      .write()
      .clearSeen();
    expect(sentCommits(node.receive('b', ackOf(1, 2)))).toEqual(['c:2']);
  });

  it('never delays the commit index of a membership change', () => {
    const node = delayed().receive('c', ackOf(1, 1)).clearSeen();
    const change = { steps: [{ op: 'add-learner', id: 'd' }], context: new Uint8Array(0) } as const;
    node.step({ type: 'propose-conf', nowMs: node.nowMs, wallMs: 0, seq: 1, change }).write().clearSeen();
    expect(sentCommits(node.receive('b', ackOf(1, 2))).slice(0, 2)).toEqual(['b:2', 'c:2']);
  });
});

describe('disk and event loop', () => {
  it('rejects proposals on a full disk, and transfers leadership or steps down on a stalled one', () => {
    const node = leader();
    node.step({ type: 'disk', nowMs: node.nowMs, stalled: false, full: true }).propose(1);
    expect(outcomes(node)).toEqual(['disk-full']);
    node.step({ type: 'disk', nowMs: node.nowMs, stalled: true, full: false });
    expect(node.sent('timeout-now').map(({ to }) => to)).toEqual(['b']);
    node.tick(400);
    expect(node.core.status()).toMatchObject({ role: 'follower', leader: null });
  });

  it('keeps the probe position when the link to a follower breaks', () => {
    const node = new CoreHarness({ terms: [1, 1, 1] }).elect().clearSeen();
    node.step({ type: 'link-down', nowMs: node.nowMs, peer: 'c', reset: false });
    node.step({ type: 'link-up', nowMs: node.nowMs, peer: 'c' });
    const probes = node.sent('append').filter(({ to }) => to === 'c');
    expect(probes.map(({ message }) => message.prevIndex)).toEqual([3]);
  });

  it('does not campaign while its disk is stalled', () => {
    const node = new CoreHarness().step({ type: 'disk', nowMs: 0, stalled: true, full: false });
    for (let round = 0; round < 20; round += 1) node.tick(100);
    expect(node.core.status().role).toBe('follower');
  });

  it('persists the commit index on its own if no other write carries it', () => {
    const node = leader().write().clearSeen();
    for (let round = 0; round < 5; round += 1) node.tick(100);
    expect(node.effects('persist').map(({ hard, append }) => [hard.commit, append.length])).toEqual([[1, 0]]);
  });

  const stampsOf = (node: CoreHarness): number[] =>
    node.effects('persist').flatMap(({ append }) => append.map(({ stampMs }) => stampMs));
  const proposeAt = (node: CoreHarness, nowMs: number, wallMs: number): CoreHarness =>
    node.step({ type: 'propose', nowMs, wallMs, proposals: [{ seq: nowMs, data: new Uint8Array(0) }] });

  it("advances log time steadily when the leader's wall clock jumps", () => {
    const node = leader().clearSeen();
    proposeAt(node, 1_000, 5_000_000);
    proposeAt(node, 2_000, 5_001_000 + 3_600_000);
    proposeAt(node, 3_000, 10);
    const [first = 0, second = 0, third = 0] = stampsOf(node);
    // Each step is one second, plus up to half a millisecond of slew toward the wall clock.
    expect([second - first, third - second].every((ms) => ms >= 999 && ms <= 1_001)).toBe(true);
  });

  it('continues log time on a new leader instead of using its wall clock', () => {
    const node = new CoreHarness();
    const entry = {
      index: 1,
      term: 1,
      kind: 0,
      stampMs: 7_000_000,
      origin: '',
      seq: 0,
      data: new Uint8Array(0),
    } as const;
    node.receive('b', { type: 'append', term: 1, prevIndex: 0, prevTerm: 0, entries: [entry], commit: 0 }).write();
    const receivedAtMs = node.nowMs;
    node.clearSeen().timeout();
    node.receive('b', { type: 'vote-response', term: 2, pre: true, granted: true }).write();
    node.receive('b', { type: 'vote-response', term: 2, pre: false, granted: true });
    const [stamp = 0] = stampsOf(node);
    expect(stamp).toBeGreaterThanOrEqual(7_000_000);
    expect(stamp - 7_000_000).toBeLessThanOrEqual(node.nowMs - receivedAtMs);
  });

  it('uses whole milliseconds for timestamps, so that the leader applies the same value as its followers', () => {
    const node = new CoreHarness().clearSeen().timeout();
    node.receive('b', { type: 'vote-response', term: 1, pre: true, granted: true });
    node.receive('b', { type: 'vote-response', term: 1, pre: false, granted: true });
    // The self-vote becomes durable at a fractional millisecond, in an event that has no wall clock.
    node.nowMs += 0.25;
    node.write();
    const stamps = node.effects('persist').flatMap(({ append }) => append.map(({ stampMs }) => stampMs));
    expect(stamps).toHaveLength(1);
    expect(stamps.every(Number.isInteger)).toBe(true);
  });
});

describe('divergence', () => {
  const report = (index: number, digest: string) =>
    ({ ...ackOf(1, 1), digestIndex: index, digest }) as ReturnType<typeof ackOf>;
  const checkpoint = (node: CoreHarness, digest: string): CoreHarness =>
    node.step({ type: 'applied', nowMs: node.nowMs, wallMs: 0, index: 1, digest });

  it('reports no divergence if the digests are equal', () => {
    const node = checkpoint(leader(), 'x').receive('b', report(1, 'x')).receive('c', report(1, 'x'));
    expect(node.effects('diverged')).toEqual([]);
  });

  it("reports a diverged replica once, even if its digest arrives before the leader's", () => {
    const node = leader().receive('b', report(1, 'y')).receive('c', report(1, 'x'));
    checkpoint(node, 'x').receive('b', report(1, 'y'));
    expect(node.effects('diverged')).toEqual([{ type: 'diverged', replica: 'b', index: 1, ours: 'x', theirs: 'y' }]);
  });

  it('reports the leader as diverged if a majority disagrees with it', () => {
    const node = checkpoint(leader(), 'x').receive('b', report(1, 'y')).receive('c', report(1, 'y'));
    expect(node.effects('diverged')).toEqual([{ type: 'diverged', replica: 'a', index: 1, ours: 'x', theirs: 'y' }]);
  });
});

describe('halting and determinism', () => {
  it('emits one halt on an invariant violation and no effects afterwards', () => {
    const options = { config: {}, seed: 1, mayVote: true, nowMs: 0, wallMs: 0 };
    const recovered = {
      hard: { term: 1, vote: null, commit: 1 },
      snapshot: null,
      entries: [entryOf(1, 1)],
      firstIndex: 1,
      conf: { ...EMPTY_CONF, voters: ['a', 'b', 'c'] },
    };
    const core = createCore({ self: 'a', recovered, ...options });
    const message = appendOf(1, [0, 0], []);
    const from = (id: string) => core.step({ type: 'receive', nowMs: 1, wallMs: 1, from: id, message });
    expect(from('b').some(({ type }) => type === 'halt')).toBe(false);
    // A second leader in the same term violates election safety.
    expect(from('c')).toEqual([{ type: 'halt', reason: 'invariant in receive: one leader per term' }]);
    expect(from('b')).toEqual([]);
    expect(core.status().halted).toBe(true);
  });

  it('refuses to start as a voter from inconsistent recovered state', () => {
    const recovered = {
      hard: { term: 1, vote: null, commit: 5 },
      snapshot: null,
      entries: [],
      firstIndex: 1,
      conf: EMPTY_CONF,
    };
    const options = { self: 'a', seed: 1, recovered, nowMs: 0, wallMs: 0 };
    expect(() => createCore({ ...options, mayVote: true })).toThrow('beyond the log');
    expect(createCore({ ...options, mayVote: false }).status().commit).toBe(0);
  });

  it('produces the same effects for the same events', () => {
    const run = (): string => {
      const node = leader().propose(3).write().receive('b', ackOf(1, 4)).tick(100);
      return JSON.stringify(node.seen);
    };
    expect(run()).toBe(run());
  });
});
