/**
 * Keeps a socket open after our FIN until the peer closes it or stops reading. An HTTP/2 peer sends WINDOW_UPDATE and
 * PING as it reads. A closed socket would respond with a reset, and the peer would lose the rest of its data.
 */
import { backlogBytes } from '../wire/delivery.ts';
import type { Wire } from '../wire/wire.ts';
import { WATCH_MS } from './limits.ts';

/** A peer that has received everything may still be reading its own buffer, unless it sends nothing for this long. */
const QUIET_MS = 5_000;
/** The limit since output last left the kernel, so that a peer cannot hold the socket by sending. */
const STALLED_MAX_MS = 75_000;

export class GracefulClose {
  readonly #socket: Wire;
  readonly #nowMs: () => number;
  #backlogBytes: number;
  #progressMs: number;
  #inputMs = 0;

  constructor(socket: Wire, nowMs: () => number) {
    this.#socket = socket;
    this.#nowMs = nowMs;
    this.#backlogBytes = backlogBytes(socket);
    this.#progressMs = nowMs();
    const watch = setInterval(() => this.#check(), WATCH_MS).unref();
    socket.once('close', () => clearInterval(watch));
  }

  received(): void {
    this.#inputMs = this.#nowMs();
  }

  #check(): void {
    const nowMs = this.#nowMs();
    const bytes = backlogBytes(this.#socket);
    if (bytes !== this.#backlogBytes) this.#progressMs = nowMs;
    this.#backlogBytes = bytes;
    const isQuiet = bytes === 0 && nowMs - Math.max(this.#progressMs, this.#inputMs) >= QUIET_MS;
    if (isQuiet || nowMs - this.#progressMs >= STALLED_MAX_MS) this.#socket.destroy();
  }
}
