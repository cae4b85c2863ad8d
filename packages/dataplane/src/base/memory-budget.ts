/** A proxy thread's share of the node's memory for things that traffic can do without, such as compressors. */

/** The steps that a node takes as its memory runs out. Each includes the previous ones. */
export type MemoryPressure = 'none' | 'uncompressed' | 'slowed' | 'refusing';

export class MemoryBudget {
  pressure: MemoryPressure = 'none';
  maxBytes: number;
  reservedBytes = 0;

  constructor(maxBytes = Infinity) {
    this.maxBytes = maxBytes;
  }

  /** Returns false, and reserves nothing, under pressure or if the share is used up. */
  tryReserve(bytes: number): boolean {
    if (this.pressure !== 'none' || this.reservedBytes + bytes > this.maxBytes) return false;
    this.reservedBytes += bytes;
    return true;
  }

  release(bytes: number): void {
    this.reservedBytes -= bytes;
  }
}
