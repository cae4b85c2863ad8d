/**
 * The account of the time for which this thread was blocked. A blocked thread sends no requests and notices no
 * responses, so that time must not count against a peer, a connection or the disk.
 */

/** Only this many stalls extend one wait, or an overloaded replica would never notice a lost peer or disk. */
const EXCUSED_STALLS_MAX_COUNT = 8;
/** A wait that spans this many stalls has exceeded its timeout anyway. */
const KEPT_STALLS_COUNT = 64;

interface Stall {
  readonly startMs: number;
  readonly endMs: number;
}

export class BlockedTime {
  readonly #stalls: Stall[] = [];
  readonly #unrecordedMs: (nowMs: number) => number;

  /** After a stall, other code may run before the code that records it. `unrecordedMs` returns its length so far. */
  constructor(unrecordedMs: (nowMs: number) => number = () => 0) {
    this.#unrecordedMs = unrecordedMs;
  }

  record(endMs: number, gapMs: number): void {
    if (this.#stalls.push({ startMs: endMs - gapMs, endMs }) > KEPT_STALLS_COUNT) this.#stalls.shift();
  }

  /** Whether the latest stall extends a wait that began at `sinceMs`. */
  excusesLatest(sinceMs: number): boolean {
    return this.#after(sinceMs).length <= EXCUSED_STALLS_MAX_COUNT;
  }

  /** The time by which stalls extend a wait that began at `sinceMs`. */
  excusedMs(sinceMs: number, nowMs: number): number {
    return [...this.#after(sinceMs), { startMs: nowMs - this.#unrecordedMs(nowMs), endMs: nowMs }]
      .slice(0, EXCUSED_STALLS_MAX_COUNT)
      .reduce((sumMs, { startMs, endMs }) => sumMs + Math.max(0, endMs - Math.max(startMs, sinceMs)), 0);
  }

  /** The length of a wait, to be compared with its timeout. */
  waitedMs(sinceMs: number, nowMs: number): number {
    return nowMs - sinceMs - this.excusedMs(sinceMs, nowMs);
  }

  #after(sinceMs: number): Stall[] {
    return this.#stalls.slice(this.#stalls.findLastIndex(({ endMs }) => endMs <= sinceMs) + 1);
  }
}
