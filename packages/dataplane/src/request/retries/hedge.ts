/**
 * Implements `retry.hedge`: keeps the first attempt of a request open while a second backend is tried. The first good
 * response wins, so diverting a request that was merely slow costs its client nothing.
 */
import type { ProxiedAddresses } from '../../base/connection.ts';
import type { ResponseHead } from '../../message/head.ts';
import type { Backend } from '../../routing/table.ts';
import { type BodyFraming, REUSE_CHECK, type UpstreamHandle, type UpstreamUser } from '../../upstream/user.ts';
import type { Exchange } from '../exchange.ts';
import { logRetried, restoreTiming } from '../reporting/log.ts';
import { forgetAttempt, interruptAttempt } from '../reporting/outcomes.ts';
import { mayHedge } from './retry.ts';
import { STATE } from '../states.ts';

interface HedgedAttempt extends UpstreamUser {
  readonly exchange: Exchange;
  readonly connection: UpstreamHandle | null;
  hedge: Hedge | null;
  takeConnection(): UpstreamHandle | null;
  assign(connection: UpstreamHandle, isResumed: boolean): void;
  retry(fresh: boolean): void;
  cancel(): void;
  startTimer(): void;
}

/** Tries another backend for a stuck request. One that has not been sent yet is simply moved, whatever its method. */
export function divert(attempt: HedgedAttempt): void {
  const { exchange, connection } = attempt;
  const { backend, selector } = exchange;
  if (connection === null || backend === null || attempt.hedge !== null) return;
  const { isConnecting } = connection;
  if (!(isConnecting || mayHedge(exchange)) || !selector.divert(isConnecting ? 'connect-failure' : 'reset')) return;
  interruptAttempt(exchange, 'upstream-stalled');
  if (isConnecting) attempt.cancel();
  else {
    attempt.takeConnection();
    attempt.hedge = new Hedge(attempt, connection, backend);
  }
  attempt.retry(false);
}

/** Only a request without a body or an upgrade is hedged, after it was sent. So most events cannot occur. */
export class Hedge implements UpstreamUser {
  readonly exchange: Exchange;
  readonly method: string;
  readonly reuseCheck = REUSE_CHECK.none;
  readonly upgradeOffer = '';
  readonly tunnel = null;
  readonly #attempt: HedgedAttempt;
  readonly #connection: UpstreamHandle;
  readonly #backend: Backend;
  readonly #timing: Exchange['timing'];

  constructor(attempt: HedgedAttempt, connection: UpstreamHandle, backend: Backend) {
    this.#attempt = attempt;
    this.#connection = connection;
    this.#backend = backend;
    this.#timing = attempt.exchange.timing && { ...attempt.exchange.timing };
    this.exchange = attempt.exchange;
    this.method = attempt.method;
    connection.handOver(this);
  }

  /** Takes the status of the second backend. Even a 4xx loses, because the first attempt may have used up a token. */
  settle(status: number): 'resumed' | 'dropped' {
    const hasLost = status >= 400;
    if (hasLost) this.resume();
    else this.drop();
    return hasLost ? 'resumed' : 'dropped';
  }

  /** Ends the second attempt, and continues with the first. */
  resume(): void {
    const { exchange } = this;
    const attempt = this.#attempt;
    attempt.hedge = null;
    attempt.cancel();
    // An attempt that has merely lost the race has no outcome.
    if (exchange.interruption === null && exchange.attemptStatus === 0) {
      exchange.sample?.retried(null);
      forgetAttempt(exchange);
    } else logRetried(exchange);
    exchange.selector.returnTo(this.#backend);
    this.#connection.handOver(attempt);
    attempt.assign(this.#connection, true);
    restoreTiming(exchange, this.#timing);
    if (exchange.state !== STATE.forwarding) exchange.enter(STATE.forwarding);
    attempt.startTimer();
  }

  drop(): void {
    this.#attempt.hedge = null;
    this.#connection.destroy();
  }

  // ---- events of the first connection ----

  /** An error of the first backend must not replace what the second may still send. */
  responseHead(head: ResponseHead, framing: BodyFraming): boolean {
    if (head.status >= 500) {
      this.drop();
      return true;
    }
    this.resume();
    return this.#attempt.responseHead(head, framing);
  }

  responseFailed(): void {
    this.drop();
  }

  requestRefused(): void {
    this.drop();
  }

  connectFailed(): void {
    this.drop();
  }

  proxiedAddresses(): ProxiedAddresses {
    return this.#attempt.proxiedAddresses();
  }

  hasLostBackend(): boolean {
    return false;
  }

  assigned(): void {}
  upstreamReady(): void {}
  upstreamDrain(): void {}
  interimResponse(): void {}
  switchedProtocols(): void {}
  bodyBytes(): void {}
  responseEnd(): void {}
  responseFlush(): void {}
}
