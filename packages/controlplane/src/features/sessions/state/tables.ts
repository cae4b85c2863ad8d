/** The replicated tables of session affinity, and their rows. */
import type { Table } from '../../../state/table.ts';

/** A slot whose backend is gone, while pins may still name it. */
export interface RestingSlotRow {
  readonly slot: number;
  /** Partitions of the pin table that had been swept when it was given back; one whole turn later no pin names it. */
  readonly sweptCount: number;
}

export interface PinSweepRow {
  /** Partitions swept so far. */
  readonly count: number;
}

export interface SessionsTables {
  /** By slot, in the order in which they were given back. */
  readonly restingSlots: Table<RestingSlotRow>;
  /** One row while there are pins. */
  readonly pinSweeps: Table<PinSweepRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends SessionsTables {}
}
