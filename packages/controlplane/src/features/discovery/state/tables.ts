/** The replicated tables of DNS discovery, and their rows. */
import type { StoredBackend } from '@flotilla/shared';
import type { Table } from '../../../state/table.ts';

/** What the name of a pool stands for. */
export interface DiscoveryRow {
  /** What was asked for: see `discoverySource`. */
  readonly source: string;
  /** Ids, sorted. */
  readonly backends: readonly string[];
  /** Why there is no newer answer; '' where there is. */
  readonly fault: string;
  /** Log time at which the set or the fault changed last. */
  readonly sinceMs: number;
}

/** What was set by hand on a backend that DNS no longer names, should it come back. */
export interface AbsenteeRow {
  /** Null: as DNS says. */
  readonly weight: number | null;
  readonly state: StoredBackend['state'];
  /** Log time at which it went. */
  readonly sinceMs: number;
}

export interface DiscoveryTables {
  /** By pool: the backends that were found by name. */
  readonly discoveries: Table<DiscoveryRow>;
  /** By `pool/id`, in the order in which they went. */
  readonly absentees: Table<AbsenteeRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends DiscoveryTables {}
}
