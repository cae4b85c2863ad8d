/** The replicated tables of DNS discovery, and their rows. */
import type { BackendRelease, StoredBackend } from '@flotilla/shared';
import type { ReadonlyState } from '../../../state/state.ts';
import type { Table } from '../../../state/table.ts';

/** The latest DNS discovery result of a pool. */
export interface DiscoveryRow {
  /** Identifies the DNS query; see `discoverySource`. */
  readonly source: string;
  /** Backend IDs, sorted. */
  readonly backends: readonly string[];
  /** Why the backends may be stale or incomplete, or '' if the last lookup succeeded in full. */
  readonly fault: string;
  /** Present if the name returns subsets: the longest time that an address was missing before it came back. */
  readonly absenceMs?: number;
  /** Log time of the last change. */
  readonly sinceMs: number;
}

/** The manual overrides of a backend that has disappeared from DNS, retained in case it comes back. */
export interface RetainedOverrideRow {
  /** Null if the weight from DNS applies. */
  readonly weight: number | null;
  readonly state: StoredBackend['state'];
  /** Present if a deployment had set the state: the backend's `enabledSinceMs`, which identifies its marker. */
  readonly markedMs?: number;
  /** Present if an operator had drained the backend before that deployment. */
  readonly wasDraining?: true;
  /** Log time at which the backend disappeared. */
  readonly sinceMs: number;
}

export interface DiscoveryTables {
  /** Discovery results, keyed by pool name. */
  readonly discoveries: Table<DiscoveryRow>;
  /** Retained overrides, keyed by `pool/id`, in order of removal. */
  readonly absentees: Table<RetainedOverrideRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends DiscoveryTables {}
}

declare module '../../../state/feature.ts' {
  interface StateHooks {
    /** Returns the hold with which a deployment owns the state of a backend. */
    readonly holdOfBackend?: (state: ReadonlyState, key: string) => BackendRelease['hold'];
  }
}

declare module '../../../state/result.ts' {
  interface Notices {
    /** Backends that were added to a pool or removed from it. */
    readonly discovered: {
      readonly pool: string;
      readonly added: readonly string[];
      readonly removed: readonly string[];
    };
  }
}
