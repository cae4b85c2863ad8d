/**
 * The replicated state: tables by section and a few scalars. Only `apply.ts` and `restore` write it; everybody else reads.
 *
 * Equal index means equal content on every node. What can be computed from the tables (index structures) is kept beside
 * them, is not part of the digest, and is rebuilt after a restore.
 */
import type { Derived } from './derived.ts';
import type { JournalTable } from './journal-table.ts';
import type { PinStore} from './pin-store.ts';
import { type ReadonlyPins } from './pin-store.ts';
import type { AuditRow, FeatureRow, HistoryRow, OutcomeRow, PoolRow } from './rows.ts';
import type { Table } from './table.ts';
import { type Section } from './table.ts';

/** Scalars of the state; part of the digest. */
export interface Meta {
  /** Log index of the last entry applied. */
  index: number;
  /** Replicated time: the highest stamp so far. */
  logTimeMs: number;
  /** Index of the last configuration change; 0: none yet. */
  revision: number;
  /** Log time of the last tick. */
  tickMs: number;
  /** Where the search for a free backend slot goes on, so that a slot is not reused at once. */
  slotCursor: number;
  affinityKey: string;
}

export interface CoreTables {
  /** By revision. */
  readonly history: JournalTable<HistoryRow>;
  /** By index. */
  readonly audit: JournalTable<AuditRow>;
  readonly outcomes: Table<OutcomeRow>;
  /** Empty at the first feature level. */
  readonly features: Table<FeatureRow>;
}

/** All tables. Each feature adds its own by declaration merging. */
export interface Tables extends CoreTables {}

export type TableName = keyof Tables;

export interface State extends Tables {
  readonly meta: Meta;
  readonly pins: PinStore;
  /** Not part of the digest or of snapshots: follows from the tables. */
  readonly derived: Derived;
}

/** Reading only: what everybody but the state machine gets. */
export type ReadonlySection<V> = Pick<Section<V>, 'name' | 'size' | 'bytes' | 'get' | 'has' | 'keys' | 'entries'>;
export type ReadonlyTable<V> = ReadonlySection<V> & Pick<Table<V>, 'sortedKeys'>;
export type ReadonlyState = { readonly meta: Readonly<Meta>; readonly pins: ReadonlyPins } & {
  readonly [K in TableName]: Tables[K] extends Table<infer V>
    ? ReadonlyTable<V>
    : Tables[K] extends Section<infer V>
      ? ReadonlySection<V>
      : never;
};

export function backendKey(pool: string, id: string): string {
  return `${pool}/${id}`;
}

/** All backends of a pool: those that are configured, in the order of the document, and those that are discovered. */
export function backendIds(state: Pick<ReadonlyState, 'discoveries'>, pool: PoolRow): readonly string[] {
  const found = state.discoveries.get(pool.name);
  return found === undefined ? pool.backends : [...pool.backends, ...found.backends];
}
