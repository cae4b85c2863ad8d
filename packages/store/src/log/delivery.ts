/**
 * Gives the log to the raft node of this process as a leader would: in order, without a gap, and no faster than its disk follows.
 */
import type { Entry, Index, Recovered, SnapshotMeta, Term, TransportHandlers } from '@flotilla/raft';
import { STORE_REPLICA } from '@flotilla/raft';
import { entryBytes } from '@flotilla/raft/internals';
import { UNACKNOWLEDGED_MAX_BYTES } from './limits.ts';
import { type Batch, markOf } from './records.ts';
import { WrongStore } from './wrong-store.ts';

export class Delivery {
  readonly #handlers: TransportHandlers;
  /** Last index given, and its term. */
  index: Index;
  term: Term;
  /** Of the entry there; null where only a snapshot tells of it. */
  #mark: string | null;
  /** What the node was told is the term now. Never falls. */
  #now: Term;
  /** Given and not on its disk yet: the last index of each message, and its size. */
  #underWay: { readonly last: Index; readonly bytes: number }[] = [];
  #underWayBytes = 0;
  #onRoom: (() => void) | null = null;

  constructor(handlers: TransportHandlers, { entries, snapshot, hard }: Recovered) {
    this.#handlers = handlers;
    const last = entries.at(-1);
    const isLast = last !== undefined && last.index >= (snapshot?.index ?? 0);
    const end = isLast ? last : snapshot;
    this.index = end?.index ?? 0;
    this.term = end?.term ?? 0;
    this.#mark = isLast ? markOf(last) : null;
    this.#now = Math.max(hard.term, this.term);
  }

  /** Answers the entries that the node did not have. `entries`: those of the batch, with all their data. */
  give({ head, prevTerm }: Batch, entries: readonly Entry[]): readonly Entry[] {
    if (head.last < this.index) return [];
    const known = this.index + 1 - head.first;
    if (known < 0) throw new WrongStore('GAP');
    const before = entries[known - 1];
    const [term, mark] = before === undefined ? [prevTerm, head.after] : [before.term, markOf(before)];
    if (term !== this.term || (this.#mark !== null && mark !== undefined && mark !== this.#mark))
      throw new WrongStore('OTHER_HISTORY');
    // Only after the check above: a restored database may hold a different log of exactly the same length.
    if (head.last === this.index) return [];
    const fresh = known === 0 ? entries : entries.slice(known);
    this.#send({ prevIndex: this.index, prevTerm: this.term, entries: fresh, commit: head.last }, head.term);
    this.index = head.last;
    this.term = head.term;
    this.#mark = markOf(entries.at(-1) as Entry);
    const bytes = fresh.reduce((sum, entry) => sum + entryBytes(entry), 0);
    this.#underWay.push({ last: head.last, bytes });
    this.#underWayBytes += bytes;
    return fresh;
  }

  /** Gives a snapshot in place of the log up to it. */
  async install(meta: SnapshotMeta, chunks: (offsetBytes: number) => AsyncIterable<Uint8Array>): Promise<void> {
    // No later than what follows: the node takes nothing of an earlier term.
    this.#now = Math.max(this.#now, meta.term);
    let offsetBytes = 0;
    const resumed = async function* (): AsyncGenerator<Uint8Array> {
      yield* chunks(offsetBytes);
    };
    await this.#handlers.onSnapshot({
      from: STORE_REPLICA,
      term: this.#now,
      meta,
      chunks: resumed(),
      resumeAt: (offset) => (offsetBytes = offset),
    });
    this.index = meta.index;
    this.term = meta.term;
    this.#mark = null;
  }

  /** The node has less than it was given: its log agrees up to the hint. */
  rewind({ term, hintIndex, hintTerm }: { term: Term; hintIndex: Index; hintTerm: Term }): void {
    this.#now = Math.max(this.#now, term);
    this.index = hintIndex;
    this.term = hintTerm;
    this.#mark = null;
    this.#underWay = [];
    this.#underWayBytes = 0;
    this.#onRoom?.();
  }

  /** The leader lives. */
  beat(): void {
    if (this.#now === 0) return;
    const message = { type: 'heartbeat', term: this.#now, commit: this.index, readSeq: 0 } as const;
    this.#handlers.onMessage(STORE_REPLICA, message);
  }

  acknowledged(index: Index): void {
    while ((this.#underWay[0]?.last ?? Infinity) <= index) this.#underWayBytes -= this.#underWay.shift()?.bytes ?? 0;
    if (this.#underWayBytes < UNACKNOWLEDGED_MAX_BYTES) this.#onRoom?.();
  }

  /** Resolves when there is room for more. */
  async room(): Promise<void> {
    if (this.#underWayBytes < UNACKNOWLEDGED_MAX_BYTES) return;
    await new Promise<void>((resolve) => (this.#onRoom = resolve));
    this.#onRoom = null;
  }

  /** Nobody waits any more. */
  close(): void {
    this.#onRoom?.();
  }

  #send(part: { prevIndex: Index; prevTerm: Term; entries: readonly Entry[]; commit: Index }, term: Term): void {
    this.#now = Math.max(this.#now, term);
    this.#handlers.onMessage(STORE_REPLICA, { type: 'append', term: this.#now, ...part });
  }
}
