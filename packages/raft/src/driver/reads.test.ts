/** Tests how reads share ReadIndex rounds, wait for entries to be applied, and fail. */
import { expect, test } from 'vitest';
import { raftError } from './pending.ts';
import { Reads } from './reads.ts';

const VIEW = { leader: null, quorumReachable: true };

function setUp(): { reads: Reads; submit: () => Promise<number> } {
  const reads = new Reads(10);
  const submit = (): Promise<number> =>
    new Promise((resolve, reject) => reads.submit({ resolve, reject, deadlineMs: 1000 }));
  return { reads, submit };
}

test('shares a round between reads of the same turn and starts a new one for a later read', async () => {
  const { reads, submit } = setUp();
  const [a, b] = [submit(), submit()];
  expect(reads.take(0)).toBe(10);
  const c = submit();
  expect(reads.take(0)).toBe(11);
  expect(reads.take(0)).toBeNull();
  reads.ready(10, 5, 9);
  await expect(Promise.all([a, b])).resolves.toEqual([5, 5]);
  reads.ready(11, 7, 9);
  await expect(c).resolves.toBe(7);
});

test('resolves a confirmed read only after its index is applied locally', async () => {
  const { reads, submit } = setUp();
  let resolvedIndex = 0;
  const read = submit().then((index) => {
    resolvedIndex = index;
  });
  reads.take(0);
  reads.ready(10, 5, 3);
  reads.applied(4);
  await Promise.resolve();
  expect(resolvedIndex).toBe(0);
  reads.applied(6);
  await read;
  expect(resolvedIndex).toBe(5);
});

test('retries a round with a new sequence number if there was no leader', async () => {
  const { reads, submit } = setUp();
  const read = submit();
  reads.take(0);
  reads.failed({ seq: 10, refused: 'no-leader', nowMs: 0, view: VIEW });
  expect(reads.take(1)).toBeNull();
  reads.sweep(2, true, VIEW);
  expect(reads.take(2)).toBe(11);
  // A late response to the first round is ignored.
  reads.ready(10, 5, 9);
  reads.ready(11, 6, 9);
  await expect(read).resolves.toBe(6);
});

test('times out reads that are queued, in flight or waiting to be applied', async () => {
  const { reads, submit } = setUp();
  const confirmed = submit();
  reads.take(0);
  reads.ready(10, 5, 3);
  const inFlight = submit();
  reads.take(0);
  const waiting = submit();
  reads.sweep(1000, false, { leader: null, quorumReachable: false });
  for (const read of [confirmed, inFlight, waiting]) await expect(read).rejects.toMatchObject({ code: 'NO_QUORUM' });
});

test('fails reads on a permanent rejection and on shutdown', async () => {
  const { reads, submit } = setUp();
  const refused = submit();
  reads.take(0);
  reads.failed({ seq: 10, refused: 'overloaded', nowMs: 0, view: VIEW });
  await expect(refused).rejects.toMatchObject({ code: 'OVERLOADED' });
  const stopped = submit();
  reads.stop();
  await expect(stopped).rejects.toMatchObject({ code: raftError('STOPPED', null).code });
});
