/** Forwards the data of an upgraded connection, such as a WebSocket, unchanged in both directions. */
import type { TunnelUser, UpstreamHandle } from '../../upstream/user.ts';
import type { Wire } from '../../wire/wire.ts';
import type { Exchange } from '../exchange.ts';
import type { ResponseSender } from '../response-sender.ts';

interface Attempt {
  readonly connection: UpstreamHandle | null;
}

export class Tunnel implements TunnelUser {
  /** Whether each side has ended its data in order. A side that disappears without doing so has aborted. */
  hasClientEnded = false;
  hasBackendEnded = false;
  readonly #exchange: Exchange;
  readonly #attempt: Attempt;
  readonly #sender: ResponseSender;

  constructor(exchange: Exchange, attempt: Attempt, sender: ResponseSender) {
    this.#exchange = exchange;
    this.#attempt = attempt;
    this.#sender = sender;
  }

  // ---- from the client ----

  clientBytes(buffer: Buffer, start: number, end: number): void {
    const upstream = this.#attempt.connection;
    if (upstream === null) return;
    upstream.out.copy(buffer, start, end);
    upstream.out.flush();
    this.clientForwarded(end - start);
  }

  clientSpliceTarget(length: number): Wire | null {
    return this.#attempt.connection?.out.spliceTarget?.(length) ?? null;
  }

  clientForwarded(length: number): void {
    this.#exchange.countReceived(length);
    if (this.#attempt.connection?.out.isCongested === true) this.#exchange.client.pauseReading();
  }

  clientEnd(): void {
    this.hasClientEnded = true;
    this.#attempt.connection?.out.end();
  }

  // ---- from the backend ----

  backendBytes(buffer: Buffer, start: number, end: number): void {
    this.#exchange.client.out.copy(buffer, start, end);
    this.#sender.flush();
  }

  backendEnd(): void {
    this.hasBackendEnded = true;
    this.#exchange.client.out.end();
  }
}
