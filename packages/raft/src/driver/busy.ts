/**
 * Tells the peers that this process is about to block its event loop, so that they do not treat it as failed or start
 * an election. The message bypasses the core and is sent immediately, because the next event loop turn may come too
 * late.
 */
import * as limits from './limits.ts';
import type { TimerHandle, Transport } from './ports.ts';
import type { Runtime } from './runtime.ts';

export class BusyNotice {
  readonly #runtime: Runtime;
  readonly #transport: Transport;
  #count = 0;
  /** The latest term in which this node was the leader. */
  #ledTerm: number | null = null;
  #hasSteppedDown = false;
  #timer: TimerHandle | null = null;

  constructor(runtime: Runtime, transport: Transport) {
    this.#runtime = runtime;
    this.#transport = transport;
  }

  /** Starts announcing that this process is busy. Returns a function that ends the announcement. */
  begin(): () => void {
    if (this.#count++ === 0) this.#repeat();
    let ended = false;
    return () => {
      if (ended) return;
      ended = true;
      if (--this.#count > 0) return;
      this.stop();
      this.#broadcast(0);
    };
  }

  /** A leader that has stepped down must not announce that it is busy, or its followers would postpone the election. */
  roleChanged(): void {
    const { role, term } = this.#runtime.role;
    if (role === 'leader') this.#ledTerm = term;
    const hasSteppedDown = role !== 'leader' && term === this.#ledTerm;
    if (hasSteppedDown && this.#count > 0) this.#broadcast(0);
    this.#hasSteppedDown = hasSteppedDown;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #repeat(): void {
    const { clock, stopped } = this.#runtime;
    if (stopped) return;
    this.#broadcast(limits.BUSY_FOR_MS);
    this.#timer = clock.setTimer(clock.nowMs() + limits.BUSY_REPEAT_MS, () => this.#repeat());
  }

  #broadcast(forMs: number): void {
    if (this.#hasSteppedDown) return;
    const { role, links } = this.#runtime;
    const message = { type: 'busy', term: Math.max(1, role.term), forMs } as const;
    for (const peer of links.list()) this.#transport.send(peer, message, 'control');
  }
}
