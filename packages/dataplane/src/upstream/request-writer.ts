/**
 * Converts the HTTP/1.1 request bytes that the pipeline writes into an HTTP/2 stream. The pipeline keeps bodies in
 * HTTP/1.1 framing, so chunked bodies are decoded here.
 */
import { type BodySink, ChunkedDecoder } from '../http1/chunked-decoder.ts';
import { releaseRequestHead, type RequestHead, takeRequestHead } from '../http1/head.ts';
import type { MessageWriter } from '../http1/message-writer.ts';
import { DONE } from '../http1/parse-fields.ts';
import { parseRequest } from '../http1/parse-request.ts';
import { copyBytes } from '../http2/copy-bytes.ts';
import { loadText } from '../http2/head-text.ts';
import { trailerFields } from '../http2/message-fields.ts';
import type { Http2Stream } from '../http2/stream.ts';
import { HEAD_CEILING_BYTES } from '../limits.ts';
import { backlogBytes, deliveredBytes } from '../wire/delivery.ts';
import type { Wire } from '../wire/wire.ts';

const STATE = { head: 0, body: 1, tunnel: 2, trailers: 3, ended: 4 } as const;

/** Opens the stream for a request. `open` returns null if that fails, after notifying the user. */
export interface StreamOpener {
  readonly wire: Wire | null;
  open(head: RequestHead, endStream: boolean): { readonly stream: Http2Stream; readonly isTunnel: boolean } | null;
  /** Called if the request head cannot be parsed, for example because it has grown too large. */
  invalidHead(): void;
  /** Returns the trailer lines that follow a body of known length, or null if they may still arrive. */
  trailersAfterLength(): string | null;
}

export class RequestWriter implements MessageWriter, BodySink {
  readonly framesBodies = false;
  readonly #opener: StreamOpener;
  #items: (string | Buffer)[] = [];
  #state: number = STATE.head;
  #stream: Http2Stream | null = null;
  #chunked: ChunkedDecoder | null = null;
  #remainingBytes = 0;
  #bytes = 0;
  /** Whether data may have gone to the connection since the last poll. */
  #hasNewData = false;
  /** Positions in the connection's output at the last poll: what was delivered, and where this stream's data ends. */
  #deliveredBytes = Infinity;
  #endBytes = 0;

  constructor(opener: StreamOpener) {
    this.#opener = opener;
  }

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  get isCongested(): boolean {
    return this.#stream?.isCongested ?? false;
  }

  /** Progress of the shared connection counts only while data of this stream waits in it. */
  pollProgress(): boolean {
    const { wire } = this.#opener;
    const isWaiting = this.#stream?.isWaiting === true;
    const previousBytes = this.#deliveredBytes;
    const mayHaveGrown = this.#hasNewData || isWaiting;
    if (wire === null || (!mayHaveGrown && previousBytes >= this.#endBytes)) return false;
    this.#deliveredBytes = deliveredBytes(wire);
    if (mayHaveGrown) this.#endBytes = this.#deliveredBytes + backlogBytes(wire);
    this.#hasNewData = isWaiting;
    return this.#deliveredBytes > previousBytes && this.#deliveredBytes < this.#endBytes;
  }

  text(latin1: string): void {
    this.#items.push(latin1);
  }

  bytes(buffer: Buffer, start: number, end: number): void {
    this.#items.push(buffer.subarray(start, end));
  }

  copy(buffer: Buffer, start: number, end: number): void {
    const copy = Buffer.allocUnsafe(end - start);
    copyBytes(buffer, copy, 0, start, end);
    this.#items.push(copy);
  }

  trailers(lines: string): void {
    this.text(lines);
  }

  flush(): void {
    if (this.#items.length === 0 && this.#state !== STATE.trailers) return;
    const items = this.#items;
    this.#items = [];
    for (const item of items) {
      this.#bytes += item.length;
      if (this.#state === STATE.head) this.#head(String(item));
      else this.#content(typeof item === 'string' ? Buffer.from(item, 'latin1') : item);
    }
    const trailers = this.#state === STATE.trailers ? this.#opener.trailersAfterLength() : null;
    if (trailers !== null) this.#end(trailers.length > 2 ? trailerFields(trailers) : []);
    this.#stream?.pump();
  }

  end(): void {
    this.flush();
    if (this.#state === STATE.ended) return;
    this.#end([]);
    this.#stream?.pump();
  }

  discard(): void {
    this.#items = [];
  }

  takeBytes(): number {
    const bytes = this.#bytes;
    this.#bytes = 0;
    return bytes;
  }

  #head(text: string): void {
    const head = takeRequestHead(HEAD_CEILING_BYTES);
    loadText(head, text);
    // The head was valid on arrival, but headers added by the proxy or the route may have made it too large.
    if (parseRequest(head) === DONE) this.#open(head);
    else {
      this.#state = STATE.ended;
      this.#opener.invalidHead();
    }
    releaseRequestHead(head);
  }

  #open(head: RequestHead): void {
    const { chunked, contentLength } = head;
    const isBodiless = !chunked && contentLength <= 0;
    const opened = this.#opener.open(head, isBodiless);
    if (opened === null) {
      this.#state = STATE.ended;
      return;
    }
    this.#stream = opened.stream;
    if (opened.isTunnel) this.#state = STATE.tunnel;
    else if (isBodiless) this.#state = STATE.ended;
    else {
      this.#state = STATE.body;
      this.#remainingBytes = contentLength;
      if (chunked) (this.#chunked = new ChunkedDecoder()).reset(false);
    }
  }

  #content(buffer: Buffer): void {
    if (this.#state === STATE.ended) return;
    const decoder = this.#chunked;
    if (decoder !== null) {
      decoder.decode(buffer, 0, buffer.length, this);
      if (decoder.done) this.#end(decoder.trailers === '' ? [] : trailerFields(decoder.trailers));
      return;
    }
    this.bodyBytes(buffer, 0, buffer.length);
    if (this.#state === STATE.tunnel) return;
    this.#remainingBytes -= buffer.length;
    if (this.#remainingBytes <= 0) this.#state = STATE.trailers;
  }

  /** Receives body data without chunk framing. */
  bodyBytes(buffer: Buffer, start: number, end: number): void {
    this.#hasNewData = true;
    this.#stream?.queue({ buffer, start, end, isBorrowed: false });
  }

  #end(trailers: readonly string[]): void {
    this.#state = STATE.ended;
    this.#stream?.end(trailers);
  }
}
