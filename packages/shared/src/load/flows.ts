/**
 * Counts a node's requests by flow, in shared memory. A flow is all requests of a pool, or those among them that have
 * the same client, host or path. Threads count only while a pool is short of workers.
 *
 * Flows are hashed into a fixed number of cells, so a collision can only make a flow look larger than it is.
 */

export const FLOW_CELLS_COUNT = 16_384;

const HEADER_BYTES = 64;
const COUNT = { present: 0, open: 1, lateAt: 2 } as const;
const COUNTS_LENGTH = 4;
const VALUE = { stuckMs: 0, cap: 1, capMs: 2, timelyMs: 3, divertedMs: 4, gaveUpMs: 5, gaveUpCount: 6 } as const;
const VALUES_LENGTH = 7;
const COUNTS_BYTES = FLOW_CELLS_COUNT * COUNTS_LENGTH * Int32Array.BYTES_PER_ELEMENT;
const SEVERAL_BACKENDS = -1;

const VALUES_BYTES = FLOW_CELLS_COUNT * VALUES_LENGTH * Float64Array.BYTES_PER_ELEMENT;
const RECENT = { cell: 0, seenMs: 1, otherMs: 2, slowMs: 3, latencyMs: 4 } as const;
const RECENT_LENGTH = 5;
const RECENT_BYTES = FLOW_CELLS_COUNT * RECENT_LENGTH * Float64Array.BYTES_PER_ELEMENT;

export const FLOW_COUNTS_BYTES = HEADER_BYTES + COUNTS_BYTES + VALUES_BYTES + RECENT_BYTES;

export class FlowCounts {
  readonly #epoch: Int32Array;
  readonly #counts: Int32Array;
  readonly #values: Float64Array;
  readonly #recent: Float64Array;

  constructor(memory: SharedArrayBuffer) {
    this.#epoch = new Int32Array(memory, 0, 1);
    this.#counts = new Int32Array(memory, HEADER_BYTES, FLOW_CELLS_COUNT * COUNTS_LENGTH);
    this.#values = new Float64Array(memory, HEADER_BYTES + COUNTS_BYTES, FLOW_CELLS_COUNT * VALUES_LENGTH);
    this.#recent = new Float64Array(memory, FLOW_COUNTS_BYTES - RECENT_BYTES, FLOW_CELLS_COUNT * RECENT_LENGTH);
  }

  /** A request that was counted in an earlier epoch must not be subtracted. */
  get epoch(): number {
    return this.#epoch[0] as number;
  }

  /** Removes what the requests of a crashed thread have left. */
  clear(): void {
    this.#counts.fill(0);
    this.#values.fill(0);
    Atomics.add(this.#epoch, 0, 1);
  }

  /** Remembers the last two flows of a group, such as the clients of a pool. This is done at all times. */
  noteSeen(group: number, cell: number, nowMs: number): void {
    const at = (group % FLOW_CELLS_COUNT) * RECENT_LENGTH;
    const recent = this.#recent;
    if (recent[at + RECENT.cell] !== cell) recent[at + RECENT.otherMs] = recent[at + RECENT.seenMs] as number;
    recent[at + RECENT.cell] = cell;
    recent[at + RECENT.seenMs] = nowMs;
  }

  /** Returns when the group has last had a flow other than `cell`, or -Infinity. */
  otherSeenMs(group: number, cell: number): number {
    const at = (group % FLOW_CELLS_COUNT) * RECENT_LENGTH;
    return this.#recent[at + (this.#recent[at + RECENT.cell] === cell ? RECENT.otherMs : RECENT.seenMs)] || -Infinity;
  }

  noteSlow(cell: number, nowMs: number): void {
    this.#recent[cell * RECENT_LENGTH + RECENT.slowMs] = nowMs;
  }

  /** Returns when `noteSlow` was last called for a flow, or -Infinity. It outlasts `clear`. */
  slowMs(cell: number): number {
    return this.#recent[cell * RECENT_LENGTH + RECENT.slowMs] || -Infinity;
  }

  noteLatency(cell: number, latencyMs: number): void {
    this.#recent[cell * RECENT_LENGTH + RECENT.latencyMs] = latencyMs;
  }

  /** Returns how long the last known response of a flow took, or 0. It outlasts `clear`. */
  latencyMs(cell: number): number {
    return this.#recent[cell * RECENT_LENGTH + RECENT.latencyMs] as number;
  }

  /** The requests that wait in a queue, or for the response of a backend. */
  present(cell: number): number {
    return this.#counts[cell * COUNTS_LENGTH + COUNT.present] as number;
  }

  /** The requests that wait for the response of a backend. */
  open(cell: number): number {
    return this.#counts[cell * COUNTS_LENGTH + COUNT.open] as number;
  }

  add(cell: number, count: keyof typeof COUNT, by: number): void {
    Atomics.add(this.#counts, cell * COUNTS_LENGTH + COUNT[count], by);
  }

  noteLate(cell: number, slot: number): void {
    const at = cell * COUNTS_LENGTH + COUNT.lateAt;
    this.#counts[at] = this.#counts[at] === 0 || this.#counts[at] === slot + 1 ? slot + 1 : SEVERAL_BACKENDS;
  }

  noteTimely(cell: number): void {
    this.#counts[cell * COUNTS_LENGTH + COUNT.lateAt] = 0;
  }

  /** True if requests have been late at several backends since the flow's last timely response. */
  isLateEverywhere(cell: number): boolean {
    return this.#counts[cell * COUNTS_LENGTH + COUNT.lateAt] === SEVERAL_BACKENDS;
  }

  /**
   * `stuckMs` is when a request of the flow was last seen to occupy a worker for long. `cap` is the number of requests
   * that the flow may then have open, as of `capMs`. `timelyMs` is when its newest request with a timely response was sent, and
   * `divertedMs` when one was last diverted to a second backend. `gaveUpMs` is when the client of a stuck one last left,
   * and `gaveUpCount` how many have done so since a stuck one got its response.
   */
  get(cell: number, value: keyof typeof VALUE): number {
    return this.#values[cell * VALUES_LENGTH + VALUE[value]] as number;
  }

  set(cell: number, value: keyof typeof VALUE, to: number): void {
    this.#values[cell * VALUES_LENGTH + VALUE[value]] = to;
  }
}
