/**
 * Probes a backend that refuses connections, since it may only be restarting. For up to the pool's `reconnectMs`,
 * requests that have no other backend wait in its queue. There is one wait per outage, after which requests fail
 * immediately.
 */
import { connect } from 'node:net';
import { isSocketPath } from '@flotilla/shared';
import { UnixSocket } from '@flotilla/shared/runtime';
import type { Timers } from '../base/timers.ts';
import { RECONNECT_PROBE_MS } from '../limits.ts';
import type { DialTarget } from '../wire/dial-lookup.ts';
import type { Outcome } from './outcome.ts';

interface Target extends DialTarget {
  readonly record: (outcome: Outcome) => void;
}

export class ReconnectProbe {
  readonly #target: Target;
  readonly #timers: Timers;
  readonly #onDone: () => void;
  /** The end of the wait, or 0 if the backend was reachable at last contact. */
  #untilMs = 0;

  /** `onDone` is called when the backend is reachable again or the wait has expired. */
  constructor(target: Target, timers: Timers, onDone: () => void) {
    this.#target = target;
    this.#timers = timers;
    this.#onDone = onDone;
  }

  get isWaiting(): boolean {
    return this.#untilMs > this.#timers.nowMs;
  }

  refused(waitMs: number): void {
    if (waitMs === 0 || this.#untilMs !== 0) return;
    this.#untilMs = this.#timers.nowMs + waitMs;
    this.#scheduleProbe();
  }

  reached(): void {
    this.#untilMs = 0;
    this.#target.record('connected');
  }

  #scheduleProbe(): void {
    this.#timers.after(RECONNECT_PROBE_MS, () => {
      if (this.isWaiting) this.#probe();
      else this.#onDone();
    });
  }

  #probe(): void {
    const { host, port, record } = this.#target;
    // Requests that can use another backend must not choose this one and wait.
    record('backend-unreachable');
    const socket = isSocketPath(host) ? new UnixSocket(this.#target) : connect({ host, port });
    const timeout = this.#timers.after(this.#untilMs - this.#timers.nowMs, () => socket.destroy());
    // Errors are handled by the `close` event that follows.
    socket.on('error', () => {});
    socket.once('connect', () => {
      this.reached();
      socket.destroy();
    });
    socket.once('close', () => {
      timeout.cancel();
      if (this.isWaiting) this.#scheduleProbe();
      else this.#onDone();
    });
  }
}
