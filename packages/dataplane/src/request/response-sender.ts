/** The one path by which responses reach the client, from a backend or generated. Both pass the response filters. */
import { Spool } from '../base/spool.ts';
import { ResponseView } from '../filter/response.ts';
import { TransformedBody } from '../filter/transformed-body.ts';
import { ERROR, type HttpError } from '../http1/errors.ts';
import type { ResponseHead } from '../http1/head.ts';
import { errorReply, type Reply, replyText } from '../http1/reply.ts';
import type { BodyFraming } from '../upstream/user.ts';
import type { Attempt } from './attempt.ts';
import { isStreaming, warnOfBuffer } from './buffered-request.ts';
import { releaseConnection } from './connection-auth.ts';
import type { Exchange } from './exchange.ts';
import { requestIdLine } from './request-id.ts';
import { finishHead, mayPersist, responseFields, switchingFields, writeContent, writeEnd } from './respond.ts';

/** Responses can wait for space, so they leave the rest to requests, which would fail. */
const DISK_SHARE = 0.5;

/** The pipeline, as the sender sees it. */
export interface SenderHost {
  /** Called when the whole response has been written. */
  responseDone(keepAlive: boolean): void;
  /** Called if the backend's response must not be forwarded. */
  refuseResponse(error: HttpError): void;
  fail(error: HttpError): void;
}

export class ResponseSender {
  /** Coarse time of the last byte from the backend, used for idle timeouts. */
  lastByteMs = 0;
  readonly #exchange: Exchange;
  readonly #attempt: Attempt;
  readonly #host: SenderHost;
  /** Null unless a filter transforms the body. */
  #body: TransformedBody | null = null;
  #trailers = '';
  #mayBuffer = false;
  /** With `buffering.response`, the content that arrived while the client could not take it. */
  #backlog: Spool | null = null;
  #afterBacklog: (() => void) | null = null;

  constructor(exchange: Exchange, attempt: Attempt, host: SenderHost) {
    this.#exchange = exchange;
    this.#attempt = attempt;
    this.#host = host;
  }

  // ---- responses of a backend ----

