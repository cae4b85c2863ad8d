/**
 * Runs a health check that exchanges several messages with a backend. A script is a generator that yields whenever it
 * needs more input. Unlike an async function, it processes each read before the socket can report its close.
 *
 * All strings that are sent and received are Latin-1, so that each character is one byte.
 */
import type { Socket } from 'node:net';
import { networkErrorText } from '../../rpc/network-error.ts';
import { type Attempt, DROPPED_CODES, OTHER_ROLE, type Outcome, SERVER_FULL } from './attempt.ts';
import { quote } from './bytes.ts';

/** The most input that a script may search or buffer while it waits for one message. */
export const MESSAGE_MAX_BYTES = 16_384;
/** Leaves room for 64 KiB of an HTTP body in chunks of one byte. */
const RECEIVED_MAX_BYTES = 524_288;
/** How long a backend has to close the connection after the check has ended. */
const LINGER_MS = 1_000;

export type Reading<T> = Generator<void, T, void>;

export type { Outcome };

export const up = (detail: string): Outcome => ({ ok: true, detail });
export const down = (detail: string): Outcome => ({ ok: false, detail });
export const otherRole = (detail: string): Outcome => ({ ...down(detail), code: OTHER_ROLE });

/** A server that refuses a check for lack of connections is alive, but does not report its role. */
export const full = (detail: string, role: string | undefined): Outcome => ({
  ok: role === undefined,
  detail: `full: ${detail}`,
  code: SERVER_FULL,
});

/** Starts TLS on a connected socket, and calls `ready` after the handshake. */
export type StartTls = (ready: (secured: Socket) => void) => void;

export class Conversation {
  /** The received bytes that the script has not taken yet. */
  input = '';
  /** True once the backend has closed its side of the connection. */
  hasEnded = false;
  /** Names what the script is waiting for, for failure reasons. */
  expected = 'a response';
  /** If true, failure reasons do not show the input, because it could repeat a password. */
  isConfidential = false;
  /** Sent when the check ends for any reason, including a timeout. It should make the backend close the connection. */
  closingMessage = '';
  readonly attempt: Attempt;
  /** Null during a TLS handshake. */
  #socket: Socket | null = null;
  #script: Reading<Outcome> | null = null;
  #receivedBytes = 0;
  readonly #startTls: StartTls | null;

  /** `startTls` is null unless the script must negotiate TLS within its protocol. */
  constructor(socket: Socket, attempt: Attempt, startTls: StartTls | null) {
    this.attempt = attempt;
    this.#startTls = startTls;
    this.#listen(socket);
  }

  run(script: Reading<Outcome>): void {
    this.#script = script;
    this.attempt.describeTimeout = (timeoutMs) => this.#failure(`timeout after ${timeoutMs} ms`);
    this.#resume();
  }

  get needsTls(): boolean {
    return this.#startTls !== null;
  }

  get localAddress(): string {
    return this.#socket?.localAddress ?? '';
  }

  send(bytes: string): void {
    this.#socket?.write(bytes, 'latin1');
  }

  take(count: number): string {
    const taken = this.input.slice(0, count);
    this.input = this.input.slice(count);
    return taken;
  }

  /** Waits until the input has at least `count` bytes. */
  *fill(count: number): Reading<void> {
    while (this.input.length < count) yield;
  }

  /** Takes one line, and returns it without its LF or CRLF. */
  *line(): Reading<string> {
    while (!this.input.includes('\n')) yield;
    const line = this.take(this.input.indexOf('\n') + 1);
    return line.slice(0, line.endsWith('\r\n') ? -2 : -1);
  }

  *startTls(): Reading<void> {
    this.#socket = null;
    this.input = '';
    this.expected = 'a TLS handshake';
    this.#startTls?.((secured) => {
      this.#listen(secured);
      this.#resume();
    });
    yield;
  }

  /** Closes the connection without a reset, which many servers would log. Returns false if that is not possible. */
  close(): boolean {
    this.#script = null;
    const socket = this.#socket;
    if (socket === null || !socket.writable || this.#receivedBytes > RECEIVED_MAX_BYTES) return false;
    if (this.closingMessage === '') socket.end();
    else this.send(this.closingMessage);
    const timer = setTimeout(() => socket.destroy(), LINGER_MS).unref();
    socket.unref().once('close', () => clearTimeout(timer));
    return true;
  }

  #listen(socket: Socket): void {
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => {
      this.#receivedBytes += chunk.length;
      if (this.#script !== null) {
        this.input += chunk.toString('latin1');
        this.#resume();
      }
      if (this.#receivedBytes <= RECEIVED_MAX_BYTES) return;
      this.attempt.settle(false, 'response too large');
      socket.destroy();
    });
    socket.on('end', () => {
      if (socket !== this.#socket) return;
      this.hasEnded = true;
      this.#resume();
    });
    socket.prependListener('error', (error: NodeJS.ErrnoException) => {
      const isDropped = this.#receivedBytes === 0 && DROPPED_CODES.has(error.code);
      this.attempt.settle(false, this.#failure(networkErrorText(error)), isDropped ? error.code : undefined);
    });
  }

  #resume(): void {
    const outcome = this.#advance();
    if (outcome !== null) this.attempt.settle(outcome.ok, outcome.detail, outcome.code);
  }

  #advance(): Outcome | null {
    if (this.#script === null) return null;
    try {
      const next = this.#script.next();
      if (next.done === true) return next.value;
    } catch (error) {
      // Uncaught in a socket event, this would crash the control thread on every node.
      return down(networkErrorText(error));
    }
    if (this.hasEnded)
      return { ...down(this.#failure('connection closed')), ...(this.#receivedBytes === 0 && { code: 'ECONNRESET' }) };
    return this.input.length >= MESSAGE_MAX_BYTES ? down(this.#failure('response too large')) : null;
  }

  #failure(cause: string): string {
    const shown = this.isConfidential ? 'an incomplete one' : quote(this.input);
    return `${cause}: expected ${this.expected}, received ${this.input === '' ? 'nothing' : shown}`;
  }
}
