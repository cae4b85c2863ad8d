/**
 * The traffic of one sampling interval, in a form that can be summed over backends and nodes. Percentiles cannot be
 * summed, so latencies are counted in buckets and percentiles are derived from the totals.
 *
 * The packed form is a list of numbers: requests, errors, connections, flags, and the counts of the non-empty buckets.
 */
import { DURATION_BUCKETS_SECONDS } from '@flotilla/shared';

export const BUCKETS_COUNT = DURATION_BUCKETS_SECONDS.length + 1;
const HEAD_COUNT = 4;
/** The flags have one bit per non-empty bucket, followed by this bit. */
const DOWN = 1 << BUCKETS_COUNT;
/** Maximum length of a packed load. */
export const packedMaxCount = HEAD_COUNT + BUCKETS_COUNT;

export class Load {
  requests = 0;
  errors = 0;
  /** Connections that were open at the end of the interval. */
  connections = 0;
  /** For the load of a backend: true if its verdict was not `up`. */
  isDown = false;
  readonly buckets: number[] = new Array<number>(BUCKETS_COUNT).fill(0);

  get isIdle(): boolean {
    return this.requests === 0 && this.errors === 0 && this.connections === 0;
  }

  /** Adds the packed load that starts at offset `at` of `from`. */
  add(from: ArrayLike<number>, at = 0): void {
    this.requests += from[at] ?? 0;
    this.errors += from[at + 1] ?? 0;
    this.connections += from[at + 2] ?? 0;
    const flags = from[at + 3] ?? 0;
    if ((flags & DOWN) !== 0) this.isDown = true;
    let next = at + HEAD_COUNT;
    for (let bucket = 0; bucket < BUCKETS_COUNT; bucket++) {
      if ((flags & (1 << bucket)) === 0) continue;
      this.buckets[bucket] = (this.buckets[bucket] ?? 0) + (from[next] ?? 0);
      next++;
    }
  }

  packed(): number[] {
    let flags = this.isDown ? DOWN : 0;
    const counts = this.buckets.filter((count, bucket) => {
      if (count > 0) flags |= 1 << bucket;
      return count > 0;
    });
    return [this.requests, this.errors, this.connections, flags, ...counts];
  }

  /**
   * Returns the latency percentile in ms, or null if there were no responses. The result is accurate to the width of
   * its bucket, and is capped at the highest bucket bound.
   */
  percentileMs(ratio: number): number | null {
    const total = this.buckets.reduce((sum, count) => sum + count, 0);
    if (total === 0) return null;
    const rank = Math.max(1, Math.ceil(total * ratio));
    let before = 0;
    for (const [bucket, count] of this.buckets.entries()) {
      if (before + count < rank) {
        before += count;
        continue;
      }
      const lower = DURATION_BUCKETS_SECONDS[bucket - 1] ?? 0;
      const upper = DURATION_BUCKETS_SECONDS[bucket] ?? lower;
      return (lower + ((upper - lower) * (rank - before)) / count) * 1000;
    }
    return null;
  }
}

/** Returns the offset just past the packed load that starts at `at`. */
export function packedEnd(from: ArrayLike<number>, at: number): number {
  let end = at + HEAD_COUNT;
  for (let flags = (from[at + 3] ?? 0) & (DOWN - 1); flags !== 0; flags &= flags - 1) end++;
  return end;
}

/**
 * The value by which backends are ranked. Includes open connections, because streams count as requests only when they
 * end.
 */
export function packedTraffic(from: ArrayLike<number>, at = 0): number {
  return (from[at] ?? 0) + (from[at + 2] ?? 0);
}

/** Validates a packed load received from a peer. An unrelated server may be listening at the peer's address. */
export function isPacked(value: unknown): value is readonly number[] {
  if (!Array.isArray(value) || value.length < HEAD_COUNT || value.length > packedMaxCount) return false;
  return value.every((item) => Number.isSafeInteger(item) && (item as number) >= 0);
}
