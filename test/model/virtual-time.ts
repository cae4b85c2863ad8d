/**
 * Replaces the clocks and timers of this process for good. Each timer belongs to the node whose code started it, so that
 * one node can be paused or killed, which libraries of fake timers cannot do.
 */

const EPOCH_MS = 1_800_000_000_000;

/** A tick that a microtask requests runs after all microtasks. Unlike `setImmediate`, it needs no system calls. */
const afterMicrotasks = () => new Promise<void>((resolve) => queueMicrotask(() => process.nextTick(resolve)));

export interface Process {
  state: 'running' | 'paused' | 'killed';
}

class Timer {
  dueMs = 0;
  isCancelled = false;
  readonly owner: Process;
  readonly run: () => void;

  constructor(owner: Process, run: () => void) {
    this.owner = owner;
    this.run = run;
  }

  unref(): this {
    return this;
  }
}

export class VirtualTime {
  nowMs = 0;
  /** The next timer is the last element. */
  readonly #timers: Timer[] = [];
  readonly #overdue: Timer[] = [];
  #owner: Process = { state: 'running' };

  constructor() {
    const cancel = (timer: unknown): void => {
      if (timer instanceof Timer) timer.isCancelled = true;
    };
    performance.now = () => this.nowMs;
    Date.now = () => EPOCH_MS + this.nowMs;
    Object.assign(globalThis, {
      setTimeout: (run: () => void, delayMs = 0) => this.after(this.#owner, delayMs, run),
      setInterval: (run: () => void, everyMs: number) => {
        const timer = this.after(this.#owner, everyMs, () => {
          this.#insert(timer, everyMs);
          run();
        });
        return timer;
      },
      setImmediate: (run: () => void) => this.after(this.#owner, 0, run),
      clearTimeout: cancel,
      clearInterval: cancel,
    });
  }

  after(owner: Process, delayMs: number, run: () => void): Timer {
    const timer = new Timer(owner, run);
    this.#insert(timer, delayMs);
    return timer;
  }

  within<T>(owner: Process, run: () => T): T {
    this.#owner = owner;
    return run();
  }

  async advance(byMs: number): Promise<void> {
    const endMs = this.nowMs + byMs;
    this.#timers.push(...this.#overdue.splice(0).reverse());
    while ((this.#timers.at(-1)?.dueMs ?? Infinity) <= endMs) {
      const timer = this.#timers.pop()!;
      this.nowMs = Math.max(this.nowMs, timer.dueMs);
      if (timer.owner.state === 'paused') this.#overdue.push(timer);
      if (timer.isCancelled || timer.owner.state !== 'running') continue;
      this.within(timer.owner, timer.run);
      await afterMicrotasks();
    }
    this.nowMs = endMs;
  }

  #insert(timer: Timer, delayMs: number): void {
    timer.dueMs = this.nowMs + Math.max(1, Math.ceil(delayMs));
    this.#timers.splice(this.#timers.findLastIndex(({ dueMs }) => dueMs > timer.dueMs) + 1, 0, timer);
  }
}
