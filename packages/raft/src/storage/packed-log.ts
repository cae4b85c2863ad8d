/**
 * Holds the recovered log in memory as a few large buffers, however many entries it has. An entry is decoded on access,
 * so it becomes short-lived garbage that is cheap to collect.
 */
import { ByteReader } from '../codec/bytes.ts';
import { EntryReader } from '../codec/entries.ts';
import { EntryKind } from '../core/types.ts';
import type { Entry, Index, PackedEntries, Term } from '../core/types.ts';
import { PACKED_PIECE_BYTES } from './limits.ts';

/** Number of entries decoded at a time during iteration. */
const ITERATED_AT_ONCE_COUNT = 64;

interface Piece {
  /** Position of the piece's first entry in the whole log. */
  readonly first: number;
  readonly reader: ByteReader;
  /** Offset of each entry's record within the piece. */
  readonly offsets: Uint32Array;
}

/** A range of the log. Ranges share their pieces, and a piece is freed with the last range that uses it. */
class PackedLog implements PackedEntries {
  readonly #pieces: readonly Piece[];
  /** Positions of the membership changes in the whole log, in ascending order. */
  readonly #confs: readonly number[];
  /** Position of this range's first entry in the whole log. */
  readonly #from: number;
  readonly #entryReader = new EntryReader();
  readonly length: number;

  constructor(pieces: readonly Piece[], confs: readonly number[], from: number, length: number) {
    this.#pieces = pieces;
    this.#confs = confs;
    this.#from = from;
    this.length = length;
  }

  at(position: number): Entry | undefined {
    const at = position < 0 ? position + this.length : position;
    return at < 0 || at >= this.length ? undefined : this.slice(at, at + 1)[0];
  }

  slice(from: number, to: number): Entry[] {
    const entries: Entry[] = [];
    const end = this.#from + to;
    let at = this.#from + from;
    for (let number = this.#pieceOf(at); at < end; number++) {
      const { first, reader, offsets } = this.#pieces[number] as Piece;
      for (const endHere = Math.min(end, first + offsets.length); at < endHere; at++) {
        reader.at = offsets[at - first] as number;
        entries.push(this.#entryReader.read(reader));
      }
    }
    return entries;
  }

  part(from: number, to: number): PackedEntries {
    const start = this.#from + from;
    const end = this.#from + to;
    const pieces = this.#pieces.filter(({ first, offsets }) => first < end && first + offsets.length > start);
    const confs = this.#confs.filter((at) => at >= start && at < end);
    return new PackedLog(pieces, confs, start, to - from);
  }

  firstConf(from: number, to: number): number {
    const found = this.#confs.find((at) => at >= this.#from + from && at < this.#from + to);
    return found === undefined ? -1 : found - this.#from;
  }

  *[Symbol.iterator](): Generator<Entry, void, undefined> {
    for (let at = 0; at < this.length; at += ITERATED_AT_ONCE_COUNT) {
      yield* this.slice(at, Math.min(at + ITERATED_AT_ONCE_COUNT, this.length));
    }
  }

  /** Number of the piece that holds a position of the whole log. */
  #pieceOf(at: number): number {
    let low = 0;
    let high = this.#pieces.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((this.#pieces[middle] as Piece).first <= at) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

/** Builds a packed log from records that are added in log order. */
export class LogPacker {
  readonly #pieces: Piece[] = [];
  readonly #confs: number[] = [];
  #count = 0;
  #bytes: Buffer = Buffer.alloc(0);
  #used = 0;
  #offsets: number[] = [];
  /** The last entry added so far, or undefined if there is none. */
  last: { readonly index: Index; readonly term: Term } | undefined;

  /** Copies `records`, which contains the record of each of `entries` at the corresponding offset. */
  add(records: Buffer, entries: readonly Entry[], offsets: readonly number[]): void {
    if (this.#used + records.length > this.#bytes.length) {
      this.#seal();
      this.#bytes = Buffer.allocUnsafeSlow(Math.max(PACKED_PIECE_BYTES, records.length));
    }
    this.#bytes.set(records, this.#used);
    for (const offset of offsets) this.#offsets.push(this.#used + offset);
    this.#used += records.length;
    for (const entry of entries) {
      if (entry.kind === EntryKind.conf) this.#confs.push(this.#count);
      this.#count++;
    }
    const last = entries.at(-1);
    if (last !== undefined) this.last = { index: last.index, term: last.term };
  }

  /** Returns the packed log. Nothing may be added afterwards. */
  done(): PackedEntries {
    this.#seal();
    return new PackedLog(this.#pieces, this.#confs, 0, this.#count);
  }

  #seal(): void {
    const first = this.#count - this.#offsets.length;
    if (this.#offsets.length > 0) {
      // Most logs are short, so copy a buffer that is at most half full to save memory.
      const isFull = this.#used * 2 > this.#bytes.length;
      const reader = new ByteReader(isFull ? this.#bytes : Buffer.from(this.#bytes.subarray(0, this.#used)));
      this.#pieces.push({ first, reader, offsets: Uint32Array.from(this.#offsets) });
    }
    this.#offsets = [];
    this.#used = 0;
  }
}
