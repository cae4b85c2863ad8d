/**
 * One request to a backend over HTTP/2, which the pipeline uses like a connection. It validates the response as
 * strictly as the HTTP/1.1 connection does, and reports whether a reset stream is safe to retry.
 */
import type { ProxiedAddresses } from '../base/connection.ts';
import type { RosterItem } from '../base/roster.ts';
import { type DecodedField, responseFields } from '../http2/decoded-field.ts';
import { connectList, requestList } from '../http2/header-lists.ts';
import { CODE } from '../http2/protocol.ts';
import { readResponse, readSwitching, statusOf } from '../http2/read-response.ts';
import type { Http2Stream, StreamUser } from '../http2/stream.ts';
import { HEAD_MAX_BYTES, INTERIM_MAX_COUNT } from '../limits.ts';
import { ERROR, type HttpError } from '../message/errors.ts';
import { type Field, NO_FIELDS, sectionBytes } from '../message/field.ts';
import type { RequestHead, ResponseHead } from '../message/head.ts';
import type { Wire } from '../wire/wire.ts';
import { RequestWriter, type StreamOpener } from './request-writer.ts';
import type { BodyFraming, Refusal, UpstreamHandle, UpstreamUser } from './user.ts';

/** How long a backend has to read the remaining data of an aborted tunnel. */
const TUNNEL_FLUSH_MS = 10_000;

/** The established connection that carries a stream. */
export interface StreamCarrier {
  readonly scheme: 'http' | 'https';
  readonly wire: Wire;
  /** True if new streams may be opened. */
  readonly takesStreams: boolean;
  /** True if the backend supports extended CONNECT (RFC 8441). */
  readonly allowsTunnels: boolean;
  open(user: StreamUser): Http2Stream;
  /** Called when an open stream is cancelled. */
  cancelled(): void;
  /** Called when the backend reports that it did not process a stream. */
  refused(stream: Http2Stream): Refusal;
}

/** The connection that a stream is assigned to, which may still be connecting. */
export interface StreamSession {
  remove(stream: UpstreamStream): boolean;
}

/** The pool that counts a stream as in flight. */
export interface StreamPool {
  /** Called when the stream has ended or its user has canceled it. */
  streamEnded(stream: UpstreamStream): void;
  /** Called if the backend does not support extended CONNECT. */
  lacksWebSockets(): void;
}

export function isWebSocket({ upgradeOffer }: UpstreamUser): boolean {
  return upgradeOffer !== '' && upgradeOffer.toLowerCase() === 'websocket';
}

export class UpstreamStream implements UpstreamHandle, StreamUser, StreamOpener, RosterItem {
  position = -1;
  readonly out = new RequestWriter(this);
  session: StreamSession | null = null;
  isReused = false;
  hasResponse = false;
  /** Always false: HTTP/2 reports unprocessed streams explicitly, with GOAWAY or REFUSED_STREAM. */
  readonly isUnread = false;
  readonly #pool: StreamPool;
  #user: UpstreamUser | null;
  #carrier: StreamCarrier | null = null;
  #stream: Http2Stream | null = null;
  /** True once the headers of the final response have arrived. */
  #headSeen = false;
  #framing: BodyFraming = 'none';
  #remainingBytes = 0;
  #interims = 0;
  /** The Sec-WebSocket-Key of an upgrade that was converted to extended CONNECT, otherwise ''. */
  #tunnelKey = '';

  constructor(user: UpstreamUser, pool: StreamPool) {
    this.#user = user;
    this.#pool = pool;
  }

  get wire(): Wire | null {
    return this.#carrier?.wire ?? null;
  }

  get isConnecting(): boolean {
    return this.#carrier === null;
  }

  /** A backend that responds, or extends the stream's window, has accepted the stream. */
  get mayBeRefused(): boolean {
    return !this.hasResponse && this.#stream?.hasWindowUpdate !== true;
  }

  addresses(): ProxiedAddresses | null {
    return this.#user?.proxiedAddresses() ?? null;
  }

  /** Attaches the stream to an established connection. */
  carriedBy(carrier: StreamCarrier, isReused: boolean): void {
    this.#carrier = carrier;
    this.isReused = isReused;
  }

  /** Like {@link carriedBy}, but also notifies the user, which has been waiting for the connection. */
  ready(carrier: StreamCarrier): void {
    this.carriedBy(carrier, false);
    this.#user?.upstreamReady(this);
  }

