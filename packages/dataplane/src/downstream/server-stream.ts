/**
 * One request from an HTTP/2 client. Feeds its head and its body, under flow control, to the same pipeline that HTTP/1.1
 * uses. `response-writer.ts` writes the response.
 */
import type { OpenRequest, ProxiedAddresses, TlsIdentity } from '../base/connection.ts';
import type { Probe } from '../base/probe.ts';
import { type DecodedField, KIND, regularFields } from '../http2/decoded-field.ts';
import { grpcDeadlineMs, isGrpc } from '../http2/grpc.ts';
import { CODE } from '../http2/protocol.ts';
import { readRequest } from '../http2/read-request.ts';
import type { Http2Stream, StreamUser } from '../http2/stream.ts';
import { ERROR, type HttpError } from '../message/errors.ts';
import { type Field, NO_FIELDS } from '../message/field.ts';
import { RequestHead } from '../message/head.ts';
import type { ListenerStats } from '../metrics/stats-recorder.ts';
import type { ClientHistory } from '../request/client-history.ts';
import type { ClientSide } from '../request/client.ts';
import type { HttpEngine } from '../request/engine.ts';
import { RequestPipeline } from '../request/pipeline.ts';
import { refuse } from '../request/refuse.ts';
import type { ListenerTable } from '../routing/table.ts';
import { exchangeTimeout } from './exchange-timeout.ts';
import { Linger } from './linger.ts';
import { type RequestTraits, ResponseWriter } from './response-writer.ts';

/** The part of the client connection that its streams use. */
export interface StreamClient {
  readonly remoteAddress: string;
  readonly scheme: 'http' | 'https';
  readonly certificateField: Field | null;
  readonly probe: Probe | null;
  readonly stats: ListenerStats;
  readonly engine: HttpEngine;
  readonly history: ClientHistory;
  readonly cutReason: string;
  listener(): ListenerTable;
  addresses(): ProxiedAddresses;
  readonly tls: TlsIdentity | null;
  endKeepAlive(): void;
  ping(): void;
  /** The request bodies that have outlasted their responses. Their streams may be closed already. */
  uploadsCount: number;
}

export class ServerStream implements ClientSide, StreamUser, RequestTraits {
  readonly out: ResponseWriter;
  readonly remoteAddress: string;
  readonly scheme: 'http' | 'https';
  readonly certificateField: Field | null;
  readonly probe: Probe | null;
  readonly stats: ListenerStats;
  /** Always false, because HTTP/2 announces a close with GOAWAY rather than in a response. */
  readonly isEnding = false;
  readonly endedMs = Infinity;
  isHead = false;
  tunnelKey = '';
  clientKey = '';
  readonly #client: StreamClient;
  readonly #stream: Http2Stream;
  /** Null before the request head, and after the response or a reset. */
  #pipeline: RequestPipeline | null = null;
  /** Later fields are trailers, even if the pipeline has finished and its response still waits for the window. */
  #hasHead = false;
  #bodyBytes = 0;
  #isTunnel = false;
  #isPaused = false;
  /** True if a 408 was sent before the headers were complete. */
  #isOverdue = false;
  /** True if the client violated the protocol on this stream. */
  #isMalformed = false;
  /** Coarse time at which the client last sent or read data. */
  #sinceMs: number;
  #linger: Linger | null = null;
  #cutReason = '';

  constructor(stream: Http2Stream, client: StreamClient) {
    this.#stream = stream;
    this.#client = client;
    this.remoteAddress = client.remoteAddress;
    this.scheme = client.scheme;
    this.certificateField = client.certificateField;
    this.probe = client.probe;
    this.stats = client.stats;
    this.out = new ResponseWriter(stream, this);
    this.#sinceMs = client.engine.context.timers.nowMs;
  }

  get request(): OpenRequest | null {
    return this.#pipeline;
  }

  listener(): ListenerTable {
    return this.#client.listener();
  }

  addresses(): ProxiedAddresses {
    return this.#client.addresses();
  }

  get history(): ClientHistory {
    return this.#client.history;
  }

