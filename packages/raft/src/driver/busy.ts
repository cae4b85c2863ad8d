/**
 * Tells the peers that this process is about to block its event loop with long work, so that they take its silence for neither a
 * failure nor a reason to hold an election. The message leaves at once, without passing through the core: there may be no next turn.
 */
import * as limits from './limits.ts';
import type { TimerHandle, Transport } from './ports.ts';
import type { Runtime } from './runtime.ts';

export class BusyNotice {
  readonly #runtime: Runtime;
  readonly #transport: Transport;
  #count = 0;
  #timer: TimerHandle | null = null;

  constructor(runtime: Runtime, transport: Transport) {
    this.#runtime = runtime;
    this.#transport = transport;
  }

  /** Returns the function that ends it. */
  begin(): () => void {
    if (this.#count++ === 0) this.#repeat();
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      if (--this.#count > 0) return;
      this.stop();
      this.#broadcast(0);
    };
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
    const { role, links } = this.#runtime;
    const message = { type: 'busy', term: Math.max(1, role.term), forMs } as const;
    for (const peer of links.list()) this.#transport.send(peer, message, 'control');
  }
}
