/**
 * The requests that other nodes have open at each backend, in shared memory. The control thread writes these counts, and
 * the proxy threads add them to their own. In return, they wake the control thread when their own counts change.
 */
import { BACKEND_SLOTS_MAX, type PoolSpec } from '../contract/index.ts';

export * from './conditions.ts';

/** How closely the control thread watches a backend slot. Changes of a `sampled` slot are counted, but not urgent. */
export const LOAD_WATCH = { none: 0, sampled: 1, shared: 2 } as const;
type Watch = (typeof LOAD_WATCH)[keyof typeof LOAD_WATCH];

const HEADER_BYTES = 64;
const SLOT_BYTES = 2 * Int32Array.BYTES_PER_ELEMENT + 1;
const SIGNALLED = 0;

/** Whether a pool selects its backends by the load of all nodes. */
export function sharesLoad({ algorithm, boundedLoadRatio, loadScope }: PoolSpec): boolean {
  if (loadScope === 'node') return false;
  const isBounded = boundedLoadRatio > 0;
  return {
    'round-robin': false,
    random: false,
    'least-connections': true,
    p2c: true,
    ewma: true,
    rendezvous: isBounded,
    maglev: isBounded,
  }[algorithm];
}

export function allocateLoad(slotsCount = BACKEND_SLOTS_MAX): SharedArrayBuffer {
  return new SharedArrayBuffer(HEADER_BYTES + slotsCount * SLOT_BYTES);
}

export class LoadTable {
  /** What to add to this node's count, by slot. Usually the sum of the peers' counts, but it can be negative. */
  readonly remote: Int32Array;
  /** A value of `LOAD_WATCH` for each slot. */
  readonly watches: Uint8Array;
  readonly #changes: Int32Array;
  readonly #leaseEndMs: Float64Array;
  /** The lowest watch whose changes wake the control thread, or `SIGNALLED`. */
  readonly #signal: Int32Array;

  constructor(memory: SharedArrayBuffer) {
    const slotsCount = (memory.byteLength - HEADER_BYTES) / SLOT_BYTES;
    this.#leaseEndMs = new Float64Array(memory, 0, 1);
    this.#signal = new Int32Array(memory, Float64Array.BYTES_PER_ELEMENT, 1);
    this.remote = new Int32Array(memory, HEADER_BYTES, slotsCount);
    this.#changes = new Int32Array(memory, HEADER_BYTES + this.remote.byteLength, slotsCount);
    this.watches = new Uint8Array(memory, HEADER_BYTES + 2 * this.remote.byteLength, slotsCount);
  }

  /** Returns null if the peers report no load, or if the control thread has stopped updating it. */
  current(nowMs: () => number): Int32Array | null {
    const endMs = this.#leaseEndMs[0] as number;
    return endMs > 0 && nowMs() < endMs ? this.remote : null;
  }

  setLeaseEnd(endMs: number): void {
    this.#leaseEndMs[0] = endMs;
  }

  /** Must be called after a request has begun or ended. */
  changed(slot: number): void {
    const watch = this.watches[slot] as number;
    if (watch === LOAD_WATCH.none) return;
    Atomics.add(this.#changes, slot, 1);
    const armed = Atomics.load(this.#signal, 0);
    if (armed !== SIGNALLED && watch >= armed) this.signal();
  }

  /** Returns the number of changes since the previous call. */
  takeChanges(slot: number): number {
    return this.#changes[slot] === 0 ? 0 : Atomics.exchange(this.#changes, slot, 0);
  }

  get isSignalled(): boolean {
    return Atomics.load(this.#signal, 0) === SIGNALLED;
  }

  signal(): void {
    Atomics.store(this.#signal, 0, SIGNALLED);
    Atomics.notify(this.#signal, 0);
  }

  /** Requests a signal at the next change of a slot with at least this watch. Returns whether one was outstanding. */
  arm(watch: Watch): boolean {
    return Atomics.exchange(this.#signal, 0, watch) === SIGNALLED;
  }

  async whenSignalled(): Promise<void> {
    const armed = Atomics.load(this.#signal, 0);
    if (armed !== SIGNALLED) await Atomics.waitAsync(this.#signal, 0, armed).value;
  }
}
