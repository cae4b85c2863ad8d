/** The replicated tables of steering, and their rows. */
import type { BgpSession } from '@flotilla/shared';
import type { Table } from '../../../state/table.ts';

/** Of the answers of all DNS servers. Grows without end; messages have its last 32 bits. */
export interface SerialRow {
  readonly value: number;
}

/** A node that can hold virtual addresses. */
export interface SteererRow {
  readonly session: string;
  /** Log time at which this session came. */
  readonly sinceMs: number;
  /** Addresses of the configuration that it has an interface for. */
  readonly can: readonly string[];
  /** Why it cannot hold the others, or any. */
  readonly reasons: readonly string[];
  /** Hash of a secret that is known to the process beside the node: whoever shows it speaks for a node that is dead. */
  readonly secretHash: string;
  /** Addresses that another program has on its machine; left out where there are none. */
  readonly foreign?: readonly string[];
  /** Addresses whose interface is up, but receives nothing from their network. Left out if there are none. */
  readonly unreachable?: readonly string[];
  /** Addresses that it has given back, and through which it has no connections any more. Left out if there are none. */
  readonly drained?: readonly string[];
  /** Left out where it has no neighbors. */
  readonly bgp?: readonly BgpSession[];
}

export interface SteeringTables {
  /** By node id: who can hold addresses. */
  readonly steerers: Table<SteererRow>;
  /** One row once there are DNS zones. */
  readonly serials: Table<SerialRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends SteeringTables {}
}
