/**
 * The rest of a request body after the backend has responded. A response alone is no reason to stop sending (RFC 9110
 * §7.5): receivers of webhooks, for example, respond with 202 and then read.
 *
 * An upload has its own timer, because a client that has sent everything may leave before the backend has read it.
 */
import type { Timer } from '../../base/timers.ts';
import { LINGER_MAX_MS } from '../../limits.ts';
import { ERROR, type HttpError } from '../../message/errors.ts';
import type { UpstreamHandle } from '../../upstream/user.ts';
import { BufferedRequest } from './buffered-request.ts';
import { releaseConnection } from '../connection-auth.ts';
import type { Exchange } from '../exchange.ts';
import type { ReplayBuffer } from './replay-buffer.ts';

const POLL_MAX_MS = 500;

/** The pipeline, as an upload sees it. */
export interface UploadHost {
  /** What is kept of the request body, or null if none has arrived. */
  readonly body: ReplayBuffer | BufferedRequest | null;
  /** Called after each event once the backend gets no more of the body. */
  uploadEnded(error: HttpError | null): void;
}

interface Attempt {
  readonly exchange: Exchange;
  readonly connection: UpstreamHandle | null;
  takeConnection(): UpstreamHandle | null;
}

export function setBodyWanted(exchange: Exchange, isWanted: boolean): void {
  exchange.isBodyWanted = isWanted;
}

const isWritten = ({ requestDone }: Exchange, { body }: UploadHost): boolean =>
  requestDone && !(body instanceof BufferedRequest && body.isSending);

/** Whether a part of the request body has yet to leave this process. */
export const isUploading = (exchange: Exchange, host: UploadHost, connection: UpstreamHandle): boolean =>
  exchange.head.hasBody && (!isWritten(exchange, host) || connection.awaitsSending());

export class Upload {
  readonly #attempt: Attempt;
  readonly #host: UploadHost;
  readonly #timer: Timer;
  /** A backend that ignores a body takes it for further requests, whose responses must not reach other clients. */
  #mayReuse: boolean;
  #hasResponseEnded = false;

  constructor(attempt: Attempt, host: UploadHost) {
    const { exchange, connection } = attempt;
    this.#attempt = attempt;
    this.#host = host;
    this.#mayReuse = isWritten(exchange, host) && connection?.out.isCongested === false;
    this.#timer = exchange.engine.context.timers.after(Math.min(POLL_MAX_MS, this.#timeoutMs), () => this.#poll());
    exchange.noteUploadProgress();
    exchange.engine.uploadsCount++;
    exchange.client.countUpload?.(1);
  }

  responseEnded(): void {
    const { exchange } = this.#attempt;
    this.#hasResponseEnded = true;
    if (exchange.awaitsContinue && !exchange.isBodyWanted) this.stop(null);
    else this.advance();
  }

  /** The connection must not become dedicated to a client that has left. */
  clientLeft(): void {
    this.#mayReuse = false;
  }

  /** Called when the client has sent data or the backend has read some. */
  advance(): void {
    const { exchange, connection } = this.#attempt;
    exchange.noteUploadProgress();
    if (connection !== null) {
      if (!this.#hasResponseEnded || isUploading(exchange, this.#host, connection)) return;
      this.#attempt.takeConnection();
      if (this.#mayReuse) releaseConnection(exchange, connection);
      else connection.finish();
    }
    this.#host.uploadEnded(null);
  }

  /** Discards the rest of the body, because a client may not read its response before it has sent everything. */
  stop(error: HttpError | null): void {
    this.#attempt.takeConnection()?.destroy();
    this.#host.uploadEnded(error);
  }

  close(): void {
    this.#timer.cancel();
    const { engine, client } = this.#attempt.exchange;
    engine.uploadsCount--;
    client.countUpload?.(-1);
  }

  get #awaitsBackend(): boolean {
    const { exchange, connection } = this.#attempt;
    return exchange.requestDone || connection?.out.isCongested === true;
  }

  get #timeoutMs(): number {
    const { isBodyWanted, awaitsContinue, listener, route } = this.#attempt.exchange;
    const { timeouts } = listener.spec;
    const { idleMs = timeouts.idleMs, uploadMs = timeouts.uploadMs ?? idleMs } = route?.spec.timeouts ?? {};
    const timeoutMs = this.#awaitsBackend ? idleMs : uploadMs;
    return isBodyWanted && !awaitsContinue ? timeoutMs : Math.min(timeoutMs, LINGER_MAX_MS);
  }

  #poll(): void {
    const { exchange, connection } = this.#attempt;
    const { timers } = exchange.engine.context;
    timers.restart(this.#timer, Math.min(POLL_MAX_MS, this.#timeoutMs));
    if (connection?.out.pollProgress?.() === true) exchange.noteUploadProgress();
    if (timers.nowMs - exchange.requestDoneMs < this.#timeoutMs) return;
    this.stop(this.#awaitsBackend ? ERROR.upstreamTimeout : ERROR.timeout);
  }
}
