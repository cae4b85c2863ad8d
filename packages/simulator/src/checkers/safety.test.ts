/** Tests each safety checker with traces that violate its property and traces that do not. */
import { beforeEach, describe, expect, it } from 'vitest';
import { EMPTY_CONF } from '@flotilla/raft';
import type { ConfState, Entry } from '@flotilla/raft';
import type { Message, Operation } from '@flotilla/raft/internals';
import { followsSafely } from './committed.ts';
import { SafetyChecks } from './safety.ts';
import { Violations } from './violations.ts';

const CONF: ConfState = { ...EMPTY_CONF, voters: ['a', 'b', 'c'] };

let violations: Violations;
let checks: SafetyChecks;

beforeEach(() => {
  violations = new Violations(
    () => 0,
    () => undefined,
  );
  const limits = { maxPendingReads: 10, maxPendingProposals: 10, maxUncommittedBytes: 10 };
  checks = new SafetyChecks(violations, CONF, limits);
});

const violated = (): string | undefined => violations.first?.checker;

function u64(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}

function u32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Encodes a hard state as the store does, but without a checksum, which the checkers ignore. */
function hard(term: number, vote: string, lastIndex: number, commit = 0): Operation {
  const text = Buffer.from(vote);
  const value = Buffer.concat([
    u32(0),
    u64(term),
    Buffer.from([0, text.length]),
    text,
    u64(commit),
    u64(1),
    u64(lastIndex),
  ]);
  return { type: 'put', key: Buffer.from('H'), value };
}

function snapshot(index: number, { voters, votersOutgoing, learners, learnersNext, autoLeave }: ConfState): Operation {
  const text = (id: string): Buffer => Buffer.concat([Buffer.from([0, id.length]), Buffer.from(id)]);
  const lists = [voters, votersOutgoing, learners, learnersNext].flatMap((ids) => [u32(ids.length), ...ids.map(text)]);
  const value = Buffer.concat([u32(0), u32(1), u32(1), u64(index), u64(1), ...lists, Buffer.from([autoLeave ? 1 : 0])]);
  return { type: 'put', key: Buffer.from('S'), value };
}

function block(index: number, term: number, options: { prevTerm?: number; data?: string } = {}): Operation {
  const data = Buffer.from(options.data ?? 'x');
  const record = [u32(0), Buffer.from([0, 0]), u64(index), u64(term), u64(0), u64(0), u32(data.length), data];
  const value = Buffer.concat([u32(0), u64(options.prevTerm ?? 0), u32(1), ...record]);
  return { type: 'put', key: Buffer.concat([Buffer.from('L'), u64(index)]), value };
}

const entry = (index: number, term: number): Entry => ({
  index,
  term,
  kind: 0,
  stampMs: 0,
  origin: 'a',
  seq: index,
  data: new Uint8Array(0),
});

/** Makes entry 1 of term 1 durable on these replicas. */
function store(...replicas: string[]): void {
  for (const replica of replicas) checks.durable(replica, [block(1, 1), hard(1, '', 1)]);
}

const send = (from: string, to: string, message: object): void => checks.sent(from, to, message as Message);

describe('election safety', () => {
  it('detects two leaders in the same term', () => {
    checks.role('a', { role: 'leader', term: 3 });
    checks.role('b', { role: 'leader', term: 4 });
    checks.role('b', { role: 'follower', term: 3 });
    expect(violated()).toBeUndefined();
    checks.role('b', { role: 'leader', term: 3 });
    expect(violated()).toBe('election safety');
  });

  it('detects a leader that lacks a committed entry', () => {
    store('a', 'b');
    checks.applied('a', entry(1, 1), 'chain');
    checks.role('b', { role: 'leader', term: 2 });
    expect(violated()).toBeUndefined();
    checks.role('c', { role: 'leader', term: 3 });
    expect(violated()).toBe('leader completeness');
  });

  it('allows a leader of an old term to lack entries committed in later terms', () => {
    store('a', 'b');
    for (const replica of ['a', 'b']) checks.durable(replica, [hard(5, '', 1)]);
    checks.applied('a', entry(1, 1), 'chain');
    checks.role('c', { role: 'leader', term: 4 });
    expect(violated()).toBeUndefined();
  });
});

