/**
 * A copy-on-write snapshot of the pin table, which can be read in slices while writes continue. Before a cell changes,
 * its segment is copied unless it has already been read. The whole table is never copied at once.
 */
import { backendOf, CELL, HEADER } from './layout.ts';

/** Cells per segment. Segments are small because each pin in a batch usually touches a different one. */
const SEGMENT_CELLS = 16;
const SEGMENT_WORDS = SEGMENT_CELLS * CELL.words;
/** Segments per allocation. One array per segment would put too much load on the garbage collector. */
const BLOCK_SEGMENTS = 256;

/**
 * A record is a cell without its sequence number: pool, four key words, backend, expiry and revision, all
 * little-endian.
 */
export const PIN_RECORD_BYTES = 32;
/** The maximum size of a slice. */
const PIN_SLICE_BYTES = 262_144;

export class PinCapture {
  /** The number of pins at the time of the capture. */
  readonly count: number;
  readonly #words: Int32Array;
  readonly #closed: (capture: PinCapture) => void;
  /** For each segment: IN_TABLE, READ, or the 1-based index of its copy. */
  readonly #segments: Int32Array;
  #blocks: Int32Array[] = [];
  /** The number of segments copied so far. */
  #copiedCount = 0;
  #cancelled = false;

  constructor(words: Int32Array, closed: (capture: PinCapture) => void) {
    this.#words = words;
    this.#closed = closed;
    this.count = words[HEADER.count] ?? 0;
    this.#segments = new Int32Array(Math.ceil((words[HEADER.cells] ?? 0) / SEGMENT_CELLS));
  }

  /** Must be called before a cell is changed. */
  before(cell: number): void {
    const segment = Math.floor(cell / SEGMENT_CELLS);
    if (this.#segments[segment] !== IN_TABLE || this.#cancelled) return;
    const to = this.#copiedCount % BLOCK_SEGMENTS;
    if (to === 0) this.#blocks.push(new Int32Array(BLOCK_SEGMENTS * SEGMENT_WORDS));
    this.#copiedCount += 1;
    this.#segments[segment] = this.#copiedCount;
    const from = this.#startOf(segment);
    const source = this.#words.subarray(from, from + SEGMENT_WORDS);
    this.#blocks.at(-1)?.set(source, to * SEGMENT_WORDS);
  }

  /** Abandons the capture and frees its copies. */
  cancel(): void {
    this.#cancelled = true;
    this.#blocks = [];
  }

  /** Yields the pins as records, at most `PIN_SLICE_BYTES` at a time. It can be called only once. */
  *slices(): Generator<Uint8Array> {
    try {
      let out = newSlice();
      let used = 0;
      for (let segment = 0; segment < this.#segments.length; segment += 1) {
        if (this.#cancelled) throw new Error('this capture of the pin table was cancelled in favor of newer ones');
        used = this.#writeSegment(segment, out, used);
        if (used + SEGMENT_CELLS * PIN_RECORD_BYTES <= PIN_SLICE_BYTES) continue;
        yield new Uint8Array(out.buffer, 0, used);
        out = newSlice();
        used = 0;
      }
      if (used > 0) yield new Uint8Array(out.buffer, 0, used);
    } finally {
      this.cancel();
      this.#closed(this);
    }
  }

  #writeSegment(segment: number, out: DataView, from: number): number {
    const copyIndex = this.#segments[segment] ?? IN_TABLE;
    const isCopied = copyIndex !== IN_TABLE;
    this.#segments[segment] = READ;
    const source = (isCopied ? this.#blocks[Math.floor((copyIndex - 1) / BLOCK_SEGMENTS)] : this.#words) ?? this.#words;
    const start = isCopied ? ((copyIndex - 1) % BLOCK_SEGMENTS) * SEGMENT_WORDS : this.#startOf(segment);
    const end = Math.min(start + SEGMENT_WORDS, source.length);
    let to = from;
    for (let at = start; at < end; at += CELL.words) {
      const state = source[at + CELL.state] ?? 0;
      if (state === 0) continue;
      for (let field = 0; field < CELL.words; field += 1, to += 4) {
        out.setInt32(to, field === CELL.state ? backendOf(state) : (source[at + field] ?? 0), true);
      }
    }
    return to;
  }

  /** Returns the word offset of a segment. */
  #startOf(segment: number): number {
    return HEADER.words + segment * SEGMENT_WORDS;
  }
}

/** Segment states: neither copied nor read yet, and already read. */
const IN_TABLE = 0;
const READ = -1;

function newSlice(): DataView<ArrayBuffer> {
  return new DataView(new ArrayBuffer(PIN_SLICE_BYTES));
}
