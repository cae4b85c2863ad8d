/**
 * An HTTP/2 stream in the client or server role: its send queue, flow control windows and half-closed states.
 *
 * Memory is bounded in both directions. The source is paused if too much output is queued, and the receive window is
 * replenished only as data is forwarded.
 */
import type { Field } from '../message/field.ts';
import { isThrottled } from '../wire/throttle.ts';
import type { DecodedField } from './decoded-field.ts';
import { STREAM_PENDING_BYTES, STREAM_WINDOW_BYTES } from './limits.ts';
import { CODE } from './protocol.ts';
import { type TunerHost, WindowTuner } from './window-tuner.ts';

const pendingMaxBytes = (): number => (isThrottled() ? 0 : STREAM_PENDING_BYTES);

/** Receives the events of a stream. */
export interface StreamUser {
  /** Called with headers or trailers. */
  fields(fields: DecodedField[], endStream: boolean, tooLarge: boolean): void;
  /** Called with body data. `buffer` is valid only during the call. */
  data(buffer: Buffer, start: number, end: number): void;
  /** Called on END_STREAM, unless `fields` has already reported it. */
  ended(): void;
  /** Called after each batch of the events above. */
  flush(): void;
  /** Called if the stream is aborted. `unprocessed` means that the peer guarantees it did not process the stream. */
  reset(code: number, unprocessed: boolean): void;
  /** Called when the send queue has drained enough for the source to resume. */
  drained(): void;
}

/** The part of the session that its streams use. */
export interface StreamHost extends TunerHost {
  sendHeaders(streamId: number, fields: readonly Field[], endStream: boolean): void;
  /** Returns how many of the `wanted` bytes can be sent in one DATA frame now. After 0, `pump` is called later. */
  roomFor(wanted: number, stream: Http2Stream): number;
  sendData(streamId: number, span: { buffer: Buffer; start: number; end: number }, endStream: boolean): void;
  sendReset(streamId: number, code: number): void;
  sendWindow(streamId: number, bytes: number): void;
  ping(): void;
  /** Reports that the peer caused a stream error. */
  peerCausedReset(): void;
  /** Reports that the stream has ended in both directions or was reset. */
  closed(stream: Http2Stream): void;
}

/** A longer queue is joined into one buffer, because one-byte frames would take 100 times their size in memory. */
const QUEUED_PARTS_MAX_COUNT = 128;
/** Received parts are joined only up to this size, so that a slow consumer can take them gradually. */
const HELD_PART_MIN_BYTES = 1_024;
const EMPTY = Buffer.alloc(0);
/** The placeholder used until a handler is attached. */
const NO_USER: StreamUser = { fields() {}, data() {}, ended() {}, flush() {}, reset() {}, drained() {} };

/** A part of a body. */
export interface Span {
  buffer: Buffer;
  start: number;
  end: number;
  /** True if the buffer will be reused after the current event. */
  isBorrowed: boolean;
}

export class Http2Stream {
  readonly id: number;
  readonly #host: StreamHost;
  user: StreamUser = NO_USER;
  /** The stream-level send window. */
  sendWindow: number;
  hasWindowUpdate = false;
  isTouched = false;
  isWaiting = false;
  isClosed = false;
  remoteEnded = false;
  isResetByPeer = false;
  localEnded = false;
  #receiveWindow = STREAM_WINDOW_BYTES;
  /** Bytes consumed since the last WINDOW_UPDATE. */
  #consumed = 0;
  /** Created with the first WINDOW_UPDATE, which most streams never need. */
  #tuner: WindowTuner | null = null;
  #pending: Span[] = [];
  #pendingBytes = 0;
  #endRequested = false;
  #trailers: readonly Field[] | null = null;
  /** The error code of a reset that waits for the queued data. */
  #resetCode: number | null = null;
  #wasCongested = false;
  #paused = false;
  #held: Buffer[] = [];
  #heldEnd: (() => void) | null = null;
  /**
   * If true, everything received is delivered before a reset is reported, even to a paused handler. That can be a whole
   * message, because a backend may reset a stream once it has responded (RFC 9113 §8.1).
   */
  deliversAfterReset = false;
  /** Called when the stream closes for any reason. */
  onClose: (() => void) | null = null;
  #isAbandoned = false;
  #onDiscard: ((bytes: number) => boolean) | null = null;

  constructor(id: number, host: StreamHost, sendWindow: number) {
    this.id = id;
    this.#host = host;
    this.sendWindow = sendWindow;
  }

  /** True if data waits for its receiver in either direction. */
  get isBlocked(): boolean {
    return this.#pendingBytes > 0 || this.#paused;
  }

