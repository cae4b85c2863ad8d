/**
 * Drains a proxy thread. Each response closes its connection, idle connections are closed, and those that remain at the
 * deadline are destroyed and counted. New connections are still served while steering moves traffic to other nodes.
 */
import type { DataplaneContext } from '../base/context.ts';
import type { Timer } from '../base/timers.ts';
import { DRAIN_CLOSE_IDLE_RATIO } from '../listeners/limits.ts';
import type { ListenerSet } from '../listeners/listener-set.ts';
import { engineOf } from '../request/engine.ts';

/** How often a drain checks whether all connections have closed. */
const DRAIN_CHECK_MS = 50;

export class Drain {
  readonly #listeners: ListenerSet;
  readonly #context: DataplaneContext;
  readonly #drained: (cutCount: number) => void;
  #timers: Timer[] = [];
  #onStopped: ((cutCount: number) => void) | null = null;
  active = false;

  constructor(listeners: ListenerSet, context: DataplaneContext, drained: (cutCount: number) => void) {
    this.#listeners = listeners;
    this.#context = context;
    this.#drained = drained;
  }

  /** True if the thread will exit after the drain. */
  get stopping(): boolean {
    return this.#onStopped !== null;
  }

  /** Starts a drain, or replaces its deadline. Pass `onStopped` to stop the thread once no connections remain. */
  begin(deadlineMs: number, onStopped: ((cutCount: number) => void) | null): void {
    // A drain through the API must not move the deadline of a shutdown, after which the thread is terminated.
    if (this.stopping && onStopped === null) return;
    this.#cancel();
    this.active = true;
    this.#onStopped = onStopped;
    const { timers } = this.#context;
    const engine = engineOf(this.#context);
    const check: Timer = timers.after(0, () => {
      if (this.#listeners.isDrained() && engine.uploadsCount === 0) this.#finish(0);
      else timers.restart(check, DRAIN_CHECK_MS);
    });
    const idle = timers.after(deadlineMs * DRAIN_CLOSE_IDLE_RATIO, () => this.#listeners.closeConnections());
    // An upload may still have its client connection, so a sum could count it twice.
    const cut = (): number => Math.max(engine.uploadsCount, this.#listeners.destroyConnections());
    const deadline = timers.after(deadlineMs, () => this.#finish(cut()));
    this.#timers = [check, idle, deadline];
  }

  undo(): void {
    if (this.stopping) return;
    this.#cancel();
    this.active = false;
  }

  #finish(cutCount: number): void {
    this.#cancel();
    this.#drained(cutCount);
    this.#onStopped?.(cutCount);
  }

  #cancel(): void {
    for (const timer of this.#timers) timer.cancel();
    this.#timers = [];
  }
}
