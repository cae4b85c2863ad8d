/**
 * The event loop of one simulated process, with the same phases as in Node.js: due timers, then ready I/O, then
 * immediates. A paused process (SIGSTOP) runs none of them. When it resumes, its overdue timers fire before it reads
 * the messages that arrived meanwhile. That order breaks naive election timers.
 *
 * It also provides the process's clocks. Monotonic time runs at its own rate and can freeze, as in a suspended virtual
 * machine. Wall time can be offset and can jump.
 */
import type { Clock, TimerHandle } from '@flotilla/raft';
import { drained } from './world.ts';
import type { World } from './world.ts';

interface Timer {
  readonly atMs: number;
  readonly order: number;
  run: (() => void) | null;
}

export interface LoopOptions {
  readonly world: World;
  /** The clock rate: process seconds per second of virtual time. */
  readonly rate: number;
  /** Offset of the wall clock. */
  readonly wallOffsetMs: number;
  /** Returns the scheduling delay before the process handles ready work. */
  readonly latencyMs: () => number;
  /** Called when a callback throws, which would end a real process. */
  readonly onUncaught: (error: unknown) => void;
}

/** An arbitrary start date. Only time differences matter. */
const WALL_EPOCH_MS = 1_800_000_000_000;

export class NodeLoop implements Clock {
  wallOffsetMs: number;
  readonly #options: LoopOptions;
  readonly #world: World;
  /** A local time and the virtual time that corresponds to it, from which the local clock is computed. */
  #anchorLocalMs: number;
  #anchorWorldMs: number;
  #timers: Timer[] = [];
  #io: (() => void)[] = [];
  #immediates: (() => void)[] = [];
  #order = 0;
  #turning = false;
  #turnScheduled = false;
  #paused = false;
  #frozen = false;
  #ended = false;

  constructor(options: LoopOptions) {
    this.#options = options;
    this.#world = options.world;
    this.wallOffsetMs = options.wallOffsetMs;
    this.#anchorWorldMs = options.world.nowMs;
    // Monotonic clocks have an arbitrary origin.
    this.#anchorLocalMs = 1000 + options.world.nowMs * options.rate;
  }

  get ended(): boolean {
    return this.#ended;
  }

  get paused(): boolean {
    return this.#paused;
  }

  nowMs(): number {
    if (this.#frozen) return this.#anchorLocalMs;
    return this.#anchorLocalMs + (this.#world.nowMs - this.#anchorWorldMs) * this.#options.rate;
  }

  wallMs(): number {
    return Math.floor(WALL_EPOCH_MS + this.nowMs() + this.wallOffsetMs);
  }

  setTimer(atMs: number, run: () => void): TimerHandle {
    const timer: Timer = { atMs, order: this.#order++, run };
    this.#timers.push(timer);
    this.#wakeFor(timer);
    return {
      cancel: () => {
        timer.run = null;
        this.#timers = this.#timers.filter((other) => other !== timer);
      },
    };
  }

  immediate(run: () => void): void {
    if (this.#ended) return;
    this.#immediates.push(run);
    if (!this.#turning) this.#scheduleTurn();
  }

  /** Queues an I/O callback, such as for a message, a disk completion or a client request. */
  io(run: () => void): void {
    if (this.#ended) return;
    this.#io.push(run);
    if (!this.#turning) this.#scheduleTurn();
  }

  /** Pauses the process. If `frozen`, its monotonic clock stops too. */
  pause(frozen: boolean): void {
    if (this.#paused || this.#ended) return;
    this.#anchorLocalMs = this.nowMs();
    this.#anchorWorldMs = this.#world.nowMs;
    this.#paused = true;
    this.#frozen = frozen;
  }

  resume(): void {
    if (!this.#paused || this.#ended) return;
    if (this.#frozen) this.#anchorWorldMs = this.#world.nowMs;
    this.#paused = false;
    this.#frozen = false;
    for (const timer of this.#timers) this.#wakeFor(timer);
    this.#scheduleTurn();
  }

  /** Ends the process and discards all of its pending callbacks. */
  end(): void {
    this.#ended = true;
    this.#timers = [];
    this.#io = [];
    this.#immediates = [];
  }

  #wakeFor(timer: Timer): void {
    const inMs = Math.max(0, (timer.atMs - this.nowMs()) / this.#options.rate);
    // Round up: a timer that woke early because of rounding would be rescheduled for the same instant forever.
    const atMs = (Math.ceil((this.#world.nowMs + inMs) * 1000) + 1) / 1000;
    this.#world.at(atMs, () => {
      if (timer.run !== null && !this.#ended && !this.#paused) this.#scheduleTurn();
    });
  }

  #scheduleTurn(): void {
    if (this.#turnScheduled || this.#paused || this.#ended) return;
    this.#turnScheduled = true;
    this.#world.after(this.#options.latencyMs(), async () => {
      this.#turnScheduled = false;
      if (!this.#paused && !this.#ended) await this.#turn();
    });
  }

  async #turn(): Promise<void> {
    this.#turning = true;
    const nowMs = this.nowMs();
    const due = this.#timers.filter((timer) => timer.atMs <= nowMs);
    due.sort((a, b) => (a.atMs === b.atMs ? a.order - b.order : a.atMs - b.atMs));
    this.#timers = this.#timers.filter((timer) => !due.includes(timer));
    for (const timer of due) if (timer.run !== null) await this.#call(timer.run);
    for (const run of this.#io.splice(0)) await this.#call(run);
    for (const run of this.#immediates.splice(0)) await this.#call(run);
    this.#turning = false;
    if (this.#io.length > 0 || this.#immediates.length > 0) this.#scheduleTurn();
  }

  async #call(run: () => void): Promise<void> {
    if (this.#ended) return;
    try {
      run();
    } catch (error) {
      this.#options.onUncaught(error);
    }
    await drained();
  }
}
