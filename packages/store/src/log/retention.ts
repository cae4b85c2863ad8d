/**
 * The sizes of the batches that this node has seen, so that the log behind a snapshot is limited in bytes too. Batches from before
 * its start are removed by their number alone.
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
  /** The first index to keep, which begins a batch; 0 if nothing has to go. */
  readonly keepFrom: Index;
  /** The large commands before it. */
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

  /** What lies more than `maxBytes` behind the snapshot at `index`. */
  surplus(index: Index, maxBytes: number): Surplus {
    const covered = this.#segments.filter(({ last }) => last <= index);
    for (let bytes = 0; covered.length > 0 && bytes <= maxBytes; ) bytes += covered.pop()?.bytes ?? 0;
    return { keepFrom: (covered.at(-1)?.last ?? -1) + 1, folders: covered.flatMap(({ folders }) => folders) };
  }

  removed({ keepFrom }: Surplus): void {
    this.#segments = this.#segments.filter(({ last }) => last >= keepFrom);
  }
}
