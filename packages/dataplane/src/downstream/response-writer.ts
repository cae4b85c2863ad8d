/**
 * Translates the pipeline's HTTP/1.1 output into an HTTP/2 stream: heads become HEADERS, and content becomes DATA. A
 * message of unknown length is ended by {@link trailers}, because there is no connection close to delimit it.
 */
import { releaseResponseHead, type ResponseHead, takeResponseHead } from '../http1/head.ts';
import type { MessageWriter } from '../http1/message-writer.ts';
import { DONE } from '../http1/parse-fields.ts';
import { parseResponse } from '../http1/parse-response.ts';
import { hasGrpcTrailers, UNAVAILABLE_TRAILERS } from '../http2/grpc.ts';
import { loadText } from '../http2/head-text.ts';
import { listFields, responseLines, trailerFields } from '../http2/message-fields.ts';
import { CODE } from '../http2/protocol.ts';
import type { Http2Stream } from '../http2/stream.ts';
import { acceptsKey, acceptValue } from '../http2/websocket-key.ts';
import { HEAD_CEILING_BYTES } from '../limits.ts';

const STATE = { head: 0, body: 1, tunnel: 2, ended: 3 } as const;
const UNKNOWN = -1;

interface Span {
  readonly buffer: Buffer;
  readonly start: number;
  readonly end: number;
  readonly isBorrowed: boolean;
}

/** The properties of the request that affect how its response is written. */
export interface RequestTraits {
  readonly isHead: boolean;
  /** True if trailers can follow a body of known length, so that its last byte must not end the stream. */
  readonly hasHttp2Backend: boolean;
  /** The Sec-WebSocket-Key generated for this request, or '' if it is not a WebSocket request. */
  readonly tunnelKey: string;
  /** The Sec-WebSocket-Key that the client sent, or ''. */
  readonly clientKey: string;
}

export class ResponseWriter implements MessageWriter {
  /** HTTP/2 frames delimit the body, so chunked encoding is not needed. */
  readonly framesBodies = true;
  readonly #stream: Http2Stream;
  readonly #request: RequestTraits;
  #state: number = STATE.head;
  #items: (string | Span)[] = [];
  #trailers: string | null = null;
  /** Remaining body bytes, or UNKNOWN if the body runs until the trailers. */
  #remainingBytes = UNKNOWN;
  /** The content type of the final response, if its length is unknown. */
  #streamedType = '';
  #bytes = 0;

  constructor(stream: Http2Stream, request: RequestTraits) {
    this.#stream = stream;
    this.#request = request;
  }

  get isEmpty(): boolean {
    return this.#items.length === 0 && this.#trailers === null;
  }

  /** True once the head of the final response has been sent. */
  get hasBegun(): boolean {
    return this.#state !== STATE.head;
  }

  get isEnded(): boolean {
    return this.#state === STATE.ended;
  }

  get isCongested(): boolean {
    return this.#stream.isCongested;
  }

  text(latin1: string): void {
    this.#items.push(latin1);
  }

  bytes(buffer: Buffer, start: number, end: number): void {
    this.#items.push({ buffer, start, end, isBorrowed: false });
  }

  copy(buffer: Buffer, start: number, end: number): void {
    this.#items.push({ buffer, start, end, isBorrowed: true });
  }

  /** Ends the message after the buffered data. `lines` includes the final empty line. */
  trailers(lines: string): void {
    this.#trailers = lines;
  }

  flush(): void {
    const items = this.#items;
    if (items.length > 0) {
      this.#items = [];
      for (const item of items) {
        if (typeof item === 'string') this.#text(item);
        else this.#content(item);
      }
    }
    if (this.#trailers !== null && this.#state === STATE.body) {
      this.#stream.end(this.#trailers.length > 2 ? trailerFields(this.#trailers) : null);
      this.#state = STATE.ended;
    }
    this.#trailers = null;
    this.#stream.pump();
  }

