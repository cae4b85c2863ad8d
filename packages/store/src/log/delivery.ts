/** Delivers the store's log to the local Raft node as a leader would: in order, without gaps, and with backpressure. */
import type { Entry, Index, Recovered, SnapshotMeta, Term, TransportHandlers } from '@flotilla/raft';
import { STORE_REPLICA } from '@flotilla/raft';
import { entryBytes } from '@flotilla/raft/internals';
import { UNACKNOWLEDGED_MAX_BYTES } from './limits.ts';
import { type Batch, fingerprintOf } from './records.ts';
import { WrongStore } from './wrong-store.ts';

export class Delivery {
  readonly #handlers: TransportHandlers;
  /** The index and term of the last delivered entry. */
  index: Index;
  term: Term;
  /** The fingerprint of the last delivered entry, or null if it is unknown, as after a snapshot. */
  #fingerprint: string | null;
  /** The current term as announced to the node. It never decreases. */
  #currentTerm: Term;
  /** The last index and size of each delivered message that the node has not yet persisted. */
  #inFlight: { readonly last: Index; readonly bytes: number }[] = [];
  #inFlightBytes = 0;
  #onCapacity: (() => void) | null = null;

  constructor(handlers: TransportHandlers, { entries, snapshot, hard }: Recovered) {
    this.#handlers = handlers;
    const last = entries.at(-1);
    const isLast = last !== undefined && last.index >= (snapshot?.index ?? 0);
    const end = isLast ? last : snapshot;
    this.index = end?.index ?? 0;
    this.term = end?.term ?? 0;
    this.#fingerprint = isLast ? fingerprintOf(last) : null;
    this.#currentTerm = Math.max(hard.term, this.term);
  }

  /**
   * Delivers a batch and returns the entries that were new. `entries` are the batch's entries, with large payloads
   * loaded.
   */
  deliver({ head, prevTerm }: Batch, entries: readonly Entry[]): readonly Entry[] {
    if (head.last < this.index) return [];
    const known = this.index + 1 - head.first;
    if (known < 0) throw new WrongStore('GAP');
    const before = entries[known - 1];
    const [term, fingerprint] = before === undefined ? [prevTerm, head.after] : [before.term, fingerprintOf(before)];
    if (
      term !== this.term ||
      (this.#fingerprint !== null && fingerprint !== undefined && fingerprint !== this.#fingerprint)
    )
      throw new WrongStore('OTHER_HISTORY');
    // Only after the check above: a restored database may hold a different log of exactly the same length.
    if (head.last === this.index) return [];
    const fresh = known === 0 ? entries : entries.slice(known);
    this.#send({ prevIndex: this.index, prevTerm: this.term, entries: fresh, commit: head.last }, head.term);
    this.index = head.last;
    this.term = head.term;
    this.#fingerprint = fingerprintOf(entries.at(-1) as Entry);
    const bytes = fresh.reduce((sum, entry) => sum + entryBytes(entry), 0);
    this.#inFlight.push({ last: head.last, bytes });
    this.#inFlightBytes += bytes;
    return fresh;
  }

  /** Delivers a snapshot, which replaces the log up to its index. */
  async install(meta: SnapshotMeta, chunks: (offsetBytes: number) => AsyncIterable<Uint8Array>): Promise<void> {
    // Raise the term only to the snapshot's term: the node would reject later entries if their term were lower.
    this.#currentTerm = Math.max(this.#currentTerm, meta.term);
    let offsetBytes = 0;
    const resumed = async function* (): AsyncGenerator<Uint8Array> {
      yield* chunks(offsetBytes);
    };
    await this.#handlers.onSnapshot({
      from: STORE_REPLICA,
      term: this.#currentTerm,
      meta,
      chunks: resumed(),
      resumeAt: (offset) => (offsetBytes = offset),
    });
    this.index = meta.index;
    this.term = meta.term;
    this.#fingerprint = null;
  }

  /** Moves back to the hinted index after the node has rejected an append. */
  rewind({ term, hintIndex, hintTerm }: { term: Term; hintIndex: Index; hintTerm: Term }): void {
    this.#currentTerm = Math.max(this.#currentTerm, term);
    this.index = hintIndex;
    this.term = hintTerm;
    this.#fingerprint = null;
    this.#inFlight = [];
    this.#inFlightBytes = 0;
    this.#onCapacity?.();
  }

  /** Sends the node a Raft heartbeat on behalf of the store. */
  sendHeartbeat(): void {
    if (this.#currentTerm === 0) return;
    const message = { type: 'heartbeat', term: this.#currentTerm, commit: this.index, readSeq: 0 } as const;
    this.#handlers.onMessage(STORE_REPLICA, message);
  }

  acknowledged(index: Index): void {
    while ((this.#inFlight[0]?.last ?? Infinity) <= index) this.#inFlightBytes -= this.#inFlight.shift()?.bytes ?? 0;
    if (this.#inFlightBytes < UNACKNOWLEDGED_MAX_BYTES) this.#onCapacity?.();
  }

  /** Resolves when the unpersisted bytes are below the limit. */
  async waitForCapacity(): Promise<void> {
    if (this.#inFlightBytes < UNACKNOWLEDGED_MAX_BYTES) return;
    await new Promise<void>((resolve) => (this.#onCapacity = resolve));
    this.#onCapacity = null;
  }

  /** Releases any caller that is waiting for capacity. */
  close(): void {
    this.#onCapacity?.();
  }

  #send(part: { prevIndex: Index; prevTerm: Term; entries: readonly Entry[]; commit: Index }, term: Term): void {
    this.#currentTerm = Math.max(this.#currentTerm, term);
    this.#handlers.onMessage(STORE_REPLICA, { type: 'append', term: this.#currentTerm, ...part });
  }
}
