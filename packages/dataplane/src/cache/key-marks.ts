/**
 * Tells the threads of a node who is fetching a response, for which keys waiting is useless, and which URLs have been written
 * to or withdrawn. A race or a collision here costs a fetch, and never changes who gets which response.
 */

export const MARK = {
  none: 0,
  /** One request is at the backend, and the others wait for it. */
  fetching: 1,
  /** The last response was not stored, so requests do not wait for each other. */
  passing: 2,
  /** The last fetch has failed, so a stale response is served without another attempt. */
  failing: 3,
} as const;
export type Mark = (typeof MARK)[keyof typeof MARK];

const SLOTS_COUNT = 65_536;
const TICK_MS = 50;
const TICK_MASK = 2 ** 29 - 1;
/** No mark lasts this long, so a longer time means that it has ended and the counter has wrapped around. */
const LONGEST_TICKS = 600_000 / TICK_MS;

const COLUMNS_COUNT = 5;
const SECOND_MS = 1_000;

export const MARKS_BYTES = COLUMNS_COUNT * SLOTS_COUNT * Int32Array.BYTES_PER_ELEMENT;

const tickOf = (nowMs: number): number => Math.floor(nowMs / TICK_MS) % (TICK_MASK + 1);
const valueOf = (mark: Mark, untilMs: number): number => (tickOf(untilMs) << 2) | mark;

function markOf(value: number, nowMs: number): Mark {
  return (((value >>> 2) - tickOf(nowMs)) & TICK_MASK) <= LONGEST_TICKS ? ((value & 3) as Mark) : MARK.none;
}

export class KeyMarks {
  readonly #tags: Int32Array;
  readonly #values: Int32Array;
  readonly #writes: Int32Array;
  readonly #writeSeconds: Int32Array;
  readonly #withdrawals: Int32Array;

  constructor(memory: SharedArrayBuffer) {
    const column = (at: number) => new Int32Array(memory, (at * MARKS_BYTES) / COLUMNS_COUNT, SLOTS_COUNT);
    this.#tags = column(0);
    this.#values = column(1);
    this.#writes = column(2);
    this.#writeSeconds = column(3);
    this.#withdrawals = column(4);
  }

  get(hash: number, nowMs: number): Mark {
    const slot = hash & (SLOTS_COUNT - 1);
    return Atomics.load(this.#tags, slot) === hash ? markOf(Atomics.load(this.#values, slot), nowMs) : MARK.none;
  }

  /** Returns false if a request is already fetching this key, or another one with the same slot. */
  claim(hash: number, nowMs: number, forMs: number): boolean {
    const slot = hash & (SLOTS_COUNT - 1);
    const value = Atomics.load(this.#values, slot);
    if (markOf(value, nowMs) === MARK.fetching) return false;
    // A thread that loses the race must find the mark under its hash.
    Atomics.store(this.#tags, slot, hash);
    return Atomics.compareExchange(this.#values, slot, value, valueOf(MARK.fetching, nowMs + forMs)) === value;
  }

  /** Does nothing while another key with the same slot is being fetched. */
  set(hash: number, mark: Mark, nowMs: number, forMs: number): void {
    const slot = hash & (SLOTS_COUNT - 1);
    const isOther = Atomics.load(this.#tags, slot) !== hash;
    if (isOther && (mark === MARK.none || markOf(Atomics.load(this.#values, slot), nowMs) === MARK.fetching)) return;
    Atomics.store(this.#tags, slot, hash);
    Atomics.store(this.#values, slot, valueOf(mark, nowMs + forMs));
    Atomics.notify(this.#values, slot);
  }

  /** Resolves when any thread sets the mark of a key that is being fetched, or after `timeoutMs`. */
  async changed(hash: number, nowMs: number, timeoutMs: number): Promise<void> {
    const slot = hash & (SLOTS_COUNT - 1);
    // The value is read first, so that a change after the check ends the wait at once.
    const value = Atomics.load(this.#values, slot);
    if (this.get(hash, nowMs) === MARK.fetching) await Atomics.waitAsync(this.#values, slot, value, timeoutMs).value;
  }

  /** Returns a number that changes with each successful POST, PUT or DELETE of a URL. */
  writesOf(urlHash: number): number {
    return Atomics.load(this.#writes, urlHash & (SLOTS_COUNT - 1));
  }

  /** Returns the time since the latest write to a URL, in whole seconds. */
  sinceWriteMs(urlHash: number, nowMs: number): number {
    const seconds = Atomics.load(this.#writeSeconds, urlHash & (SLOTS_COUNT - 1));
    return Math.max(0, (Math.floor(nowMs / SECOND_MS) - seconds) | 0) * SECOND_MS;
  }

  countWrite(urlHash: number, nowMs: number): void {
    Atomics.store(this.#writeSeconds, urlHash & (SLOTS_COUNT - 1), Math.floor(nowMs / SECOND_MS));
    Atomics.add(this.#writes, urlHash & (SLOTS_COUNT - 1), 1);
  }

  /** Returns a number that changes whenever the backend withdraws the page of a URL. */
  withdrawalsOf(urlHash: number): number {
    return Atomics.load(this.#withdrawals, urlHash & (SLOTS_COUNT - 1));
  }

  countWithdrawal(urlHash: number): void {
    Atomics.add(this.#withdrawals, urlHash & (SLOTS_COUNT - 1), 1);
  }
}