  get cutReason(): string {
    return this.out.isRejected ? ERROR.upstreamInvalid.reason : this.#cutReason || this.#client.cutReason;
  }

  get tls(): TlsIdentity | null {
    return this.#client.tls;
  }

  endKeepAlive(): void {
    this.#client.endKeepAlive();
  }

  get hasHttp2Backend(): boolean {
    const pool = this.#pipeline?.exchange.pool ?? null;
    return pool !== null && pool.spec.upstream.protocol !== 'http1';
  }

  // ---- stream events ----

  fields(fields: DecodedField[], endStream: boolean, tooLarge: boolean): void {
    this.#sinceMs = this.#client.engine.context.timers.nowMs;
    if (this.#isOverdue) return;
    if (this.#hasHead || this.#stream.localEnded) return this.#trailers(fields, endStream, tooLarge);
    this.#hasHead = true;
    if (tooLarge) this.#reject(ERROR.headTooLarge);
    else this.#begin(fields, endStream);
  }

  #begin(fields: DecodedField[], endStream: boolean): void {
    const head = readRequest(fields, endStream, this.listener().spec.maxHeaderBytes);
    if (!(head instanceof RequestHead)) return this.#reject(head);
    if (head.connectionUpgrade) {
      this.tunnelKey = head.field('sec-websocket-key') ?? '';
      this.clientKey = fields.find(({ kind }) => kind === KIND.webSocketKey)?.value ?? '';
    }
    this.isHead = head.method === 'HEAD';
    this.#pipeline = new RequestPipeline(this, this.#client.engine, head);
    this.#pipeline.start();
  }

  /** Responds with 408. Headers that arrive later are ignored. */
  headTimedOut(): void {
    this.#isOverdue = true;
    this.#reject(ERROR.timeout);
  }

  data(buffer: Buffer, start: number, end: number): void {
    this.#sinceMs = this.#client.engine.context.timers.nowMs;
    if (this.#isTunnel) {
      this.#pipeline?.tunnel?.clientBytes(buffer, start, end);
      return;
    }
    if (this.#pipeline === null) return;
    const { head } = this.#pipeline.exchange;
    this.#bodyBytes += end - start;
    if (this.#pipeline.exchange.isRequestTooLong(this.#bodyBytes)) {
      this.#pipeline.fail(ERROR.bodyTooLarge);
      return;
    }
    // Forwarding more than Content-Length would let the client smuggle a second request to the backend.
    if (!head.chunked && this.#bodyBytes > head.contentLength) this.#rejectMalformed();
    else this.#pipeline.requestBytes(buffer, start, end);
  }

  ended(): void {
    this.#endOfBody(NO_FIELDS);
  }

  #trailers(fields: DecodedField[], endStream: boolean, tooLarge: boolean): void {
    const trailers = tooLarge || !endStream ? null : regularFields(fields);
    if (trailers === null) this.#rejectMalformed();
    else this.#endOfBody(trailers);
  }

  #endOfBody(trailers: readonly Field[]): void {
    if (this.#isTunnel) {
      this.#pipeline?.tunnel?.clientEnd();
      return;
    }
    if (this.#pipeline === null) return;
    const { exchange, isUploading } = this.#pipeline;
    // If its upload ends after the response, curl 7.88 waits until any frame arrives.
    if (isUploading) this.#client.ping();
    if (this.#bodyBytes >= exchange.head.contentLength) {
      if (!this.#pipeline.requestEnd(trailers)) this.#rejectMalformed();
    }
    // curl ends its upload as soon as it sees a redirect or an error, and still expects the rest of that response.
    else if (isUploading || (exchange.responseSent && exchange.status >= 300)) this.#pipeline.requestTruncated();
    else this.#rejectMalformed();
  }

  flush(): void {
    this.#pipeline?.requestFlush();
  }

  reset(): void {
    this.#pipeline?.cancel();
    this.#pipeline = null;
  }

  drained(): void {
    this.#sinceMs = this.#client.engine.context.timers.nowMs;
    this.#pipeline?.clientDrain();
  }

  /** Handles a malformed message: sends an error response if still possible, and always resets the stream. */
  #rejectMalformed(): void {
    this.#isMalformed = true;
    this.#pipeline?.fail(ERROR.badContentLength);
    this.#stream.resetMalformed();
  }

  #reject(error: HttpError): void {
    refuse(this, error, this.#client.engine);
    // Oversized or slow headers are not protocol errors, and a reset would make clients discard the response.
    if (error.status === 431 || error.status === 408) this.#discardRest();
    else this.#stream.resetMalformed();
  }

  // ---- calls from the pipeline ----

  pauseReading(): void {
    this.#isPaused = true;
    this.#stream.pause();
  }

  resumeReading(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#sinceMs = this.#client.engine.context.timers.nowMs;
    this.#stream.resume();
  }

  countUpload(change: number): void {
    this.#client.uploadsCount += change;
  }

  exchangeDone(): void {
    const requestDone = this.#pipeline?.exchange.requestDone === true;
    this.#pipeline = null;
    this.#sinceMs = this.#client.engine.context.timers.nowMs;
    if (!this.#isMalformed && !(requestDone && this.#stream.isClosed && !this.#isTunnel)) this.#discardRest();
  }

  abort(): void {
    if (!this.#isMalformed) this.out.abort(this.#pipeline?.exchange.reason === ERROR.upstreamReset.reason);
    this.exchangeDone();
  }

  startTunnel(): void {
    this.#isTunnel = true;
    this.#stream.deliversAfterReset = true;
    this.resumeReading();
    // The client may have ended its side during the handshake.
    if (this.#stream.remoteEnded) this.#pipeline?.tunnel?.clientEnd();
  }

  tunnelDone(): void {
    // A backend that closes in an orderly way has ended the output already.
    if (this.out.isEnded) this.exchangeDone();
    else this.abort();
  }

  // ---- timeouts ----

  /** Enforces the stream's timeouts. Called about once a second. */
  checkTimeouts(nowMs: number, hasClientRead: boolean): void {
    // A stream that waits for its turn on a slow connection is not idle.
    if (hasClientRead && this.#stream.isWaiting) this.#sinceMs = nowMs;
    const pipeline = this.#pipeline;
    const { idleMs, tunnelMs } = this.listener().spec.timeouts;
    if (pipeline?.isActive !== true) {
      // The response is complete, but the client is not reading it or is still sending its request.
      if (!this.#stream.localEnded) {
        if (nowMs - this.#sinceMs >= idleMs) this.#stream.reset(CODE.cancel);
      } else if (this.#lingering().isOver(nowMs)) this.#stream.reset(CODE.noError);
      return;
    }
    if (pipeline.isUploading) return;
    const { exchange } = pipeline;
    const deadlineMs = grpcDeadlineMs(exchange.head);
    if (this.#isTunnel || (isGrpc(exchange.head) && (exchange.responseSent || deadlineMs === 0))) {
      // Like tunnels, gRPC streams may be idle for a long time, and calls without a deadline have no request timeout.
      const inactiveMs = nowMs - Math.max(this.#sinceMs, pipeline.pollBackendActivityMs());
      if (inactiveMs < (exchange.route?.spec.timeouts?.tunnelMs ?? tunnelMs)) return;
      this.#cutReason = exchange.responseSent ? 'stream-idle-timeout' : ERROR.upstreamTimeout.reason;
      pipeline.cancel();
      this.#stream.reset(CODE.cancel);
      return;
    }
    // The client's gRPC deadline applies if it is later than our timeout.
    if (!exchange.responseSent && nowMs - exchange.startedCoarseMs < deadlineMs) return;
    const readsBody = !exchange.requestDone && !this.#isPaused;
    const error = exchangeTimeout(pipeline, { nowMs, clientSinceMs: this.#sinceMs, readsBody });
    if (error !== null) pipeline.fail(error);
  }

  /** A method of its own, because its closure would cost an allocation for every request. */
  #discardRest(): void {
    this.#stream.linger((bytes) => this.#lingering().discard(bytes));
  }

  #lingering(): Linger {
    return (this.#linger ??= new Linger(this.#client.engine.context.timers.nowMs));
  }
}
