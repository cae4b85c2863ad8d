/**
 * Queues this node's proposals and builds batches from them. A proposal is valid only in the term in which it was sent:
 * once the node sees an entry of a later term, it considers the proposal lost and sends it again.
 */
import { type ConfChange, type Entry, EntryKind, type Index, type ReplicaId, type Term } from '@flotilla/raft';
import { applyChange, encodeConfEntry, entryBytes, type Message } from '@flotilla/raft/internals';
import type { Store } from '../port.ts';
import {
  BATCH_MAX_ENTRIES_COUNT,
  BATCH_MAX_LARGE_COUNT,
  HEAD_MAX_BYTES,
  TRAILING_ENTRIES_COUNT,
  QUEUE_MAX_BYTES,
} from './limits.ts';
import { writePieces } from './pieces.ts';
import { type Batch, type Head, type Large, fingerprintOf, membershipOf, newFolder } from './records.ts';

type Refusal = Extract<Message, { type: 'forward-response' }>['results'][number]['refused'];

type Proposal =
  | { readonly type: 'command'; readonly data: Uint8Array }
  | { readonly type: 'conf'; readonly change: ConfChange }
  /** Starts a new term with this leader. */
  | { readonly type: 'leader'; readonly leader: ReplicaId };

export type QueuedProposal = Proposal & {
  readonly seq: number;
  readonly term: Term;
  /** Pieces that have already been written, for an entry at this index or later. */
  large?: { readonly folder: string; readonly pieces: number; readonly index: Index };
};

export interface Draft {
  readonly batch: Batch;
  readonly taken: readonly QueuedProposal[];
}

/** A write that may have taken effect. */
export interface PendingWrite extends Draft {
  readonly value: Uint8Array;
  /** The version of the tail that it replaces. */
  readonly version: number;
  readonly sinceMs: number;
  /** Whether the response to an attempt was lost. */
  isIndeterminate: boolean;
}

const NO_DATA = new Uint8Array(0);
/** The per-entry overhead of the block format. */
const ENTRY_CRC_BYTES = 4;
/** The estimated memory overhead of a queued proposal. */
const PROPOSAL_OVERHEAD_BYTES = 64;

export class ProposalQueue {
  readonly #store: Store;
  readonly #replica: ReplicaId;
  readonly #reject: (seq: number, refused: NonNullable<Refusal>) => void;
  #waiting: QueuedProposal[] = [];
  #bytes = 0;

  constructor(store: Store, replica: ReplicaId, reject: (seq: number, refused: NonNullable<Refusal>) => void) {
    this.#store = store;
    this.#replica = replica;
    this.#reject = reject;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /**
   * Queues proposals up to a size limit. Proposals stay queued after their callers time out, so a slow store needs this
   * bound.
   */
  add(waiting: readonly QueuedProposal[]): void {
    for (const proposal of waiting) {
      if (proposal.type === 'command' && this.#bytes > QUEUE_MAX_BYTES) {
        this.#reject(proposal.seq, 'overloaded');
        continue;
      }
      this.#waiting.push(proposal);
      this.#bytes += sizeOf(proposal);
    }
  }

  /** Puts proposals that definitely had no effect back at the front of the queue. */
  requeue(waiting: readonly QueuedProposal[]): void {
    this.#waiting = [...waiting, ...this.#waiting];
    for (const proposal of waiting) this.#bytes += sizeOf(proposal);
  }

  rejectAll(refused: NonNullable<Refusal>): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#bytes = 0;
    for (const { seq } of waiting) this.#reject(seq, refused);
  }

  /**
   * Builds the batch that follows `tail`, whose last entry is `before`. Returns null if there is nothing to write.
   * `stamp` returns the log time of the new entries. If this throws, the proposals stay queued.
   */
  async next(tail: Head, before: Entry, stamp: () => number): Promise<Draft | null> {
    const taken: QueuedProposal[] = [];
    try {
      const { head, entries } = await this.#fill(tail, stamp(), taken);
      if (entries.length === 0) return null;
      return { batch: { head: { ...head, after: fingerprintOf(before) }, prevTerm: tail.term, entries }, taken };
    } catch (error) {
      this.requeue(taken);
      throw error;
    }
  }

