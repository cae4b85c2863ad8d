/**
 * Tracks the sizes of the batches that this node has seen, to limit the log retained before a snapshot in bytes.
 * Batches written before the node started are limited only by entry count.
 */
import type { Entry, Index } from '@flotilla/raft';
import { RETENTION_SEGMENT_BYTES, RETENTION_SEGMENTS_MAX_COUNT } from './limits.ts';
import type { Head } from './records.ts';

/** Consecutive batches. */
interface Segment {
  last: Index;
  bytes: number;
  readonly folders: string[];
}

export interface Surplus {
  /** The first index to keep, which starts a batch, or 0 if nothing needs to be removed. */
  readonly keepFrom: Index;
  /** The folders of large commands before `keepFrom`. */
  readonly folders: readonly string[];
}

export class Retention {
  #segments: Segment[] = [];

  add(head: Head, entries: readonly Entry[]): void {
    let segment = this.#segments.at(-1);
    if (segment !== undefined && head.last <= segment.last) return;
    if (segment === undefined || segment.bytes >= RETENTION_SEGMENT_BYTES)
      this.#segments.push((segment = { last: 0, bytes: 0, folders: [] }));
    if (this.#segments.length > RETENTION_SEGMENTS_MAX_COUNT) this.#segments.shift();
    segment.last = head.last;
    for (const { data } of entries) segment.bytes += data.length;
    for (const { folder } of head.large ?? []) segment.folders.push(folder);
  }

  /** Returns the part of the log that is more than `maxBytes` before the snapshot at `index`. */
  surplus(index: Index, maxBytes: number): Surplus {
    const covered = this.#segments.filter(({ last }) => last <= index);
    for (let bytes = 0; covered.length > 0 && bytes <= maxBytes; ) bytes += covered.pop()?.bytes ?? 0;
    return { keepFrom: (covered.at(-1)?.last ?? -1) + 1, folders: covered.flatMap(({ folders }) => folders) };
  }

  removed({ keepFrom }: Surplus): void {
    this.#segments = this.#segments.filter(({ last }) => last >= keepFrom);
  }
}
