/**
 * The token buckets of all rate limits, shared by the threads of a node.
 *
 * Every node keeps a copy of each whole bucket, and subtracts what its peers report. Reports take time, so a node may
 * use only a part of the remaining tokens until its peers have confirmed that use: its weight, but at least an even share.
 * Weights follow the traffic of all keys, so they cannot predict where a new client arrives. If the weights are uneven,
 * the parts add up to more than 1, and a key that uses them all at the same moment runs into debt.
 */
import { type BucketKey, FIELD, type RateCells } from './rate-cells.ts';
import type { QuotaShares } from './shares.ts';

/** Tokens that are refilled between two reports must fit into the bucket, or the cluster would not reach its rate. */
const CLUSTER_BURST_MIN_MS = 250;
/** Absorbs rounding errors, in tokens. */
const EPSILON = 1e-3;

export interface RateDecision {
  readonly isAdmitted: boolean;
  /** The requests that are left after this one. */
  readonly remaining: number;
  /** If admitted, the time until the bucket is full. Otherwise the time until a request can be admitted. */
  readonly resetMs: number;
}

/** A number of requests in usage reports, and the time until the bucket is full in copies of the table. */
export interface BucketAmount extends BucketKey {
  readonly amount: number;
}

export class RateTable {
  readonly #cells: RateCells;
  readonly #shares: QuotaShares;
  /** The last cell of the previous report, so that all cells get their turn if reports are full. */
  #reportedCell = 0;

  constructor(cells: RateCells, shares: QuotaShares) {
    this.#cells = cells;
    this.#shares = shares;
  }

  /** Decides on one request. A refused request takes no tokens. */
  take(key: BucketKey, burst: number, nowMs: number): RateDecision {
    const cells = this.#cells;
    const isClustered = this.#shares.membersCount > 1;
    const capacity = isClustered ? Math.max(burst, CLUSTER_BURST_MIN_MS / key.intervalMs) : burst;
    cells.lock(key);
    const decision = this.#decide(cells.findOrAdd(key, nowMs), key.intervalMs, capacity, nowMs);
    cells.unlock(key);
    return decision;
  }

  #decide(cell: number, intervalMs: number, capacity: number, nowMs: number): RateDecision {
    const cells = this.#cells;
    const shares = this.#shares;
    const cost = shares.cost(nowMs);
    this.#reprice(cell, cost);
    const knownMs = shares.knownForMs(nowMs);
    const isUnknown = knownMs < capacity * intervalMs;
    if (!isUnknown && knownMs < Infinity) this.#chargeSinceStart(cell, capacity, cost, nowMs - knownMs);
    const usedMs = Math.max(0, cells.fullAtMs(cell) - nowMs);
    const tokens = capacity - usedMs / intervalMs;
    // A full bucket admits one request even if that costs more than it holds. The rest becomes a debt.
    const missing = Math.min(cost, capacity) - tokens;
    if (missing > EPSILON) {
      cells.setInt(cell, FIELD.wasRefused, 1);
      return refusal(missing * intervalMs);
    }
    if (usedMs === 0) {
      cells.setInt(cell, FIELD.wasRefused, 0);
      // A peer's reply can list requests that it has also reported. They must not count against the client's next visit.
      cells.setInt(cell, FIELD.reserved, Math.min(0, cells.int(cell, FIELD.reserved)));
    }

    // Without history, the bucket may have been empty when the node started.
    const sinceStart = cells.int(cell, FIELD.sinceStart) + 1;
    if (isUnknown && sinceStart * cost * intervalMs > knownMs) return refusal(0);