  async #fill(
    tail: Head,
    stampMs: number,
    taken: QueuedProposal[],
  ): Promise<{ head: Head; entries: readonly Entry[] }> {
    const entries: Entry[] = [];
    const large: Large[] = [];
    let { members, leader, term } = tail;
    let roomBytes = this.#store.valueMaxBytes - HEAD_MAX_BYTES - JSON.stringify(members).length;
    const limitBytes = roomBytes;
    while (entries.length < BATCH_MAX_ENTRIES_COUNT && large.length < BATCH_MAX_LARGE_COUNT) {
      const waiting = this.#waiting[0];
      if (waiting === undefined) break;
      const fields = { index: tail.last + 1 + entries.length, stampMs, origin: this.#replica, seq: waiting.seq };
      const built = waiting.term < term ? 'not-leader' : entryOf(waiting, { ...fields, term }, members);
      if (typeof built === 'string') {
        this.#shift();
        this.#reject(waiting.seq, built);
        continue;
      }
      let { entry } = built;
      let pieces: Large | null = null;
      if (entryBytes(entry) + ENTRY_CRC_BYTES > limitBytes) {
        pieces = { at: entries.length, ...(await this.#writeLarge(waiting, entry)) };
        // The proposal was rejected in the meantime and its caller will retry, so writing it now would duplicate it.
        if (this.#waiting[0] !== waiting) continue;
        entry = { ...entry, data: NO_DATA };
      }
      roomBytes -= entryBytes(entry) + ENTRY_CRC_BYTES;
      if (roomBytes < 0) break;
      entries.push(entry);
      if (pieces !== null) large.push(pieces);
      taken.push(waiting);
      this.#shift();
      ({ members } = built);
      if (waiting.type !== 'leader') continue;
      // The remaining proposals belong to the previous term.
      [leader, term] = [waiting.leader, entry.term];
      break;
    }
    const { cluster, name, last } = tail;
    const head = { cluster, name, first: last + 1, last: last + entries.length, term, leader, members };
    return { head: large.length === 0 ? head : { ...head, large }, entries };
  }

  #shift(): void {
    const first = this.#waiting.shift();
    if (first !== undefined) this.#bytes -= sizeOf(first);
  }

  async #writeLarge(waiting: QueuedProposal, { index, data }: Entry): Promise<{ folder: string; pieces: number }> {
    // Pieces are deleted along with the log at their index, so rewrite them if that index has fallen too far behind.
    if (waiting.large === undefined || index - waiting.large.index > TRAILING_ENTRIES_COUNT / 2) {
      const folder = newFolder('large', index);
      waiting.large = { folder, pieces: await writePieces(this.#store, folder, [data]), index };
    }
    const { folder, pieces } = waiting.large;
    return { folder, pieces };
  }
}

const sizeOf = (waiting: QueuedProposal): number =>
  PROPOSAL_OVERHEAD_BYTES + (waiting.type === 'command' ? waiting.data.length : 0);

/** Returns the entry and the resulting membership, or the reason for rejecting the proposal. */
function entryOf(
  waiting: QueuedProposal,
  fields: Omit<Entry, 'kind' | 'data'>,
  members: readonly ReplicaId[],
): { readonly entry: Entry; readonly members: readonly ReplicaId[] } | 'conf-invalid' {
  switch (waiting.type) {
    case 'command':
      return { entry: { ...fields, kind: EntryKind.normal, data: waiting.data }, members };
    case 'leader':
      return { entry: { ...fields, term: fields.term + 1, kind: EntryKind.noop, data: NO_DATA }, members };
    case 'conf': {
      const { change } = waiting;
      const conf = applyChange(membershipOf(members), change);
      if (conf === null) return 'conf-invalid';
      return {
        entry: { ...fields, kind: EntryKind.conf, data: encodeConfEntry({ change, conf }) },
        members: conf.learners,
      };
    }
  }
}
