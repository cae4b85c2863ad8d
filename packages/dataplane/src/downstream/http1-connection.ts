/**
 * An HTTP/1.0 or 1.1 client connection. Parses requests, passes them to the pipeline one at a time, and closes the
 * connection without losing the last response.
 *
 * A malformed request is never forwarded and closes the connection. No timer, closure or stream is allocated per
 * request. The listener has already handled TLS and the PROXY header, and provides a socket with `allowHalfOpen`.
 */
import type { Accepted, ClientConnection, OpenRequest } from '../base/connection.ts';
import type { DataplaneContext } from '../base/context.ts';
import type { Timer } from '../base/timers.ts';
import { ChunkedDecoder } from '../http1/chunked-decoder.ts';
import { FIRST_READ_BYTES, HeadInput } from '../http1/head-input.ts';
import { DONE, MORE, parseTrailers } from '../http1/parse-fields.ts';
import { parseRequest } from '../http1/parse-request.ts';
import { SocketWriter } from '../http1/socket-writer.ts';
import { HALF_CLOSE_PROBE_MS, HEAD_MAX_BYTES, PIPELINE_BUFFER_MAX_BYTES } from '../limits.ts';
import { ERROR, type HttpError } from '../message/errors.ts';
import type { RequestHead } from '../message/head.ts';
import { ClientHistory } from '../request/client-history.ts';
import type { ClientSide } from '../request/client.ts';
import { RequestPipeline } from '../request/pipeline.ts';
import { refuse } from '../request/refuse.ts';
import { backlogBytes, resetNow } from '../wire/delivery.ts';
import { keepReadingOnWriteError } from '../wire/keep-reading.ts';
import { receive } from '../wire/receive.ts';
import type { Wire } from '../wire/wire.ts';
import { exchangeTimeout, WATCH_MAX_MS, watchMs } from './exchange-timeout.ts';
import { probeClient } from './half-close.ts';
import { HttpConnection } from './http-connection.ts';
import { Linger } from './linger.ts';

const STATE = { head: 0, body: 1, response: 2, tunnel: 3, closing: 4, closed: 5 } as const;

export class Http1Connection extends HttpConnection implements ClientSide, ClientConnection {
  readonly out: SocketWriter;
  readonly history = new ClientHistory();
  readonly #socket: Wire;
  readonly #context: DataplaneContext;
  readonly #watch: Timer;
  #pipeline: RequestPipeline | null = null;
  #state: number = STATE.head;
  /** A request head that has arrived only in part. */
  #input: HeadInput<RequestHead> | null = null;
  /** True if the current request has `Connection: close`. */
  #isLastRequest = false;
  /** What is left of the request's Content-Length, or -1 for a chunked body. */
  #bodyLeft = 0;
  #chunked: ChunkedDecoder | null = null;
  /** Buffered bytes that follow the current request. */
  #rest: Buffer | null = null;
  #processing = false;
  #paused = false;
  #draining = false;
  endedMs = Infinity;
  /** True if more bytes followed the most recently read request. */
  #isPipelined = false;
  /** Coarse start time of the current wait: the last state change, or the last activity for idle timeouts. */
  #sinceMs: number;
  #linger: Linger | null = null;

  constructor(accepted: Accepted) {
    super(accepted);
    const { socket, context } = accepted;
    this.#socket = socket;
    this.#context = context;
    this.out = new SocketWriter(socket);
    this.#sinceMs = context.timers.nowMs;
    this.#watch = context.timers.after(watchMs(this.listener().spec.timeouts), () => this.#check());
    receive(socket, this);
    socket.on('end', () => {
      this.endedMs = context.timers.nowMs;
      this.#onInputEnd();
    });
    socket.on('drain', () => this.#onDrain());
    socket.on('error', () => {}); // Always followed by `close`.
    socket.on('close', (hadError) => this.release(hadError));
  }

  get isEnding(): boolean {
    return this.#endsItself() || this.accepted.listener.closing() || this.accepted.hasMoved === true;
  }

  #endsItself(): boolean {
    // Requests that the client sent before its FIN still get responses.
    return this.#draining || (this.endedMs < Infinity && this.#rest === null && !this.#isPipelined);
  }