    const pending = cells.int(cell, FIELD.pending);
    const groupCount = shares.groupCount(nowMs);
    if (groupCount > 1) {
      const part = Math.max(shares.weight, 1 / groupCount);
      const unconfirmed = Math.min(capacity, tokens + pending * cost) / cost;
      const reserved = cells.int(cell, FIELD.reserved);
      // A credit shrinks as the bucket empties, or a flood on many nodes would be admitted in waves.
      const allowance = part * (unconfirmed - (reserved < 0 ? (reserved * unconfirmed * cost) / capacity : reserved));
      if (2 * (pending + 1) >= allowance) shares.urge();
      if (pending > 0 && pending + EPSILON >= allowance) return refusal(0);
    }
    // Without a lease, the peers get a copy of the table later instead of a report.
    if (shares.membersCount > 1 && nowMs < shares.leaseEndMs) {
      cells.setInt(cell, FIELD.pending, cells.int(cell, FIELD.pending) + 1);
      cells.mark(cell);
    }
    if (isUnknown) cells.setInt(cell, FIELD.sinceStart, sinceStart);
    const resetMs = usedMs + cost * intervalMs;
    cells.raiseFullAtMs(cell, nowMs, cost * intervalMs);
    return { isAdmitted: true, remaining: Math.max(0, Math.floor(tokens / cost - 1 + EPSILON)), resetMs };
  }

  /**
   * Sets the bucket to what it would hold if it had been empty when the node started. Until now, a separate count has
   * enforced that, so the bucket itself is almost full, and a busy client would get a new burst from it.
   */
  #chargeSinceStart(cell: number, capacity: number, cost: number, startedMs: number): void {
    const cells = this.#cells;
    const count = cells.int(cell, FIELD.sinceStart);
    if (count === 0) return;
    cells.raiseFullAtMs(cell, startedMs + (capacity + count * cost) * cells.float(cell, FIELD.intervalMs), 0);
    cells.setInt(cell, FIELD.sinceStart, 0);
  }

  /** If the group has shrunk, pending requests were never covered by the shares of the lost peers, and cost more. */
  #reprice(cell: number, cost: number): void {
    const cells = this.#cells;
    const extra = cells.int(cell, FIELD.pending) * (Math.fround(cost) - cells.float(cell, FIELD.cost));
    if (extra > 0) cells.raiseFullAtMs(cell, 0, extra * cells.float(cell, FIELD.intervalMs));
    cells.setFloat(cell, FIELD.cost, cost);
  }

  /** Returns the pending requests of about `maxCount` keys at most. They stay pending until `confirm`. */
  usage(maxCount: number): BucketAmount[] {
    const cells = this.#cells;
    const usage: BucketAmount[] = [];
    for (const cell of cells.marked(this.#reportedCell, maxCount)) {
      const key = cells.keyAt(cell);
      cells.lock(key);
      const amount = cells.int(cell, FIELD.pending);
      if (amount === 0) cells.unmark(cell);
      else if (cells.find(key) === cell) usage.push({ ...key, amount });
      cells.unlock(key);
      this.#reportedCell = cell;
    }
    return usage;
  }

  /** Records that the peers have received this usage, and that they have `reserved` pending requests of their own. */
  confirm(usage: BucketAmount, reserved: number, nowMs: number): void {
    const cells = this.#cells;
    cells.lock(usage);
    const cell = cells.find(usage);
    if (cell >= 0) {
      this.#reprice(cell, this.#shares.cost(nowMs));
      cells.setInt(cell, FIELD.pending, Math.max(0, cells.int(cell, FIELD.pending) - usage.amount));
      cells.setInt(cell, FIELD.reserved, reserved);
    }
    cells.unlock(usage);
  }

  /** Takes `cost` tokens for each request that a peer has admitted. Returns this node's pending requests for the key. */
  charge(usage: BucketAmount, cost: number, nowMs: number): number {
    const cells = this.#cells;
    cells.lock(usage);
    const cell = cells.findOrAdd(usage, nowMs);
    cells.raiseFullAtMs(cell, nowMs, usage.amount * cost * usage.intervalMs);
    const reserved = cells.int(cell, FIELD.reserved);
    if (reserved > 0) cells.setInt(cell, FIELD.reserved, Math.max(0, reserved - usage.amount));
    const pending = cells.int(cell, FIELD.pending);
    cells.unlock(usage);
    return pending;
  }

  /** Copies up to `maxCount` buckets that are not full, starting at the cell `from`. `next` is null at the end. */
  copy(from: number, maxCount: number, nowMs: number): { buckets: BucketAmount[]; next: number | null } {
    const cells = this.#cells;
    const buckets: BucketAmount[] = [];
    let cell = from;
    for (; cell < cells.count && buckets.length < maxCount; cell++) {
      if (cells.fullAtMs(cell) <= nowMs) continue;
      const key = cells.keyAt(cell);
      cells.lock(key);
      // Pending requests are left out, because a report will bring them.
      const pendingMs = cells.int(cell, FIELD.pending) * cells.float(cell, FIELD.cost) * key.intervalMs;
      const amount = cells.fullAtMs(cell) - nowMs - pendingMs;
      if (amount > 0 && cells.find(key) === cell) buckets.push({ ...key, amount });
      cells.unlock(key);
    }
    return { buckets, next: cell < cells.count ? cell : null };
  }

  /** Returns the time until the bucket is full. */
  usedMs(key: BucketKey, nowMs: number): number {
    const cells = this.#cells;
    cells.lock(key);
    const cell = cells.find(key);
    const usedMs = cell < 0 ? 0 : Math.max(0, cells.fullAtMs(cell) - nowMs);
    cells.unlock(key);
    return usedMs;
  }

  /** Like `merge`, for a bucket that has all of this node's confirmed requests and none of its pending ones. */
  mergeConfirmed(bucket: BucketAmount, nowMs: number): void {
    const cells = this.#cells;
    cells.lock(bucket);
    const cell = cells.findOrAdd(bucket, nowMs);
    const pendingMs = cells.int(cell, FIELD.pending) * cells.float(cell, FIELD.cost) * bucket.intervalMs;
    cells.raiseFullAtMs(cell, nowMs + bucket.amount + pendingMs, 0);
    cells.unlock(bucket);
  }

  /** Adopts a bucket from a peer's copy if it is emptier than the local one. */
  merge(bucket: BucketAmount, nowMs: number): void {
    const cells = this.#cells;
    cells.lock(bucket);
    const cell = cells.findOrAdd(bucket, nowMs);
    cells.raiseFullAtMs(cell, nowMs + bucket.amount, 0);
    cells.unlock(bucket);
  }
}

const refusal = (resetMs: number): RateDecision => ({ isAdmitted: false, remaining: 0, resetMs });
