/** A proxy thread's share of the node's memory for things that traffic can do without, such as compressors. */
import type { MemoryPressure } from '@flotilla/shared';

/** The size of a cache or queue in relation to the budget, and the size that it needs to be useful. */
const FIT_RATIO = 0.25;
const FIT_MIN_BYTES = 2_097_152;

export class MemoryBudget {
  pressure: MemoryPressure = 'none';
  maxBytes: number;
  reservedBytes = 0;
  /** The part of `reservedBytes` that HTTP/2 windows hold. */
  windowBytes = 0;
  /** Set when a compressor did not fit, and cleared when that has been reported. */
  hasSkippedCompression = false;

  constructor(maxBytes = Infinity) {
    this.maxBytes = maxBytes;
  }

  /** Returns false, and reserves nothing, under pressure or if the share is used up. */
  tryReserve(bytes: number): boolean {
    if (this.pressure !== 'none' || this.reservedBytes + bytes > this.maxBytes) return false;
    this.reservedBytes += bytes;
    return true;
  }

  /** Scales down the size limit of a cache or queue that makes no reservations. */
  fit(wantedBytes: number): number {
    return Math.min(wantedBytes, Math.max(FIT_MIN_BYTES, this.pressure === 'none' ? this.maxBytes * FIT_RATIO : 0));
  }

  release(bytes: number): void {
    this.reservedBytes -= bytes;
  }
}