describe('disks', () => {
  it('detects different entries with the same index and term', () => {
    checks.durable('a', [block(1, 1), hard(1, '', 1)]);
    checks.durable('b', [block(1, 1), hard(1, '', 1)]);
    expect(violated()).toBeUndefined();
    checks.durable('c', [block(1, 1, { data: 'other' }), hard(1, '', 1)]);
    expect(violated()).toBe('log matching');
  });

  it('detects copies of an entry with different preceding terms', () => {
    checks.durable('a', [block(2, 2, { prevTerm: 1 }), hard(2, '', 2)]);
    checks.durable('b', [block(2, 2, { prevTerm: 2 }), hard(2, '', 2)]);
    expect(violated()).toBe('log matching');
  });

  it('detects that a committed entry is overwritten', () => {
    store('a', 'b');
    checks.applied('a', entry(1, 1), 'chain');
    checks.durable('b', [block(1, 2), hard(2, '', 1, 1)]);
    expect(violated()).toBe('committed entries stay');
  });

  it('detects a durable term that decreases', () => {
    checks.durable('a', [hard(5, '', 0)]);
    checks.durable('a', [hard(4, '', 0)]);
    expect(violated()).toBe('durable term');
  });

  it('detects a second vote in the same term', () => {
    checks.durable('a', [hard(5, 'b', 0)]);
    checks.durable('a', [hard(6, 'c', 0)]);
    expect(violated()).toBeUndefined();
    checks.durable('a', [hard(6, 'b', 0)]);
    expect(violated()).toBe('one vote per term');
  });

  it('detects a snapshot of entries that no replica has applied', () => {
    checks.durable('a', [snapshot(9, CONF)]);
    expect(violated()).toBe('snapshots hold only what is committed');
  });

  it('detects a snapshot whose membership is newer than its index', () => {
    const after = { ...CONF, learners: ['d'] };
    // A membership entry: version, no steps, three voters, no outgoing voters, one learner, no next learners,
    // no autoLeave.
    const voters = [0, 3, 0, 1, 97, 0, 1, 98, 0, 1, 99];
    const data = Uint8Array.from([1, 0, 0, ...voters, 0, 0, 0, 1, 0, 1, 100, 0, 0, 0]);
    store('a', 'b');
    for (const id of ['a', 'b']) checks.durable(id, [block(2, 1, { prevTerm: 1 }), hard(1, '', 2)]);
    checks.applied('a', entry(1, 1), 'chain');
    checks.applied('a', { ...entry(2, 1), kind: 1, data }, 'chain 2');
    checks.durable('a', [snapshot(1, CONF)]);
    checks.durable('b', [snapshot(2, after)]);
    expect(violated()).toBeUndefined();
    checks.durable('c', [snapshot(1, after)]);
    expect(violated()).toBe('membership of a snapshot');
  });

  it('reports a log truncation only if the last entry was replaced', () => {
    store('a');
    expect(checks.durable('a', [hard(2, '', 1)])).toBe(false);
    expect(checks.durable('a', [block(1, 2), hard(2, '', 1)])).toBe(true);
  });
});

describe('applying', () => {
  it('detects an applied entry that is durable on only one of three disks', () => {
    store('a');
    checks.applied('a', entry(1, 1), 'chain');
    expect(violated()).toBe('committed is durable on a quorum');
  });

  it('detects a replica that applies a different history', () => {
    store('a', 'b');
    checks.applied('a', entry(1, 1), 'chain');
    checks.applied('b', entry(1, 1), 'chain');
    expect(violated()).toBeUndefined();
    checks.applied('c', entry(1, 1), 'another');
    expect(violated()).toBe('state machine safety');
  });

  it('detects entries that are applied out of order', () => {
    store('a', 'b');
    checks.applied('a', entry(2, 1), 'chain');
    expect(violated()).toBe('applied in order');
  });

  it('detects a restored snapshot that matches no applied state', () => {
    store('a', 'b');
    checks.applied('a', entry(1, 1), 'chain');
    checks.restored('c', 1, 'another');
    expect(violated()).toBe('state machine safety');
  });

  it('detects a session command that takes effect twice', () => {
    const command = { client: 1, seq: 1, op: 'add', key: 'c', value: 1 } as const;
    checks.command('a', entry(1, 1), command, true);
    checks.command('b', entry(1, 1), command, true);
    checks.command('a', entry(2, 1), command, false);
    expect(violated()).toBeUndefined();
    checks.command('a', entry(3, 1), command, true);
    expect(violated()).toBe('exactly once');
  });
});