  /** Returns true if the body can be passed through with its chunk framing. */
  head(head: ResponseHead, framing: BodyFraming): boolean {
    const exchange = this.#exchange;
    const fields = this.#filter(head, responseFields(exchange, head));
    if (fields === null) return true;
    exchange.responded = true;
    this.#mayBuffer = exchange.route?.spec.buffering?.response === true && !isStreaming(head);
    // The length of a transformed body is unknown, like that of a body that ends with its connection.
    exchange.client.out.text(finishHead(exchange, head, this.#body === null ? framing : 'close', fields));
    return exchange.responseFraming === 'chunked' && this.#body === null;
  }

  /** Sends a 101 response. Returns false if a filter has replaced it. */
  switchingHead(head: ResponseHead): boolean {
    const exchange = this.#exchange;
    const fields = this.#filter(head, switchingFields(exchange, head));
    if (fields === null) return false;
    exchange.status = head.status;
    exchange.responded = true;
    exchange.client.out.text(`${fields}\r\n`);
    this.#flushOutput();
    return true;
  }

  content(buffer: Buffer, start: number, end: number): void {
    if (this.#body === null) this.#write(buffer, start, end);
    else this.#body.write(buffer, start, end);
  }

  end(trailers: string): void {
    if (this.#body === null) return this.#endBody(trailers);
    this.#trailers = trailers;
    this.#releaseBackend();
    this.#flushOutput();
    this.#body?.end();
  }

  flush(): void {
    if (this.#body !== null) {
      this.lastByteMs = this.#exchange.engine.context.timers.nowMs;
      if (!this.#body.flush()) this.#attempt.connection?.pauseReading();
    }
    this.#flushOutput();
  }

  /** Called when the client can take more data. */
  drain(): void {
    if (this.#backlog === null) this.#resumeSource();
    else this.#backlog.pump();
  }

  get hasBacklog(): boolean {
    return this.#backlog !== null;
  }

  /** Ends the response with `end`, once the client has everything that was buffered or is being transformed. */
  afterBacklog(end: () => void): void {
    if (this.#body !== null)
      this.#body.whenQuiet(() => {
        this.#body?.destroy();
        this.#body = null;
        this.afterBacklog(end);
      });
    else if (this.#backlog === null) end();
    else this.#afterBacklog = end;
  }

  /** Discards the transforms of a response that will not be completed. */
  stop(): void {
    this.#body?.destroy();
    this.#body = null;
    if (!this.#mayBuffer) return;
    this.#mayBuffer = false;
    this.#backlog?.close();
    this.#backlog = this.#afterBacklog = null;
  }

  #write(buffer: Buffer, start: number, end: number): void {
    if (this.#backlog === null) return writeContent(this.#exchange, buffer, start, end);
    this.#backlog.append(buffer, start, end);
    if (this.#backlog.isCongested) this.#pauseSource();
  }

  #startBacklog(): void {
    const exchange = this.#exchange;
    const backlog: Spool = new Spool(exchange.engine.spoolDisk, DISK_SHARE, () =>
      backlog.isCongested ? this.#pauseSource() : this.#resumeSource(),
    );
    this.#backlog = backlog;
    backlog.readInto({
      isReady: () => !exchange.client.out.isCongested,
      data: (chunk) => {
        writeContent(exchange, chunk, 0, chunk.length);
        this.#flushOutput();
      },
      caughtUp: () => {
        if (exchange.client.out.isCongested) return;
        if (backlog.error !== null) warnOfBuffer(exchange, backlog.error);
        backlog.close();
        this.#backlog = null;
        if (this.#afterBacklog === null) this.#resumeSource();
        else this.#afterBacklog();
      },
      failed: (error) => {
        warnOfBuffer(exchange, error);
        this.#host.fail(ERROR.bufferFull);
      },
    });
  }

  #pauseSource(): void {
    if (this.#body === null) this.#attempt.connection?.pauseReading();
    else this.#body.pause();
  }

  #resumeSource(): void {
    if (this.#body === null) this.#attempt.connection?.resumeReading();
    else this.#body.resume();
  }

  /** Returns the status line and fields as the filters have edited them, or null if another response was sent instead. */
  #filter({ status, contentLength: bodyBytes }: ResponseHead, text: string): string | null {
    const { filters } = this.#exchange;
    if (filters === null) return text;
    const fieldsStart = text.indexOf('\n') + 1;
    const response = filters.respond({ status, reason: '', bodyBytes, fields: text.slice(fieldsStart), body: null });
    if (response === null) return text;
    if (!(response instanceof ResponseView)) this.reply(response);
    else if (response.body !== null) this.#sendFiltered(response, response.body);
    else {
      if (response.transforms.length > 0) this.#transform(response);
      return text.slice(0, fieldsStart) + response.headers.edited();
    }
    return null;
  }

  #transform({ transforms }: ResponseView): void {
    this.#body = new TransformedBody(transforms, {
      data: (chunk) => {
        this.#write(chunk, 0, chunk.length);
        this.#flushOutput();
      },
      end: () => {
        this.#body = null;
        // A transform can end before its input does.
        this.#attempt.drop();
        this.#endBody(this.#trailers);
      },
      drain: () => this.#attempt.connection?.resumeReading(),
      error: (error) => {
        this.#warn(error);
        this.#host.fail(ERROR.filterFailed);
      },
    });
    this.#trailers = '';
  }

  #endBodyLater(trailers: string): void {
    this.#releaseBackend();
    this.afterBacklog(() => this.#endBody(trailers));
  }

  #endBody(trailers: string): void {
    if (this.#backlog !== null) return this.#endBodyLater(trailers);
    const exchange = this.#exchange;
    const error = writeEnd(exchange, trailers);
    if (error !== null) return this.#host.refuseResponse(error);
    this.#flushOutput();
    this.#releaseBackend();
    this.#host.responseDone(exchange.responseKeepAlive && exchange.requestDone);
  }

  #releaseBackend(): void {
    const { connection } = this.#attempt;
    this.#attempt.connection = null;
    if (connection !== null) releaseConnection(this.#exchange, connection);
  }

  #flushOutput(): void {
    const exchange = this.#exchange;
    const { out } = exchange.client;
    if (out.isEmpty) return;
    if (exchange.isResponseTooLong(exchange.responseBytes)) return this.#host.refuseResponse(ERROR.responseTooLarge);
    this.lastByteMs = exchange.engine.context.timers.nowMs;
    if (exchange.responded) exchange.responseSent = true;
    out.flush();
    if (!out.isCongested) return;
    if (!this.#mayBuffer) this.#pauseSource();
    else if (this.#backlog === null) this.#startBacklog();
  }

  // ---- generated responses ----

  /** If `mayWait` is false, the caller closes the connection next, so filters that transform the body are skipped. */
  reply(generated: Reply, mayWait = true): void {
    const exchange = this.#exchange;
    // A reply that interrupts the transform of another one must not wait for the same transform again.
    const canTransform = mayWait && this.#body === null;
    this.stop();
    this.#attempt.drop();
    const reply = withCommonFields(exchange, generated);
    const response = exchange.filters?.respond({ ...reply, bodyBytes: reply.body.length }) ?? null;
    if (response === null) this.#send(reply);
    else if (!(response instanceof ResponseView)) this.reply(response, canTransform);
    else if (canTransform || response.transforms.length === 0) this.#sendFiltered(response, response.body ?? '');
    else {
      response.destroyTransforms();
      this.#send(reply);
    }
  }

  /** A generated body is small, so it is transformed completely and sent with its length. */
  #sendFiltered({ status, reason, headers, transforms }: ResponseView, body: string): void {
    this.#attempt.drop();
    const reply = { status, reason, fields: headers.edited(), body };
    if (transforms.length === 0) return this.#send(reply);
    const chunks: Buffer[] = [];
    this.#body = new TransformedBody(transforms, {
      data: (chunk) => void chunks.push(chunk),
      end: () => this.#send({ ...reply, body: Buffer.concat(chunks).toString('latin1') }),
      drain: () => {},
      error: (error) => {
        this.#warn(error);
        this.reply(errorReply(ERROR.filterFailed));
      },
    });
    this.#body.write(Buffer.from(body, 'latin1'), 0, body.length);
    this.#body.end();
  }

  #send(reply: Reply): void {
    const exchange = this.#exchange;
    const { head, client } = exchange;
    exchange.status = reply.status;
    exchange.reason = reply.reason;
    const keepAlive = mayPersist(exchange) && head.minorVersion === 1;
    client.out.text(replyText(reply, keepAlive, head.method !== 'HEAD'));
    client.out.flush();
    this.#host.responseDone(keepAlive);
  }

  #warn(error: unknown): void {
    const { engine, listener } = this.#exchange;
    if (engine.errorLines.take())
      engine.context.log.warn({ listener: listener.spec.name, err: error }, 'a filter failed to transform a body');
  }
}

function withCommonFields(exchange: Exchange, reply: Reply): Reply {
  const date = /^date:/im.test(reply.fields) ? '' : exchange.engine.dateLine();
  return { ...reply, fields: date + requestIdLine(exchange) + reply.fields };
}
