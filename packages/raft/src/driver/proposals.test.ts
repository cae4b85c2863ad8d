/** Tests the results that proposers get, and which proposals are retried. */
import { expect, test } from 'vitest';
import { EntryKind } from '../core/types.ts';
import type { Entry, Term } from '../core/types.ts';
import { DISK_FULL_RETRY_MS } from './limits.ts';
import { Proposals } from './proposals.ts';
import type { Committed } from './proposals.ts';

const VIEW = { leader: null, quorumReachable: true };

function setUp(deadlineMs = 1000): {
  proposals: Proposals;
  submit: (text: string, once?: boolean, onlyInTerm?: Term) => Promise<Committed>;
} {
  const proposals = new Proposals({ self: 'n1#a', firstSeq: 100, commitSeconds: undefined });
  const submit = (text: string, once = false, onlyInTerm?: Term): Promise<Committed> =>
    new Promise((resolve, reject) => {
      const submission = { data: Buffer.from(text), change: null, once, onlyInTerm, startedMs: 0, deadlineMs };
      proposals.submit({ ...submission, resolve, reject });
    });
  return { proposals, submit };
}

function applied(term: Term, seq: number, origin = 'n1#a'): Entry {
  return { index: 7, term, kind: EntryKind.normal, stampMs: 0, origin, seq, data: new Uint8Array(0) };
}

const seqs = (proposals: Proposals): number[] => proposals.take().proposals.map(({ seq }) => seq);

test('resolves a proposal with the result of applying it', async () => {
  const { proposals, submit } = setUp();
  const result = submit('a');
  expect(seqs(proposals)).toEqual([100]);
  proposals.outcomes([{ seq: 100, accepted: true, index: 7, term: 3 }], 1, VIEW);
  proposals.applied(applied(3, 100, 'n2#b'), 'another', 1);
  proposals.applied(applied(3, 100), 'ours', 1);
  await expect(result).resolves.toEqual({ index: 7, term: 3, result: 'ours' });
  expect(proposals.count).toBe(0);
});

test('retries a proposal with a new sequence number if there was no leader', () => {
  const { proposals, submit } = setUp();
  void submit('a');
  expect(seqs(proposals)).toEqual([100]);
  proposals.outcomes([{ seq: 100, accepted: false, refused: 'no-leader' }], 1, VIEW);
  proposals.retry(2, false);
  expect(seqs(proposals)).toEqual([]);
  proposals.retry(2, true);
  expect(seqs(proposals)).toEqual([101]);
});

test('retries a forwarded proposal only after an entry of a later term is applied', () => {
  const { proposals, submit } = setUp();
  void submit('a');
  proposals.take();
  proposals.forwarded([100], 3, true, 1);
  proposals.applied(applied(3, 5, 'n2#b'), null, 1);
  proposals.retry(500, true);
  expect(seqs(proposals)).toEqual([]);
  proposals.applied(applied(4, 0, ''), null, 1);
  proposals.retry(500, true);
  expect(seqs(proposals)).toEqual([101]);
  // A late response to the first attempt is ignored.
  proposals.outcomes([{ seq: 100, accepted: false, refused: 'not-leader' }], 1, VIEW);
  proposals.retry(500, true);
  expect(seqs(proposals)).toEqual([]);
});

test('does not retry a proposal whose term is unknown', async () => {
  const { proposals, submit } = setUp();
  const result = submit('a');
  proposals.take();
  proposals.applied(applied(9, 0, ''), null, 1);
  proposals.retry(500, true);
  expect(seqs(proposals)).toEqual([]);
  proposals.expire(2000, VIEW);
  await expect(result).rejects.toMatchObject({ code: 'UNKNOWN_OUTCOME' });
});

test('does not retry a proposal that has `once` set', async () => {
  const { proposals, submit } = setUp();
  const [refused, lost] = [submit('a', true), submit('b', true)];
  proposals.take();
  proposals.forwarded([101], 3, true, 1);
  proposals.outcomes([{ seq: 100, accepted: false, refused: 'transferring' }], 1, VIEW);
  await expect(refused).rejects.toMatchObject({ code: 'NO_LEADER' });
  proposals.applied(applied(4, 0, ''), null, 1);
  await expect(lost).rejects.toMatchObject({ code: 'NO_LEADER' });
  expect(proposals.count).toBe(0);
});

test('retries a proposal that was never sent', () => {
  const { proposals, submit } = setUp();
  void submit('a');
  proposals.take();
  proposals.forwarded([100], 3, false, 1);
  proposals.retry(500, false);
  expect(seqs(proposals)).toEqual([101]);
});

test('fails a proposal with UNKNOWN_OUTCOME if an installed snapshot may contain it', async () => {
  const { proposals, submit } = setUp();
  const inside = submit('a');
  void submit('b');
  proposals.take();
  proposals.forwarded([100], 3, true, 1);
  proposals.forwarded([101], 5, true, 1);
  proposals.skippedTo(4);
  await expect(inside).rejects.toMatchObject({ code: 'UNKNOWN_OUTCOME' });
  expect(proposals.count).toBe(1);
});

test('fails timed-out proposals with UNKNOWN_OUTCOME, NO_QUORUM or NO_LEADER as appropriate', async () => {
  const { proposals, submit } = setUp();
  const sent = submit('a');
  proposals.take();
  proposals.forwarded([100], 3, true, 1);
  const waiting = submit('b');
  proposals.expire(999, VIEW);
  expect(proposals.count).toBe(2);
  proposals.expire(1000, { leader: null, quorumReachable: false });
  await expect(sent).rejects.toMatchObject({ code: 'UNKNOWN_OUTCOME' });
  await expect(waiting).rejects.toMatchObject({ code: 'NO_QUORUM' });
  const later = submit('c');
  proposals.expire(1000, VIEW);
  await expect(later).rejects.toMatchObject({ code: 'NO_LEADER' });
});

test("retries briefly if the leader's disk is full, then fails with DISK_FULL", async () => {
  const { proposals, submit } = setUp(DISK_FULL_RETRY_MS + 1_000);
  const result = submit('a');
  proposals.take();
  proposals.outcomes([{ seq: 100, accepted: false, refused: 'disk-full' }], 1, VIEW);
  proposals.retry(1, true);
  expect(proposals.take().proposals).toHaveLength(1);
  proposals.outcomes([{ seq: 101, accepted: false, refused: 'disk-full' }], DISK_FULL_RETRY_MS, VIEW);
  await expect(result).rejects.toMatchObject({ code: 'DISK_FULL' });
});

test('fails a proposal with `once` instead of forwarding it after the loss of leadership', async () => {
  const { proposals, submit } = setUp();
  const result = submit('a', true);
  expect(proposals.take(false).proposals).toEqual([]);
  await expect(result).rejects.toMatchObject({ code: 'NO_LEADER' });
});

test('sends a proposal for one term only in that term, also if an external store leads the log', async () => {
  const { proposals, submit } = setUp();
  const outdated = submit('a', true, 3);
  void submit('b', true, 4);
  expect(proposals.take(false, 4).proposals.map(({ seq }) => seq)).toEqual([101]);
  await expect(outdated).rejects.toMatchObject({ code: 'NO_LEADER' });
});
