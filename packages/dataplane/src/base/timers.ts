/**
 * A hashed timer wheel for the request path. One interval drives all timeouts of a thread, and restarting a timer does
 * not allocate.
 *
 * A timer fires up to one tick late, never early. Extending a timer only updates its deadline; it moves to its new slot
 * when the wheel reaches the old one. Use one timer per purpose (idle, request head and so on), so that deadlines only
 * move forward, which is the cheap case.
 *
 * After a tick in which nothing used the wheel, it sleeps until its next occupied slot. Reading the time or queuing a
 * timer wakes it, so callers never see an old time.
 */
import { currentLoop } from '../wire/io-loop.ts';

const TICK_MS = 20;
const SLOT_COUNT = 512;
/** The number of empty slots from which sleeping saves wake-ups. */
const SLEEP_MIN_COUNT = 3;
/** If the wheel is this far behind, the thread may have been blocked or may not have had the CPU. */
const STALL_MS = 3 * TICK_MS;
const CATCH_UP_MAX_MS = 1_000;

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
  /** An injected clock may jump, so the wheel has to poll it. */
  readonly #maySleep: boolean;
  #interval: NodeJS.Timeout | null = null;
  /** Replaces the interval while the wheel sleeps. */
  #alarm: NodeJS.Timeout | null = null;
  /** Whether the time was read or a timer was queued since the last tick. Always false during sleep. */
  #isUsed = false;
  /** Whether the due timers are waiting until the ready sockets have been read. */
  #isCatchingUp = false;
  #tick: number;
  #nowMs: number;
  /** When `advance` should be called next. */
  #dueMs: number;

  /** `onLag` is called on every tick with the number of milliseconds by which the tick was late. */
  constructor(now?: () => number, onLag: (delayMs: number) => void = () => {}) {
    this.#now = now ?? (() => performance.now());
    this.#maySleep = now === undefined;
    this.#onLag = onLag;
    this.#nowMs = this.#now();
    this.#dueMs = this.#nowMs + TICK_MS;
    this.#tick = Math.floor(this.#nowMs / TICK_MS);
  }

  /** The time of the last tick. Up to one tick old, but avoids reading the clock. */
  get nowMs(): number {
    if (!this.#isUsed) this.#use();
    return this.#nowMs;
  }

  get isAsleep(): boolean {
    return this.#alarm !== null;
  }

  start(): void {
    if (this.#interval === null) this.#wake();
  }

  close(): void {
    this.#stopTicking();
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

  /** Runs the timers that are due. For tests with a fake clock. */
  advance(): void {
    this.#readClock();
    this.#runDue();
  }

  /** Returns by how much this tick is late. */
  #readClock(): number {
    this.#nowMs = this.#now();
    const lagMs = Math.max(0, this.#nowMs - this.#dueMs);
    this.#onLag(lagMs);
    this.#dueMs = this.#nowMs + TICK_MS;
    return lagMs;
  }

  #runDue(): void {
    const target = Math.floor(this.#nowMs / TICK_MS);
    // After a pause longer than one revolution, a single revolution is enough to visit every slot.
    let tick = Math.max(this.#tick, target - SLOT_COUNT);
    for (; tick < target; tick++) {
      // Advance first, so that callbacks cannot add timers to the slot that is being emptied.
      this.#tick = tick + 1;
      this.#runSlot(tick);
    }
  }

  #use(): void {
    this.#isUsed = true;
    if (this.#alarm !== null) this.#wake();
  }

  #wake(): void {
    this.#stopTicking();
    this.#nowMs = this.#now();
    this.#dueMs = this.#nowMs + TICK_MS;
    this.#interval = setInterval(() => this.#onTick(), TICK_MS).unref();
  }

  #stopTicking(): void {
    if (this.#interval !== null) clearInterval(this.#interval);
    if (this.#alarm !== null) clearTimeout(this.#alarm);
    this.#interval = this.#alarm = null;
  }

  #onTick(): void {
    const wasUsed = this.#isUsed;
    this.#isUsed = false;
    const lagMs = this.#readClock();
    if (this.#isCatchingUp) return;
    // A late tick keeps the wheel awake, so that `onLag` reports when the delays have ended.
    const isQuiet = !wasUsed && lagMs < TICK_MS;
    // The lag would not reveal a stall that began while the wheel was asleep.
    const behindMs = this.#nowMs - this.#tick * TICK_MS;
    if (behindMs < STALL_MS) this.#finishTick(isQuiet);
    else this.#finishTickAfterReading(isQuiet, this.#nowMs + Math.min(behindMs, CATCH_UP_MAX_MS));
  }

  #finishTick(isQuiet: boolean): void {
    this.#runDue();
    // A callback may have closed the wheel.
    if (isQuiet && this.#maySleep && this.#interval !== null) this.#sleep();
  }

  /**
   * Node.js runs timers before it reads sockets, and one turn reads only a limited number of them. After a stall of this
   * thread, peers that responded in time would therefore get a timeout. An overloaded thread always has ready sockets,
   * so the reading ends at `untilMs`.
   */
  #finishTickAfterReading(isQuiet: boolean, untilMs: number): void {
    const fullTurnsCount = currentLoop()?.fullTurnsCount;
    this.#isCatchingUp = true;
    setImmediate(() => {
      this.#isCatchingUp = false;
      const hasMoreToRead = currentLoop()?.fullTurnsCount !== fullTurnsCount;
      if (hasMoreToRead && this.#now() < untilMs) this.#finishTickAfterReading(false, untilMs);
      else this.#finishTick(isQuiet);
    });
  }

  #sleep(): void {
    let empty = 0;
    while (empty < SLOT_COUNT && this.#slots[(this.#tick + empty) % SLOT_COUNT]?.length === 0) empty++;
    if (empty < SLEEP_MIN_COUNT) return;
    this.#stopTicking();
    this.#isUsed = false;
    // The first tick after the alarm runs the slot.
    this.#alarm = setTimeout(() => this.#wake(), (this.#tick + empty) * TICK_MS - this.#nowMs + 1).unref();
  }

  #enqueue(timer: Timer): void {
    if (!this.#isUsed) this.#use();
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
