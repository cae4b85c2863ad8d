/** Writes a response to an HTTP/2 client. A body of unknown length is ended by `trailers`, even if there are none. */
import { checkResponse } from '../http2/check-head.ts';
import { hasGrpcTrailers, UNAVAILABLE_TRAILERS } from '../http2/grpc.ts';
import { responseList } from '../http2/header-lists.ts';
import { CODE } from '../http2/protocol.ts';
import { StreamWriter } from '../http2/stream-writer.ts';
import type { Http2Stream, Span } from '../http2/stream.ts';
import { acceptsKey, acceptValue } from '../http2/websocket-key.ts';
import { HEAD_CEILING_BYTES } from '../limits.ts';
import { ERROR } from '../message/errors.ts';
import { CONTENT_LENGTH, type Field, fieldOf } from '../message/field.ts';
import { type OutgoingResponse, ResponseHead } from '../message/head.ts';
import type { ResponseOutput } from '../message/message-writer.ts';
import { ERROR_REASON, hasContent } from '../message/reply.ts';

const STATE = { head: 0, body: 1, tunnel: 2, ended: 3 } as const;
const UNKNOWN = -1;
const INVALID_RESPONSE = [ERROR_REASON.with(ERROR.upstreamInvalid.reason), CONTENT_LENGTH.with('0')];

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

export class ResponseWriter extends StreamWriter<ResponseHead> implements ResponseOutput {
  declare protected stream: Http2Stream;
  /** True if the client got a 502 instead of a response that HTTP/2 cannot carry. */
  isRejected = false;
  readonly #request: RequestTraits;
  #state: number = STATE.head;
  /** Remaining body bytes, or UNKNOWN if the body runs until the trailers. */
  #remainingBytes = UNKNOWN;
  /** The head of the final response, if the length of its body is unknown. */
  #streamedHead: ResponseHead | null = null;

  constructor(stream: Http2Stream, request: RequestTraits) {
    super(stream);
    this.#request = request;
  }

  /** True once the head of the final response has been sent. */
  get hasBegun(): boolean {
    return this.#state !== STATE.head;
  }

  get isEnded(): boolean {
    return this.#state === STATE.ended;
  }

  responseHead({ status, statusLine, fields }: OutgoingResponse): void {
    this.addHead(new ResponseHead(status, statusLine, fields));
  }

  /** Ends the message as a failure, after the data that has been flushed. */
  abort(isBackendLost: boolean): void {
    this.discard();
    this.#state = STATE.ended;
    if (isBackendLost && hasGrpcTrailers(this.#streamedHead?.field('content-type') ?? '')) {
      this.stream.end(UNAVAILABLE_TRAILERS);
      this.stream.pump();
    } else this.stream.resetAfterData(CODE.internalError);
  }

  protected sendHead(head: ResponseHead, endsWithoutTrailers: boolean): void {
    if (this.#state !== STATE.head) return;
    const { status } = head;
    // The fields that the proxy, the route or a filter has added may have made the head invalid or too large.
    if (checkResponse(head, HEAD_CEILING_BYTES) !== null) return this.#rejectResponse();
    if (status === 101) return this.#switched(head);
    if (status < 200) return this.stream.headers(responseList(status, head.fields), false);
    // The client would treat any 2xx as an established tunnel (RFC 8441 §5) and read the body as tunnel data.
    if (this.#request.tunnelKey !== '' && status < 300) return this.#rejectResponse();
    // A gRPC response that has its status in the head must end with that head.
    const awaitsTrailers = !endsWithoutTrailers && this.#request.hasHttp2Backend;
    const isBodiless = this.#request.isHead || !hasContent(status) || (head.contentLength === 0 && !awaitsTrailers);
    if (head.contentLength < 0) this.#streamedHead = head;
    this.stream.headers(responseList(status, head.fields), isBodiless);
    this.#state = isBodiless ? STATE.ended : STATE.body;
    this.#remainingBytes = head.contentLength >= 0 && !awaitsTrailers ? head.contentLength : UNKNOWN;
  }

  /** Verifies Sec-WebSocket-Accept, removes it, and converts the 101 to a 200 (RFC 8441 §5). */
  #switched(head: ResponseHead): void {
    const { tunnelKey, clientKey } = this.#request;
    if (!acceptsKey(tunnelKey, head.field('sec-websocket-accept') ?? '')) return this.#rejectResponse();
    const fields = head.fields.filter((field) => !field.isNamed('sec-websocket-accept'));
    // RFC 8441 has no keys, but the client of Node.js sends one and fails without the matching value.
    if (clientKey !== '') fields.push(fieldOf('sec-websocket-accept', acceptValue(clientKey)));
    this.stream.headers(responseList(200, fields), false);
    this.#state = STATE.tunnel;
  }

  /** Replaces an invalid backend response with a 502, and discards everything that follows. */
  #rejectResponse(): void {
    this.isRejected = true;
    this.stream.headers(responseList(502, INVALID_RESPONSE), true);
    this.stream.abort(CODE.protocolError);
    this.#state = STATE.ended;
  }

  protected sendContent(span: Span): void {
    if (this.#state === STATE.ended || this.#state === STATE.head) return;
    this.stream.queue(span);
    if (this.#remainingBytes === UNKNOWN) return;
    this.#remainingBytes -= span.end - span.start;
    if (this.#remainingBytes <= 0) this.sendEnd(null);
  }

  protected sendEnd(trailers: readonly Field[] | null): void {
    if (trailers === null ? this.#state === STATE.ended : this.#state !== STATE.body) return;
    this.#state = STATE.ended;
    this.stream.end(trailers);
  }
}
