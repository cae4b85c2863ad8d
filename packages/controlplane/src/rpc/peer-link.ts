/**
 * An established connection between two nodes, with one JSON message per line. A side that sends messages also sends
 * pings, because TCP takes minutes to report a partition and to recover from one. An unused link carries no data.
 */
import type { Socket } from 'node:net';
import { StringDecoder } from 'node:string_decoder';

const BUFFER_MAX_BYTES = 4 * 1_048_576;
const KEEP_ALIVE_MS = 5_000;
/** The timeout is counted in checks, so that a stall of this thread is not blamed on the peer. */
const UNANSWERED_CHECKS_MAX_COUNT = 3;
const ROUND_TRIPS_COUNT = 4;
const PING = '?';
const PONG = '!';

export class PeerLink {
  readonly #socket: Socket;
  #partialLine = '';
  #hasSent = false;
  #ping: { readonly sentMs: number; checks: number } | null = null;
  #roundTripsMs: readonly number[] = [];

  constructor(socket: Socket, onMessage: (message: unknown) => void) {
    this.#socket = socket;
    socket.setTimeout(0).setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS);
    const decoder = new StringDecoder();
    socket.on('end', () => socket.destroy());
    socket.on('data', (chunk: Buffer) => {
      const lines = decoder.write(chunk).split('\n');
      lines[0] = this.#partialLine + (lines[0] ?? '');
      this.#partialLine = lines.pop() ?? '';
      if (this.#partialLine.length > BUFFER_MAX_BYTES) socket.destroy();
      for (const line of lines) if (!socket.destroyed) this.#receive(line, onMessage);
    });
    this.#sendPing();
  }

  /** Half of the shortest recent round trip, or 0 before the first. */
  get delayMs(): number {
    return this.#roundTripsMs.length === 0 ? 0 : Math.min(...this.#roundTripsMs) / 2;
  }

  send(message: unknown): boolean {
    this.#hasSent = true;
    return this.#write(JSON.stringify(message));
  }

  /** Must be called regularly. Closes the link if the peer is unresponsive. */
  check(): void {
    if (this.#ping === null) {
      if (this.#hasSent) this.#sendPing();
    } else if (++this.#ping.checks >= UNANSWERED_CHECKS_MAX_COUNT) this.#socket.destroy();
  }

  #sendPing(): void {
    this.#hasSent = false;
    this.#ping = { sentMs: performance.now(), checks: 0 };
    this.#write(PING);
  }

  #write(line: string): boolean {
    if (this.#socket.writableLength + line.length > BUFFER_MAX_BYTES) this.#socket.destroy();
    if (this.#socket.destroyed) return false;
    this.#socket.write(`${line}\n`);
    return true;
  }

  #receive(line: string, onMessage: (message: unknown) => void): void {
    if (line === PING) return void this.#write(PONG);
    if (line === PONG) return this.#onPong();
    let message: unknown;
    try {
      message = JSON.parse(line);
    } catch {
      // Skipping the line would leave a gap in the messages.
      return void this.#socket.destroy();
    }
    return onMessage(message);
  }

  #onPong(): void {
    if (this.#ping === null) return;
    this.#roundTripsMs = [...this.#roundTripsMs, performance.now() - this.#ping.sentMs].slice(-ROUND_TRIPS_COUNT);
    this.#ping = null;
  }
}
