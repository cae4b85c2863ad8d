/** The replicated tables of session affinity, and their rows. */
import type { Table } from '../../../state/table.ts';

/** The slot of a removed backend, which cannot be reused while pins may still reference it. */
export interface RestingSlotRow {
  readonly slot: number;
  /** The sweep count when the slot was retired. After one more full sweep, no pin references the slot. */
  readonly sweptCount: number;
}

export interface PinSweepRow {
  /** Number of partitions swept so far. */
  readonly count: number;
  /** After an outage: the log time at which sweeping resumes. Since level 7. */
  readonly pausedUntilMs?: number;
}

export interface SessionsTables {
  /** By slot, in order of retirement. */
  readonly restingSlots: Table<RestingSlotRow>;
  /** Has a single row while there are pins, and none otherwise. */
  readonly pinSweeps: Table<PinSweepRow>;
  /**
   * The pools that may have learned a cookie or header, by name, with the log index that recorded it. A row outlives the
   * affinity and the pool, as do the keys in pins and audit entries. Since level 7.
   */
  readonly cookiePools: Table<{ readonly index: number }>;
}

declare module '../../../state/state.ts' {
  interface Tables extends SessionsTables {}
}

declare module '../../../state/result.ts' {
  interface Notices {
    /** A session began or moved. Other nodes cannot always find its backend by hashing. */
    readonly pinned: true;
    /** A session that was unpinned by name. */
    readonly unpinned: { readonly pool: string; readonly key: string };
  }
}