  // ---- sending ----

  get isCongested(): boolean {
    if (this.#pendingBytes <= pendingMaxBytes()) return false;
    this.#wasCongested = true;
    return true;
  }

  headers(fields: readonly Field[], endStream: boolean): void {
    if (this.isClosed || this.localEnded) return;
    this.#host.sendHeaders(this.id, fields, endStream);
    if (endStream) this.#endLocal();
  }

  /** Queues data for the next {@link pump}, and takes ownership of the span. */
  queue(span: Span): void {
    if (this.isClosed || span.end === span.start) return;
    // The first push would reserve room for 17 elements.
    if (this.#pending.length === 0) this.#pending = [span];
    else this.#pending.push(span);
    this.#pendingBytes += span.end - span.start;
  }

  /** Ends the stream after the queued data. Takes effect with the next {@link pump}. */
  end(trailers: readonly Field[] | null = null): void {
    this.#endRequested = true;
    if (trailers !== null && trailers.length > 0) this.#trailers = trailers;
  }

  /** Sends what flow control and the other streams allow. Borrowed buffers that remain queued are copied. */
  pump(): void {
    while (this.#pending.length > 0 && !this.isClosed) {
      const first = this.#pending[0] as Span;
      const wanted = Math.min(first.end - first.start, this.sendWindow);
      if (wanted <= 0) break;
      const taken = this.#host.roomFor(wanted, this);
      if (taken === 0) break;
      this.#sendFrom(first, taken);
    }
    if (this.#pending.length === 0) this.#sendEnd();
    else if (this.#pending.length > QUEUED_PARTS_MAX_COUNT) this.#joinPending();
    else this.#copyBorrowed();
    if (this.#wasCongested && this.#pendingBytes <= pendingMaxBytes() / 2) {
      this.#wasCongested = false;
      this.user.drained();
    }
  }

  #sendFrom(first: Span, length: number): void {
    const { buffer, start } = first;
    first.start += length;
    this.sendWindow -= length;
    this.#pendingBytes -= length;
    if (first.start === first.end) this.#pending.shift();
    const isLast = this.#pending.length === 0 && this.#endRequested && this.#trailers === null;
    this.#host.sendData(this.id, { buffer, start, end: start + length }, isLast);
    if (isLast) this.#endLocal();
  }

  #sendEnd(): void {
    if (this.#resetCode !== null) this.reset(this.#resetCode);
    if (!this.#endRequested || this.localEnded || this.isClosed) return;
    if (this.#trailers === null) this.#host.sendData(this.id, { buffer: EMPTY, start: 0, end: 0 }, true);
    else this.#host.sendHeaders(this.id, this.#trailers, true);
    this.#endLocal();
  }

  #joinPending(): void {
    const joined = Buffer.concat(this.#pending.map(({ buffer, start, end }) => buffer.subarray(start, end)));
    this.#pending = [{ buffer: joined, start: 0, end: joined.length, isBorrowed: false }];
  }

  #copyBorrowed(): void {
    for (const pending of this.#pending) {
      if (!pending.isBorrowed) continue;
      pending.buffer = Buffer.concat([pending.buffer.subarray(pending.start, pending.end)]);
      pending.end -= pending.start;
      pending.start = 0;
      pending.isBorrowed = false;
    }
  }

  #endLocal(): void {
    this.localEnded = true;
    if (this.remoteEnded) this.#close();
    else if (this.#isAbandoned) this.reset(CODE.noError);
  }

  /** Resets the stream and notifies the handler as if the peer had reset it. */
  abort(code: number): void {
    if (this.isClosed) return;
    this.#host.sendReset(this.id, code);
    this.lost(code, false);
  }

  /** Resets the stream with PROTOCOL_ERROR, even if it is already closed. */
  resetMalformed(): void {
    this.#host.sendReset(this.id, CODE.protocolError);
    this.#close();
    this.#tuner?.release();
    this.#host.peerCausedReset();
  }

  /** Resets the stream without notifying the handler. */
  reset(code: number): void {
    this.#tuner?.release();
    if (this.isClosed) return;
    this.#host.sendReset(this.id, code);
    this.#close();
  }

  /** Like {@link reset}, but sends the queued data first. The caller must limit how long the peer takes to read it. */
  resetAfterData(code: number): void {
    this.#resetCode = code;
    this.pump();
  }

  // ---- receiving ----

  /** Handles incoming data. Returns false if it exceeds the receive window. */
  received(buffer: Buffer, start: number, end: number): boolean {
    this.#receiveWindow -= end - start;
    if (this.#receiveWindow < 0) return false;
    if (this.#isAbandoned) return true;
    if (this.#onDiscard !== null) this.#discard(end - start);
    else if (this.#paused) this.#hold(buffer.subarray(start, end));
    else this.#deliver(buffer, start, end);
    return true;
  }

  #hold(part: Buffer): void {
    const held = this.#held;
    const joins = held.length >= QUEUED_PARTS_MAX_COUNT && (held.at(-1) as Buffer).length < HELD_PART_MIN_BYTES;
    held.push(Buffer.concat(joins ? [held.pop() as Buffer, part] : [part]));
  }

  /** Charges padding to the receive window. Returns false if it exceeds the window. */
  discarded(bytes: number): boolean {
    this.#receiveWindow -= bytes;
    if (this.#receiveWindow < 0) return false;
    this.#replenishWindow(bytes);
    return true;
  }

  #deliver(buffer: Buffer, start: number, end: number): void {
    this.user.data(buffer, start, end);
    this.#replenishWindow(end - start);
  }

  #replenishWindow(bytes: number): void {
    this.#consumed += bytes;
    if (this.#consumed < STREAM_WINDOW_BYTES / 2 || this.remoteEnded || this.isClosed) return;
    const creditBytes = (this.#tuner ??= new WindowTuner(this.#host)).credit(this.#consumed);
    if (creditBytes > 0) this.#host.sendWindow(this.id, creditBytes);
    this.#receiveWindow += creditBytes;
    this.#consumed = 0;
  }

  /** Handles END_STREAM, which the handler learns after any buffered data. `fields` is null for a DATA frame. */
  receivedEnd(fields: DecodedField[] | null, tooLarge = false): void {
    this.remoteEnded = true;
    if (this.#paused && this.#held.length > 0) this.#heldEnd = this.#deliverEnd.bind(this, fields, tooLarge);
    else this.#deliverEnd(fields, tooLarge);
    if (!this.localEnded) return;
    // curl 7.88 ends its upload after an early response without a body, and then waits until any frame arrives.
    if (this.#onDiscard !== null) this.#host.ping();
    this.#close();
  }

  #deliverEnd(fields: DecodedField[] | null, tooLarge: boolean): void {
    this.#tuner?.release();
    if (fields === null) this.user.ended();
    else this.user.fields(fields, true, tooLarge);
  }

  /** Discards the rest of the incoming message, and closes the stream once our side has been sent. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#tuner?.release();
    this.#held = [];
    this.#heldEnd = null;
    if (this.localEnded && !this.remoteEnded) this.reset(CODE.noError);
  }

  /**
   * Like {@link abandon}, but keeps the stream open for a peer that finishes sending before it reads. `onDiscard`
   * receives the number of discarded bytes and returns whether to accept more.
   */
  linger(onDiscard: (bytes: number) => boolean): void {
    const held = this.#held.reduce((sum, { length }) => sum + length, 0);
    this.#onDiscard = onDiscard;
    this.#tuner?.release();
    this.#held = [];
    this.#heldEnd = null;
    if (held > 0) this.#discard(held);
  }

  #discard(bytes: number): void {
    if (this.#onDiscard?.(bytes) === true) this.#replenishWindow(bytes);
    else if (this.localEnded) this.reset(CODE.noError);
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    let batchBytes = 0;
    while (this.#held.length > 0 && !this.#paused) {
      const buffer = this.#held.shift() as Buffer;
      this.#deliver(buffer, 0, buffer.length);
      batchBytes += buffer.length;
      if (batchBytes <= STREAM_WINDOW_BYTES || this.#held.length === 0) continue;
      // A handler notices congestion when it flushes. Otherwise a large window would move into its queue at once.
      batchBytes = 0;
      this.user.flush();
    }
    if (this.#held.length === 0) this.#deliverRest();
  }

  #deliverRest(): void {
    for (const buffer of this.#held.splice(0)) this.#deliver(buffer, 0, buffer.length);
    const notify = this.#heldEnd;
    this.#heldEnd = null;
    notify?.();
    this.user.flush();
  }

  /** Closes the stream after a reset or the loss of the connection. */
  lost(code: number, unprocessed: boolean): void {
    if (this.isClosed) return;
    this.#close();
    this.#tuner?.release();
    if (this.deliversAfterReset && !unprocessed) this.#deliverRest();
    this.user.reset(code, unprocessed);
  }

  #close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.localEnded = true;
    if (this.#pending.length > 0) this.#pending = [];
    this.#pendingBytes = 0;
    this.#host.closed(this);
    this.onClose?.();
  }
}