describe('messages', () => {
  const grant = { type: 'vote-response', term: 2, pre: false, granted: true };

  it('detects a vote that is granted before it is durable', () => {
    checks.durable('a', [hard(2, 'b', 0)]);
    send('a', 'b', grant);
    send('c', 'b', { ...grant, pre: true });
    send('c', 'b', { ...grant, granted: false });
    expect(violated()).toBeUndefined();
    send('a', 'c', grant);
    expect(violated()).toBe('durable before visible');
  });

  it('detects a vote request that is sent before the candidacy is durable', () => {
    send('a', 'b', { type: 'vote', term: 2, pre: false });
    expect(violated()).toBe('durable before visible');
  });

  it('detects an acknowledgment of entries that are not durable', () => {
    store('a');
    send('a', 'b', { type: 'append-response', term: 1, rejected: false, index: 1 });
    send('a', 'b', { type: 'append-response', term: 1, rejected: true, index: 9 });
    expect(violated()).toBeUndefined();
    send('a', 'b', { type: 'append-response', term: 1, rejected: false, index: 2 });
    expect(violated()).toBe('durable before visible');
  });
});

describe('reported status', () => {
  const status = {
    term: 2,
    commit: 5,
    applied: 5,
    lastIndex: 6,
    pendingReads: 0,
    pendingProposals: 0,
    uncommittedBytes: 0,
  };

  it('detects a commit index that decreases without a restart', () => {
    checks.status('a', status);
    checks.started('a');
    checks.status('a', { ...status, commit: 4, applied: 4 });
    expect(violated()).toBeUndefined();
    checks.status('a', { ...status, commit: 3, applied: 3 });
    expect(violated()).toBe('term, commit and applied rise');
  });

  it('detects an applied index above the commit index', () => {
    checks.status('a', { ...status, applied: 6 });
    expect(violated()).toBe('applied ≤ commit ≤ last');
  });

  it('detects pending reads above the limit', () => {
    checks.status('a', { ...status, pendingReads: 11 });
    expect(violated()).toBe('bounded memory');
  });

  it('detects a read index below the commit index', () => {
    checks.read('a', 5, 5);
    expect(violated()).toBeUndefined();
    checks.read('a', 5, 4);
    expect(violated()).toBe('read index');
  });

  it('detects a reported membership that differs from the committed one', () => {
    store('a', 'b');
    checks.applied('a', entry(1, 1), 'chain');
    checks.conf('a', 1, CONF);
    expect(violated()).toBeUndefined();
    checks.conf('b', 1, { ...CONF, voters: ['a', 'b'] });
    expect(violated()).toBe('membership in force');
  });
});

describe('consecutive memberships', () => {
  const joint: ConfState = { ...EMPTY_CONF, voters: ['c', 'd', 'e'], votersOutgoing: CONF.voters };

  it.each([
    { name: 'accepts adding one voter', before: CONF, after: { ...CONF, voters: ['a', 'b', 'c', 'd'] }, safe: true },
    {
      name: 'rejects swapping a voter in one step',
      before: CONF,
      after: { ...CONF, voters: ['a', 'b', 'd'] },
      safe: false,
    },
    { name: 'accepts entering a joint configuration', before: CONF, after: joint, safe: true },
    {
      name: 'accepts leaving a joint configuration',
      before: joint,
      after: { ...EMPTY_CONF, voters: joint.voters },
      safe: true,
    },
    { name: 'rejects leaving a joint configuration for other voters', before: joint, after: CONF, safe: false },
    {
      name: 'rejects a joint configuration with the wrong outgoing voters',
      before: { ...CONF, voters: ['x'] },
      after: joint,
      safe: false,
    },
  ])('$name', ({ before, after, safe }) => {
    expect(followsSafely(before, after)).toBe(safe);
  });
});
