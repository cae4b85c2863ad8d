/** Runs a BFD session with one router on real sockets and timers. Its owner decides what a failure means. */
import { randomInt } from 'node:crypto';
import { type BfdConfig, errorText } from '@flotilla/shared';
import { ADMIN_DOWN_COUNT } from './limits.ts';
import { decodePacket, encodePacket } from './packet.ts';
import { BfdSession, type SessionOptions } from './session.ts';
import { openTransport, type Path, type Transport } from './transport.ts';

export interface MonitorOptions extends Pick<SessionOptions, 'onFailure'> {
  /** Called when `isUp` changes. */
  readonly onChange: () => void;
}

export class BfdMonitor {
  readonly #options: MonitorOptions;
  readonly #session: BfdSession;
  #transport: Transport | null = null;
  #sourcePort: number | null = null;
  #socketError = '';
  #timer: NodeJS.Timeout | undefined;

  constructor(config: BfdConfig, options: MonitorOptions) {
    this.#options = options;
    this.#session = new BfdSession(config, {
      discriminator: randomInt(1, 2 ** 32),
      random: Math.random,
      send: (packet) => this.#transport?.send(encodePacket(packet)),
      onFailure: options.onFailure,
    });
  }

  get isUp(): boolean {
    return this.#session.state === 'up';
  }

  /** The error from opening the sockets, or '' if they were opened. */
  get socketError(): string {
    return this.#socketError;
  }

  /**
   * Opens the sockets, or replaces them: they are tied to the local address and the interface that existed at the time.
   */
  open(path: Path): void {
    this.#transport?.close();
    this.#transport = null;
    try {
      this.#transport = openTransport(path, this.#sourcePort, (bytes) => {
        const packet = decodePacket(bytes);
        if (packet !== null) this.#step(() => this.#session.receive(packet, performance.now()));
      });
      this.#sourcePort = this.#transport.sourcePort;
      this.#socketError = '';
    } catch (error) {
      this.#socketError = errorText(error);
    }
    this.#schedule();
  }

  configure(config: BfdConfig): void {
    this.#step(() => this.#session.configure(config));
  }

  close(): void {
    for (let sent = 0; sent < ADMIN_DOWN_COUNT; sent++) this.#session.shutDown(performance.now());
    clearTimeout(this.#timer);
    this.#transport?.close();
    this.#transport = null;
  }

  #step(action: () => void): void {
    const wasUp = this.isUp;
    action();
    this.#schedule();
    if (this.isUp !== wasUp) this.#options.onChange();
  }

  #schedule(): void {
    clearTimeout(this.#timer);
    const { nextMs, state } = this.#session;
    if (state === 'adminDown' || nextMs === Infinity) return;
    // Waiting packets are read first: this process may have been paused while the router kept sending.
    const tick = (): void => void setImmediate(() => this.#step(() => this.#session.tick(performance.now())));
    this.#timer = setTimeout(tick, Math.max(0, Math.ceil(nextMs - performance.now())));
  }
}