  handOver(user: UpstreamUser): void {
    this.#user = user;
  }

  /** Reports a connection failure to the user, unless the stream is open and has reported it already. */
  connectFailed(error: HttpError): void {
    if (this.#stream !== null) return;
    const user = this.#detachUser();
    // If an established connection closed just before the request was sent, the backend may well accept another.
    if (this.#carrier === null) user?.connectFailed(error);
    else user?.requestRefused(error, 'going-away');
  }

  // ---- calls from the pipeline ----

  /** HTTP/2 has no chunk framing to pass through. */
  readonly isInsideChunk = false;

  awaitsDelivery(): boolean {
    return false;
  }

  awaitsSending(): boolean {
    const stream = this.#stream;
    if (stream === null || stream.localEnded) return false;
    // The stream can close in the middle of a call from the user.
    stream.onClose = () => queueMicrotask(() => this.drained());
    return true;
  }

  release(): void {
    this.#detachUser();
    const stream = this.#stream;
    if (stream !== null && !stream.isClosed && !stream.localEnded) stream.reset(CODE.noError);
  }

  /** Same as `release`: connection-based authentication does not work on a shared connection (RFC 9113 §9.1). */
  releasePrivate(): void {
    this.release();
  }

  destroy(): void {
    this.#detachUser();
    const stream = this.#stream;
    if (stream === null) return;
    // A closed stream may still hold its response, which counts toward the memory budget.
    if (stream.isClosed) return stream.abandon();
    this.#carrier?.cancelled();
    if (!this.#isTunnel() || !this.#headSeen) return stream.reset(CODE.cancel);
    stream.resetAfterData(CODE.cancel);
    if (!stream.isClosed) setTimeout(() => stream.reset(CODE.cancel), TUNNEL_FLUSH_MS).unref();
  }

  finish(): void {
    this.#detachUser();
    this.out.end();
    this.#stream?.abandon();
  }

  pauseReading(): void {
    this.#stream?.pause();
  }

  resumeReading(): void {
    this.#stream?.resume();
  }

  // ---- the request ----

  open(head: RequestHead, endStream: boolean): { stream: Http2Stream; isTunnel: boolean } | null {
    const carrier = this.#carrier;
    if (this.#user === null || carrier === null) return null;
    const needsHttp1 = isWebSocket(this.#user) && !carrier.allowsTunnels;
    if (needsHttp1) this.#pool.lacksWebSockets();
    if (needsHttp1 || !carrier.takesStreams) {
      this.#detachUser()?.requestRefused(ERROR.upstreamReset, 'going-away');
      return null;
    }
    const list = requestList(head, carrier.scheme);
    const key = isWebSocket(this.#user) ? head.fields.find((field) => field.isNamed('sec-websocket-key')) : undefined;
    const isTunnel = key !== undefined;
    if (isTunnel) this.#tunnelKey = key.value;
    const stream = carrier.open(this);
    this.#stream = stream;
    stream.deliversAfterReset = true;
    stream.headers(isTunnel ? connectList(list, key) : list, endStream && !isTunnel);
    return { stream, isTunnel };
  }

  invalidHead(): void {
    this.#detachUser()?.requestRefused(ERROR.tooManyFields, 'rejected');
  }

  // ---- the response ----

  fields(fields: DecodedField[], endStream: boolean, tooLarge: boolean): void {
    this.hasResponse = true;
    if (this.#user === null) return;
    if (tooLarge) this.#fail(ERROR.upstreamInvalid);
    else if (this.#headSeen) this.#trailers(fields, endStream);
    else if (this.#tunnelKey !== '' && statusOf(fields) === 200) this.#switched(fields, endStream);
    else this.#head(fields, endStream);
  }

  #head(fields: DecodedField[], endStream: boolean): void {
    const head = readResponse(fields, endStream && this.#user?.method !== 'HEAD', this.#maxHeaderBytes());
    if (head === null) this.#fail(ERROR.upstreamInvalid);
    else if (head.status < 200) this.#interim(head, endStream);
    else this.#final(head, endStream);
  }

  #maxHeaderBytes(): number {
    return this.#user?.exchange.listener?.spec.maxHeaderBytes ?? HEAD_MAX_BYTES;
  }

  #interim(head: ResponseHead, endStream: boolean): void {
    // There is no 101 in HTTP/2, and no message ends with a 1xx.
    if (endStream || head.status === 101 || ++this.#interims > INTERIM_MAX_COUNT) this.#fail(ERROR.upstreamInvalid);
    else this.#user?.interimResponse(head);
  }

  #final(head: ResponseHead, endStream: boolean): void {
    const { status, contentLength } = head;
    const isBodiless = this.#user?.method === 'HEAD' || status === 204 || status === 304;
    this.#remainingBytes = isBodiless ? 0 : contentLength;
    if (endStream && this.#remainingBytes > 0) {
      this.#fail(ERROR.upstreamInvalid);
      return;
    }
    this.#headSeen = true;
    if (isBodiless) this.#framing = 'none';
    else this.#framing = contentLength >= 0 ? 'length' : 'close';
    this.#user?.responseHead(head, this.#framing);
    // This does nothing if `responseHead` has retried the request because of its status.
    if (endStream) this.#ended(NO_FIELDS);
  }

  #switched(fields: DecodedField[], endStream: boolean): void {
    const head = readSwitching(fields, this.#tunnelKey, this.#maxHeaderBytes());
    if (head === null) return this.#fail(ERROR.upstreamInvalid);
    this.#headSeen = true;
    this.#user?.switchedProtocols(head);
    if (endStream) this.#tunnelEnded();
  }

  /** Reports the end of the backend's data and, once ours has been sent too, that the tunnel is closed. */
  #tunnelEnded(): void {
    const stream = this.#stream as Http2Stream;
    // The stream can close in the middle of a call from the user.
    stream.onClose = () => queueMicrotask(() => this.reset(CODE.noError, false));
    if (stream.isClosed) stream.onClose();
    this.#user?.tunnel?.backendEnd();
  }

  #trailers(fields: DecodedField[], endStream: boolean): void {
    const trailers = endStream && !this.#isTunnel() ? responseFields(fields, 'trailers') : null;
    if (trailers === null || sectionBytes(trailers) > this.#maxHeaderBytes()) this.#fail(ERROR.upstreamInvalid);
    else this.#ended(trailers);
  }

  #isTunnel(): boolean {
    return this.#tunnelKey !== '' && this.#framing === 'none';
  }

  data(buffer: Buffer, start: number, end: number): void {
    const user = this.#user;
    if (user === null) return;
    if (!this.#headSeen) this.#fail(ERROR.upstreamInvalid);
    else if (this.#isTunnel()) user.tunnel?.backendBytes(buffer, start, end);
    else if (this.#framing === 'close') user.bodyBytes(buffer, start, end);
    else {
      this.#remainingBytes -= end - start;
      if (this.#remainingBytes < 0) this.#fail(ERROR.upstreamInvalid);
      else user.bodyBytes(buffer, start, end);
    }
  }

  ended(): void {
    if (this.#isTunnel() && this.#headSeen) this.#tunnelEnded();
    else this.#ended(NO_FIELDS);
  }

  #ended(trailers: readonly Field[]): void {
    const user = this.#user;
    if (user === null) return;
    if (!this.#headSeen || (this.#framing === 'length' && this.#remainingBytes > 0)) this.#fail(ERROR.upstreamInvalid);
    else user.responseEnd(trailers);
  }

  flush(): void {
    this.#user?.responseFlush();
  }

  drained(): void {
    this.#user?.upstreamDrain();
  }

  reset(_code: number, unprocessed: boolean): void {
    // If the response has begun, the backend has processed the request, even if it now claims otherwise.
    const refusal = unprocessed && !this.#headSeen ? this.#carrier?.refused(this.#stream as Http2Stream) : undefined;
    const user = this.#detachUser();
    if (user === null) return;
    if (refusal !== undefined) user.requestRefused(ERROR.upstreamReset, refusal);
    else user.responseFailed(ERROR.upstreamReset, this.#headSeen);
  }

  #fail(error: HttpError): void {
    const user = this.#detachUser();
    this.#stream?.reset(CODE.protocolError);
    user?.responseFailed(error, this.#headSeen);
  }

  /** Detaches and returns the user, which gets no further callbacks from this stream. */
  #detachUser(): UpstreamUser | null {
    const user = this.#user;
    if (user === null) return null;
    this.#user = null;
    this.#pool.streamEnded(this);
    return user;
  }
}
