/** The two requests that a stopping node sends to its steering agent: one before its listeners close, and one after. */
import { setTimeout as pause } from 'node:timers/promises';
import type { SteeringPort } from '@flotilla/shared';
import { HANDSHAKE_GRACE_MS, STEERING_CLOSING_MAX_MS } from './limits.ts';

export class ClosingHandshake {
  #closed: () => void = () => undefined;
  #flushed: () => void = () => undefined;

  /** Resolves when the agent turns away new connections, and the TCP handshakes in progress have had time to finish. */
  async rejectNewConnections(agent: SteeringPort): Promise<void> {
    const closed = new Promise<void>((resolve) => (this.#closed = resolve));
    agent.send({ type: 'closing' });
    await Promise.race([closed, pause(STEERING_CLOSING_MAX_MS)]);
    await pause(HANDSHAKE_GRACE_MS);
  }

  /** Resolves when the agent reports that the kernel has sent all data, or after `withinMs`. */
  async flush(agent: SteeringPort, withinMs: number): Promise<void> {
    const flushed = new Promise<void>((resolve) => (this.#flushed = resolve));
    const timer = setTimeout(this.#flushed, withinMs);
    agent.send({ type: 'flush' });
    await flushed;
    clearTimeout(timer);
  }

  onClosed(): void {
    this.#closed();
  }

  onFlushed(): void {
    this.#flushed();
  }
}