  #isIdle(): boolean {
    return this.#state === STATE.head && this.#input === null;
  }

  close(): void {
    this.#draining = true;
    if (this.#isIdle()) this.#startClosing();
  }

  /** Makes the next response the last. If no request arrives, the connection closes as it would in a drain. */
  expire(): void {
    this.#draining = true;
  }

  forEachRequest(visit: (request: OpenRequest) => void): void {
    if (this.#pipeline !== null) visit(this.#pipeline);
  }

  override destroy(reason = ''): void {
    this.cutReason ||= reason;
    const isResponding = this.#state < STATE.tunnel && this.#pipeline?.isActive && this.#pipeline.exchange.responseSent;
    if (isResponding || !this.out.isDelivered) resetNow(this.#socket);
    else this.#socket.destroy();
  }

  pauseReading(): void {
    if (this.#paused) return;
    this.#paused = true;
    this.#socket.pause();
  }

  resumeReading(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#sinceMs = this.#context.timers.nowMs;
    this.#socket.resume();
  }

  exchangeDone(keepAlive: boolean): void {
    this.#pipeline = null;
    // RFC 9112 §9.6: a client that sends `Connection: close` sends no further requests.
    const isLastRequest = this.#state === STATE.response && this.#rest === null && this.#isLastRequest;
    this.#sinceMs = this.#context.timers.nowMs;
    if (this.#state === STATE.closed) return;
    if (!keepAlive || this.accepted.needsVerification === true) {
      if (!isLastRequest || !this.#closeAtOnce()) this.#startClosing();
      return;
    }
    this.#state = STATE.head;
    if (this.#processing) return;
    // A drain that began during the response leaves the connection open: the client was told that it can reuse it.
    if (this.#rest !== null) this.#processRest();
    else if (this.#endsItself()) this.#startClosing();
    if (this.#state === STATE.head) this.resumeReading();
  }

  abort(): void {
    this.release();
    this.out.abort();
  }

  startTunnel(): void {
    keepReadingOnWriteError(this.#socket);
    // The client switches protocols only after its body (RFC 9110 §7.8).
    if (this.#state === STATE.body) return;
    this.#state = STATE.tunnel;
    this.#sinceMs = this.#context.timers.nowMs;
    this.resumeReading();
    if (this.#rest !== null) this.#processRest();
    else if (this.endedMs < Infinity) this.#pipeline?.tunnel?.clientEnd();
  }

  tunnelDone(): void {
    this.#startClosing();
  }

  // ---- socket events ----

  /** `buffer` is valid only during the call. */
  received(buffer: Buffer, length: number): void {
    if (this.#state === STATE.response || this.#state === STATE.tunnel) return this.#handleSurplus(buffer, 0, length);
    if (this.#state >= STATE.closing) {
      if (!this.#lingering().discard(length)) this.#socket.destroy();
      return;
    }
    if (this.#isIdle() || this.#state === STATE.body) this.#sinceMs = this.#context.timers.nowMs;
    if (this.#rest === null) this.#process(buffer, length);
    else {
      this.#bufferInput(buffer, 0, length);
      this.#processRest();
    }
  }

  spliceTarget(length: number): Wire | null {
    return this.#state === STATE.tunnel ? (this.#pipeline?.tunnel?.clientSpliceTarget(length) ?? null) : null;
  }

  spliced(length: number): void {
    this.#sinceMs = this.#context.timers.nowMs;
    this.#pipeline?.tunnel?.clientForwarded(length);
  }

  #bufferInput(buffer: Buffer, start: number, end: number): void {
    const bytes = buffer.subarray(start, end);
    this.#rest = this.#rest === null ? Buffer.from(bytes) : Buffer.concat([this.#rest, bytes]);
    if (this.#rest.length > PIPELINE_BUFFER_MAX_BYTES) this.pauseReading();
  }

  #processRest(): void {
    const rest = this.#rest;
    if (rest === null) return;
    this.#rest = null;
    this.#process(rest, rest.length);
  }

  #process(buffer: Buffer, length: number): void {
    this.#processing = true;
    let at = 0;
    while (at < length && this.#state <= STATE.body && !(this.#state === STATE.head && this.out.isCongested))
      at = this.#state === STATE.head ? this.#readHead(buffer, at, length) : this.#readBody(buffer, at, length);
    this.#processing = false;
    if (at < length) this.#handleSurplus(buffer, at, length);
    this.#pipeline?.requestFlush();
    if (this.endedMs < Infinity) this.#onInputEnd();
    else if (this.#isIdle() && this.#endsItself()) this.#startClosing();
  }

  #handleSurplus(buffer: Buffer, start: number, end: number): void {
    if (this.#state <= STATE.response) this.#bufferInput(buffer, start, end);
    if (this.#state !== STATE.tunnel) return;
    this.#sinceMs = this.#context.timers.nowMs;
    this.#pipeline?.tunnel?.clientBytes(buffer, start, end);
  }

  #readHead(buffer: Buffer, start: number, length: number): number {
    this.accepted.isUsed = true;
    const input = this.#input ?? new HeadInput<RequestHead>();
    const before = input.raw.length;
    // The first read is smaller than any `maxHeaderBytes`, so most requests need not look that setting up.
    if (before > 0) input.maxBytes = this.listener().spec.maxHeaderBytes;
    const taken = Math.min(length - start, before === 0 ? FIRST_READ_BYTES : HEAD_MAX_BYTES);
    input.feed(buffer, start, start + taken);
    const result = parseRequest(input);
    const { head } = input;
    this.#input = result === DONE ? null : input;
    if (result === MORE) {
      this.#watchSoon();
      return start + taken;
    }
    if (result !== DONE || head === null) {
      this.#reject(input.error ?? ERROR.badRequestLine);
      return length;
    }
    if (head.chunked) (this.#chunked ??= new ChunkedDecoder()).reset(false);
    this.#isLastRequest = head.connectionClose;
    this.#bodyLeft = head.contentLength;
    // Set the state first, because the pipeline may respond and finish the request synchronously.
    this.#state = head.hasBody ? STATE.body : STATE.response;
    const end = start + head.sizeBytes - before;
    this.#isPipelined = end < length;
    (this.#pipeline = new RequestPipeline(this, this.engine, head)).start();
    return end;
  }

  #readBody(buffer: Buffer, start: number, length: number): number {
    if (this.#bodyLeft >= 0) {
      const end = start + Math.min(this.#bodyLeft, length - start);
      this.#bodyLeft -= end - start;
      this.#isPipelined = end < length;
      this.#pipeline?.requestBytes(buffer, start, end);
      if (this.#bodyLeft === 0) this.#requestEnd('');
      return end;
    }
    const decoder = this.#chunked as ChunkedDecoder;
    const contentBefore = decoder.contentBytes;
    const at = decoder.decode(buffer, start, length, this);
    this.#pipeline?.exchange.countReceived(at - start - (decoder.contentBytes - contentBefore));
    this.#isPipelined = at < length;
    if (decoder.error !== null) this.#failBody(decoder.error);
    else if (this.#pipeline?.exchange.isRequestTooLong(decoder.contentBytes)) this.#failBody(ERROR.bodyTooLarge);
    else if (decoder.done) this.#requestEnd(decoder.trailers);
    else return at;
    return this.#state < STATE.closing ? at : length;
  }

  /** Receives the content of a chunked body from the decoder. */
  bodyBytes(buffer: Buffer, start: number, end: number): void {
    this.#pipeline?.requestBytes(buffer, start, end);
  }

  #requestEnd(trailers: string): void {
    if (this.#pipeline?.requestEnd(parseTrailers(trailers)) === false) this.#failBody(ERROR.badTrailer);
    else if (this.#state === STATE.body) this.#state = this.#pipeline?.tunnel ? STATE.tunnel : STATE.response;
  }

  #failBody(error: HttpError): void {
    this.#pipeline?.fail(error);
    this.#startClosing();
  }

  /** Handles the client's FIN once all buffered input has been processed. A partial request is an error. */
  #onInputEnd(): void {
    if (this.#rest !== null) return;
    if (this.#state === STATE.response && this.listener().spec.abortOnClose) this.destroy();
    else if (this.#state === STATE.response) this.#context.timers.restart(this.#watch, HALF_CLOSE_PROBE_MS);
    else if (this.#state === STATE.body) this.#failBody(ERROR.incomplete);
    else if (this.#state === STATE.tunnel) this.#pipeline?.tunnel?.clientEnd();
    else if (this.#state === STATE.closing) this.#socket.destroySoon();
    else if (this.#input !== null && this.#state === STATE.head) this.#reject(ERROR.incomplete);
    else if (this.#state === STATE.head) this.#startClosing();
  }

  #onDrain(): void {
    this.#sinceMs = this.#context.timers.nowMs;
    this.#pipeline?.clientDrain();
    if (this.#state === STATE.head) this.#processRest();
    if (this.#state === STATE.head && this.#rest === null) this.resumeReading();
  }

  /** Releases all state after the socket has closed or has been handed to the HTTP/2 handler. */
  release(hadError = false): void {
    if (this.#state === STATE.closed) return;
    this.#state = STATE.closed;
    this.#watch.cancel();
    this.#rest = null;
    this.#pipeline?.cancel(!hadError);
    this.history.setDedicated(null);
  }

  // ---- closing ----

  /** Responds to a malformed request with an error and closes the connection. */
  #reject(error: HttpError): void {
    refuse(this, error, this.engine, this.#input);
    this.#startClosing();
  }

  /** Sends FIN and keeps reading for a while. Closing with unread data causes a reset, which can lose the response. */
  #startClosing(): void {
    if (this.#state >= STATE.closing) return;
    this.#state = STATE.closing;
    this.#sinceMs = this.#context.timers.nowMs;
    this.#rest = null;
    this.#input = null;
    this.out.end();
    if (this.endedMs < Infinity) this.#socket.destroySoon();
    else {
      this.resumeReading();
      this.#watchSoon();
    }
  }

  /** Closes without lingering, which is safe if no more input is expected. Returns false with TLS or unsent output. */
  #closeAtOnce(): boolean {
    this.out.end();
    if (this.scheme !== 'http' || !this.out.isDelivered) return false;
    this.#state = STATE.closing;
    this.#socket.destroy();
    return true;
  }

  #lingering(): Linger {
    return (this.#linger ??= new Linger(this.#context.timers.nowMs));
  }

  // ---- timeouts ----

  #watchSoon(): void {
    if (this.#watch.deadlineMs === Infinity && this.#state !== STATE.closed)
      this.#context.timers.restart(this.#watch, watchMs(this.listener().spec.timeouts));
  }

  #check(): void {
    const { nowMs } = this.#context.timers;
    const { timeouts } = this.listener().spec;
    const { headerMs, idleMs } = timeouts;
    const tunnelMs = this.#pipeline?.exchange.route?.spec.timeouts?.tunnelMs ?? timeouts.tunnelMs;
    if (!this.out.isDelivered && this.out.pollProgress()) this.#sinceMs = nowMs;
    const waitedMs = nowMs - this.#sinceMs;
    switch (this.#state) {
      case STATE.head:
        if (this.#input === null) {
          // Wait briefly when closing, so that a request in transit still gets a response with `Connection: close`.
          if (waitedMs >= idleMs || (this.isEnding && waitedMs >= WATCH_MAX_MS)) this.#startClosing();
        } else if (waitedMs >= headerMs) this.#reject(ERROR.timeout);
        break;
      case STATE.body:
      case STATE.response:
        if (this.#pipeline?.isUploading === false) this.#checkExchange(this.#pipeline, nowMs);
        break;
      case STATE.tunnel:
        if (nowMs - Math.max(this.#sinceMs, this.#pipeline?.pollBackendActivityMs() ?? 0) >= tunnelMs)
          this.destroy('stream-idle-timeout');
        break;
      default:
        // The linger period starts only after the whole response has left the kernel.
        if (backlogBytes(this.#socket) === 0 ? this.#lingering().isOver(nowMs) : waitedMs >= idleMs) this.destroy();
    }
    if (this.#state !== STATE.closed) this.#context.timers.restart(this.#watch, watchMs(timeouts));
  }

  #checkExchange(pipeline: RequestPipeline, nowMs: number): void {
    const { exchange } = pipeline;
    const readsBody = this.#state === STATE.body && !this.#paused;
    const error = exchangeTimeout(pipeline, { nowMs, clientSinceMs: this.#sinceMs, readsBody });
    if (error === null) {
      if (this.endedMs < Infinity && exchange.requestDone) probeClient(exchange, this.out, !pipeline.isInsideChunk);
    } else if (this.#state === STATE.body) this.#failBody(error);
    else pipeline.fail(error);
    // A client that has timed out because it does not read gets no more time to do so.
    if (this.#state === STATE.closed && this.out.isCongested) this.destroy();
  }
}
