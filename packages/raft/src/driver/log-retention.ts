/**
 * Decides how many entries to retain before a snapshot, so that a slightly lagging follower does not need the snapshot.
 * Limits both count and size, since a count alone could retain 10,000 entries of 10 MB each.
 */
import type { Index } from '../core/types.ts';

/** Entry sizes are tracked in segments of this size, to keep the list short. */
const SEGMENT_BYTES = 1024 * 1024;

interface Segment {
  last: Index;
  bytes: number;
}

export class LogRetention {
  readonly #maxCount: number;
  readonly #maxBytes: number;
  /** Oldest first. Together they cover at least `maxBytes`, once that much has been applied. */
  readonly #segments: Segment[] = [];
  #bytes = 0;
  /** Last index before the first segment. The entries after it already fill the byte limit. */
  #droppable: Index = 0;

  constructor(maxCount: number, maxBytes: number) {
    this.#maxCount = maxCount;
    this.#maxBytes = maxBytes;
  }

  /** Records that entries up to `index` were applied, with a total of `bytes` since the last call. */
  recordApplied(index: Index, bytes: number): void {
    const newest = this.#segments.at(-1);
    if (newest !== undefined && newest.bytes + bytes <= SEGMENT_BYTES) {
      newest.last = index;
      newest.bytes += bytes;
    } else this.#segments.push({ last: index, bytes });
    this.#bytes += bytes;
    for (;;) {
      const oldest = this.#segments[0];
      if (oldest === undefined || this.#bytes - oldest.bytes < this.#maxBytes) return;
      this.#bytes -= oldest.bytes;
      this.#droppable = oldest.last;
      this.#segments.shift();
    }
  }

  /** Returns the highest index that may be compacted once a snapshot at `index`, the last applied entry, is saved. */
  compactTo(index: Index, capBytes = Infinity): Index {
    let bytes = 0;
    let droppable = this.#droppable;
    for (const segment of this.#segments.toReversed()) {
      bytes += segment.bytes;
      if (bytes <= Math.min(this.#maxBytes, capBytes)) continue;
      droppable = segment.last;
      break;
    }
    return Math.max(0, index - this.#maxCount, droppable);
  }
}
