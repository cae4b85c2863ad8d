/** Tests how proposals are batched, and that no proposal is both rejected and written. */
import { expect, it } from 'vitest';
import { type Entry, EntryKind } from '@flotilla/raft';
import { MemoryDatabase, type MemoryFaults } from '../testing/memory-store.ts';
import { ProposalQueue, type QueuedProposal } from './proposal-queue.ts';
import { QUEUE_MAX_BYTES } from './limits.ts';

const VALUE_BYTES = 1 << 16;
const NO_DATA = new Uint8Array(0);
const before: Entry = { index: 7, term: 2, kind: EntryKind.noop, stampMs: 5, origin: 'n1#1', seq: 0, data: NO_DATA };
const tail = { cluster: 'c', name: 'test', first: 7, last: 7, term: 2, leader: 'n1#1', members: ['n1#1'] };

function open(faults: MemoryFaults = {}) {
  const refused: [number, string][] = [];
  const store = new MemoryDatabase().client(faults, VALUE_BYTES);
  const queue = new ProposalQueue(store, 'n1#1', (seq, reason) => void refused.push([seq, reason]));
  return { refused, intake: queue, next: () => queue.next(tail, before, () => 10) };
}

const command = (seq: number, bytes: number): QueuedProposal => ({
  type: 'command',
  seq,
  data: new Uint8Array(bytes),
  term: 2,
});

it('does not write a large proposal that was rejected while its pieces were being written', async () => {
  let release = (): void => undefined;
  const held = new Promise<void>((resolve) => (release = resolve));
  const { intake: queue, refused, next } = open({ hold: () => held });
  queue.add([command(1, 10), command(2, 2 * VALUE_BYTES)]);
  const drafting = next();
  queue.rejectAll('no-quorum');
  queue.add([command(3, 10)]);
  release();
  const draft = await drafting;
  expect(refused).toEqual([[2, 'no-quorum']]);
  expect(draft?.batch.entries.map(({ seq }) => seq)).toEqual([1, 3]);
  expect(draft?.batch.head.large).toBeUndefined();
});

it('keeps all proposals queued if the pieces of a large command cannot be written', async () => {
  const faults: MemoryFaults = { full: true };
  const { intake: queue, next } = open(faults);
  queue.add([command(1, 10), command(2, 2 * VALUE_BYTES)]);
  await expect(next()).rejects.toThrow('full');
  faults.full = false;
  expect((await next())?.taken.map(({ seq }) => seq)).toEqual([1, 2]);
});

it('lists a new member only in the batch that contains the membership change', async () => {
  const { intake: queue, next } = open();
  const change = { steps: [{ op: 'add-learner' as const, id: 'n2#2' }], context: new Uint8Array(1_000) };
  queue.add([command(1, VALUE_BYTES - 8_700), { type: 'conf', seq: 2, change, term: 2 }]);
  const draft = await next();
  expect(draft?.taken).toHaveLength(1);
  expect(draft?.batch.head.members).toEqual(['n1#1']);
});

it('rejects proposals as overloaded when the queue is full', () => {
  const { intake: queue, refused } = open();
  const data = new Uint8Array(1 << 20);
  const count = QUEUE_MAX_BYTES / data.length;
  queue.add(Array.from({ length: count + 2 }, (_, seq) => ({ ...command(seq, 0), type: 'command' as const, data })));
  expect(refused).toEqual([count, count + 1].map((seq) => [seq, 'overloaded']));
  queue.rejectAll('no-quorum');
  refused.length = 0;
  queue.add([command(1, 10)]);
  expect(refused).toEqual([]);
});
