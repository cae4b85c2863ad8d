/**
 * This node's part of the cluster-wide limits. The control thread writes it to shared memory as a lease, and the proxy
 * threads read it. If the lease expires, they fall back to the node's fixed share, which is safe without any peer.
 */

/** Stalls of the control thread that are shorter than this do not affect the limits. */
export const QUOTA_LEASE_MS = 1_000;
export const SHARES_BYTES = 64;

const MEMBERS = 0;
const GROUP = 2;
const WEIGHT = 3;
const LEASE_END = 4;
const STARTED = 5;
const HAS_HISTORY = 6;
/** Int32 indexes, behind the Float64 fields. */
const URGENT = 14;
const VACANT = 15;

const CLOCK_SAMPLES_COUNT = 8;
/** A delay between the readings of the two clocks lowers a sample, so the highest one is the most accurate. */
const CLOCK_OFFSET_MS = Math.max(
  ...Array.from({ length: CLOCK_SAMPLES_COUNT }, () => Number(process.hrtime.bigint()) / 1e6 - performance.now()),
);

/** Converts a value of `performance.now()` to a monotonic time that is the same in all threads of the process. */
export function sharedClockMs(threadMs: number): number {
  return threadMs + CLOCK_OFFSET_MS;
}

export class QuotaShares {
  readonly #fields: Float64Array;
  readonly #flags: Int32Array;

  constructor(memory: SharedArrayBuffer) {
    this.#fields = new Float64Array(memory, 0, SHARES_BYTES / Float64Array.BYTES_PER_ELEMENT);
    this.#flags = new Int32Array(memory, 0, SHARES_BYTES / Int32Array.BYTES_PER_ELEMENT);
  }

  /** The number of nodes that use the limits. */
  get membersCount(): number {
    return this.#fields[MEMBERS] || 1;
  }

  get leaseEndMs(): number {
    return this.#fields[LEASE_END] as number;
  }

  /** The fraction of a bucket that this node may use before its peers have confirmed it. */
  get weight(): number {
    return this.#fields[WEIGHT] as number;
  }

  /** The number of nodes, including this one, that currently pool their shares. */
  groupCount(nowMs: number): number {
    return nowMs < this.leaseEndMs ? Math.min(this.membersCount, this.#fields[GROUP] as number) : 1;
  }

  /** The tokens that one request takes. A group of k out of n nodes pays n/k, which limits it to k/n of the budget. */
  cost(nowMs: number): number {
    return Math.max(1, (this.membersCount - (this.#flags[VACANT] as number)) / this.groupCount(nowMs));
  }

  /** False from the start of the node until it has learned what its clients used before. */
  get hasHistory(): boolean {
    return this.#fields[HAS_HISTORY] === 1;
  }

  /** The time for which this node knows what it has admitted. */
  knownForMs(nowMs: number): number {
    return this.hasHistory || this.membersCount === 1 ? Infinity : nowMs - (this.#fields[STARTED] as number);
  }

  setMembers(count: number, nowMs: number): void {
    if (this.#fields[MEMBERS] === 0) this.#fields[STARTED] = nowMs;
    this.#fields[MEMBERS] = count;
  }

  /** Sets how many of the members outside the group hold no share. `cost` leaves them out. */
  setVacantCount(count: number): void {
    this.#flags[VACANT] = count;
  }

  setHasHistory(): void {
    this.#fields[HAS_HISTORY] = 1;
  }

  renew(groupCount: number, weight: number, nowMs: number): void {
    this.#fields[GROUP] = groupCount;
    this.#fields[WEIGHT] = weight;
    this.#fields[LEASE_END] = nowMs + QUOTA_LEASE_MS;
  }

  /** Requests an early exchange with the peers. */
  urge(): void {
    if (!this.isUrgent && Atomics.exchange(this.#flags, URGENT, 1) === 0) Atomics.notify(this.#flags, URGENT);
  }

  get isUrgent(): boolean {
    return Atomics.load(this.#flags, URGENT) === 1;
  }

  clearUrgent(): void {
    Atomics.store(this.#flags, URGENT, 0);
  }

  /** Resolves at the next `urge`, or at once if one is outstanding. */
  async whenUrgent(): Promise<void> {
    await Atomics.waitAsync(this.#flags, URGENT, 0).value;
  }
}