  end(): void {
    this.flush();
    if (this.#state === STATE.ended) return;
    this.#state = STATE.ended;
    this.#stream.end();
    this.#stream.pump();
  }

  /** Ends the message as a failure, after the data that has been flushed. */
  abort(isBackendLost: boolean): void {
    this.discard();
    this.#state = STATE.ended;
    if (isBackendLost && hasGrpcTrailers(this.#streamedType)) {
      this.#stream.end(UNAVAILABLE_TRAILERS);
      this.#stream.pump();
    } else this.#stream.resetAfterData(CODE.internalError);
  }

  discard(): void {
    this.#items = [];
    this.#trailers = null;
  }

  takeBytes(): number {
    const bytes = this.#bytes;
    this.#bytes = 0;
    return bytes;
  }

  #text(text: string): void {
    if (this.#state !== STATE.head) {
      const buffer = Buffer.from(text, 'latin1');
      this.#content({ buffer, start: 0, end: buffer.length, isBorrowed: false });
      return;
    }
    const head = takeResponseHead(HEAD_CEILING_BYTES);
    loadText(head, text);
    const isComplete = parseResponse(head) === DONE;
    const rest = isComplete && head.end < text.length ? text.slice(head.end) : '';
    this.#bytes += text.length - rest.length;
    if (isComplete) this.#head(head);
    else this.#rejectResponse();
    releaseResponseHead(head);
    if (rest !== '') this.#text(rest);
  }

  #head(head: ResponseHead): void {
    const { status } = head;
    if (status === 101) {
      this.#switched(head);
      return;
    }
    if (status < 200) {
      this.#stream.headers([':status', String(status)], false, responseLines(head));
      return;
    }
    // The client would treat any 2xx as an established tunnel (RFC 8441 §5) and read the body as tunnel data.
    if (this.#request.tunnelKey !== '' && status < 300) {
      this.#rejectResponse();
      return;
    }
    // A gRPC response that has its status in the head must end with that head.
    const awaitsTrailers = this.#trailers !== '\r\n' && this.#request.hasHttp2Backend;
    const isEmpty = head.contentLength === 0 && !awaitsTrailers;
    const isBodiless = this.#request.isHead || status === 204 || status === 304 || isEmpty;
    if (head.contentLength < 0) this.#streamedType = head.field('content-type') ?? '';
    this.#stream.headers([':status', String(status)], isBodiless, responseLines(head));
    this.#state = isBodiless ? STATE.ended : STATE.body;
    this.#remainingBytes = head.contentLength >= 0 && !awaitsTrailers ? head.contentLength : UNKNOWN;
  }

  /** Verifies Sec-WebSocket-Accept, removes it, and converts the 101 to a 200 (RFC 8441 §5). */
  #switched(head: ResponseHead): void {
    if (!acceptsKey(this.#request.tunnelKey, head.field('sec-websocket-accept') ?? '')) {
      this.#rejectResponse();
      return;
    }
    const fields = [':status', '200', ...listFields(responseLines(head))];
    const at = fields.indexOf('sec-websocket-accept');
    if (at > 0) fields.splice(at, 2);
    // RFC 8441 has no keys, but the client of Node.js sends one and fails without the matching value.
    if (this.#request.clientKey !== '') fields.push('sec-websocket-accept', acceptValue(this.#request.clientKey));
    this.#stream.headers(fields, false);
    this.#state = STATE.tunnel;
  }

  /** Replaces an invalid backend response with a 502, and discards everything that follows. */
  #rejectResponse(): void {
    const fields = [':status', '502', 'x-flotilla-error', 'upstream-invalid-response', 'content-length', '0'];
    this.#stream.headers(fields, true);
    this.#stream.abort(CODE.protocolError);
    this.#state = STATE.ended;
  }

  #content(span: Span): void {
    if (this.#state === STATE.ended || this.#state === STATE.head) return;
    const length = span.end - span.start;
    this.#bytes += length;
    this.#stream.queue(span);
    if (this.#state === STATE.tunnel || this.#remainingBytes === UNKNOWN) return;
    this.#remainingBytes -= length;
    if (this.#remainingBytes > 0) return;
    this.#stream.end();
    this.#state = STATE.ended;
  }
}
