/**
 * A hashed timer wheel for the request path. One interval drives all timeouts of a thread, and restarting a timer does
 * not allocate.
 *
 * A timer fires up to one tick late, never early. Extending a timer only updates its deadline; it moves to its new slot
 * when the wheel reaches the old one. Use one timer per purpose (idle, request head and so on), so that deadlines only
 * move forward, which is the cheap case.
 */

const TICK_MS = 20;
const SLOT_COUNT = 512;

export class Timer {
  /** When the timer is due, or Infinity if it has fired or was cancelled. */
  deadlineMs: number;
  readonly callback: () => void;
  /** The tick of the slot that holds this timer, or Infinity if it is not queued. */
  queuedTick = Infinity;
  slot: Timer[] | null = null;
  position = 0;

  constructor(deadlineMs: number, callback: () => void) {
    this.deadlineMs = deadlineMs;
    this.callback = callback;
  }

  /** Removes the timer from its slot immediately, because its callback may retain a whole connection. */
  cancel(): void {
    this.deadlineMs = Infinity;
    this.leaveSlot();
  }

  /** Marks the timer as not queued, without modifying the slot. */
  forget(): void {
    this.queuedTick = Infinity;
    this.slot = null;
  }

  leaveSlot(): void {
    const { slot } = this;
    this.forget();
    if (slot === null) return;
    const last = slot.pop() as Timer;
    if (last === this) return;
    slot[this.position] = last;
    last.position = this.position;
  }
}

export class Timers {
  readonly #slots: Timer[][] = Array.from({ length: SLOT_COUNT }, () => []);
  readonly #now: () => number;
  readonly #onLag: (delayMs: number) => void;
  #interval: NodeJS.Timeout | null = null;
  #tick: number;
  #nowMs: number;

  /** `onLag` is called on every tick with the number of milliseconds by which the tick was late. */
  constructor(now: () => number = () => performance.now(), onLag: (delayMs: number) => void = () => {}) {
    this.#now = now;
    this.#onLag = onLag;
    this.#nowMs = now();
    this.#tick = Math.floor(this.#nowMs / TICK_MS);
  }

  /** The time of the last tick. Up to one tick old, but avoids reading the clock. */
  get nowMs(): number {
    return this.#nowMs;
  }

  start(): void {
    if (this.#interval !== null) return;
    this.#interval = setInterval(() => this.advance(), TICK_MS);
    this.#interval.unref();
  }

  close(): void {
    if (this.#interval !== null) clearInterval(this.#interval);
    this.#interval = null;
    for (const slot of this.#slots) for (const timer of slot.splice(0)) timer.forget();
  }

  after(delayMs: number, callback: () => void): Timer {
    const timer = new Timer(this.#now() + delayMs, callback);
    this.#enqueue(timer);
    return timer;
  }

  /** Gives a timer (running, fired or cancelled) a new deadline. */
  restart(timer: Timer, delayMs: number): void {
    timer.deadlineMs = this.#now() + delayMs;
    // If the current slot is due before the new deadline, the wheel will requeue the timer from there.
    if (timer.queuedTick * TICK_MS <= timer.deadlineMs) return;
    timer.leaveSlot();
    this.#enqueue(timer);
  }

  /** Runs the timers that are due. Called by the interval, or directly by tests with a fake clock. */
  advance(): void {
    const beforeMs = this.#nowMs;
    this.#nowMs = this.#now();
    this.#onLag(Math.max(0, this.#nowMs - beforeMs - TICK_MS));
    const target = Math.floor(this.#nowMs / TICK_MS);
    // After a pause longer than one revolution, a single revolution is enough to visit every slot.
    let tick = Math.max(this.#tick, target - SLOT_COUNT);
    for (; tick < target; tick++) {
      // Advance first, so that callbacks cannot add timers to the slot that is being emptied.
      this.#tick = tick + 1;
      this.#runSlot(tick);
    }
  }

  #enqueue(timer: Timer): void {
    timer.queuedTick = Math.max(Math.floor(timer.deadlineMs / TICK_MS), this.#tick);
    const slot = this.#slots[timer.queuedTick % SLOT_COUNT] as Timer[];
    timer.slot = slot;
    timer.position = slot.length;
    slot.push(timer);
  }

  #runSlot(tick: number): void {
    const index = tick % SLOT_COUNT;
    const due = this.#slots[index] as Timer[];
    if (due.length === 0) return;
    this.#slots[index] = [];
    // Take timers from the end, because a callback may cancel other timers in this slot.
    for (let timer = due.at(-1); timer !== undefined; timer = due.at(-1)) {
      timer.leaveSlot();
      if (timer.deadlineMs <= this.#nowMs) {
        timer.deadlineMs = Infinity;
        timer.callback();
      } else {
        this.#enqueue(timer);
      }
    }
  }
}
