/**
 * The replicated state: a set of tables and a few scalars. It is modified only by applying entries or restoring a
 * snapshot.
 *
 * At the same log index, every node has the same state. Derived indexes are not part of the digest and are rebuilt
 * after a restore.
 */
import type { Derived } from './derived.ts';
import type { JournalTable } from './journal-table.ts';
import type { AbsentRow, DrainRow, MemberRow } from './members.ts';
import type { PinStore, ReadonlyPins } from './pin-store.ts';
import type { AuditRow, FeatureRow, HistoryRow, OutcomeRow } from './rows.ts';
import type { Section, Table } from './table.ts';

/** Scalars of the state; part of the digest. */
export interface Meta {
  /** Log index of the last entry applied. */
  index: number;
  /** Replicated time: the highest entry timestamp so far. */
  logTimeMs: number;
  /** The index of the last configuration change, or 0 if there has been none. */
  revision: number;
  /** Log time of the last tick. */
  tickMs: number;
  /** The slot at which the next search for a free backend slot starts, so that slots are not reused immediately. */
  slotCursor: number;
  affinityKey: string;
}

export interface CoreTables {
  /** By revision. */
  readonly history: JournalTable<HistoryRow>;
  /** By index. */
  readonly audit: JournalTable<AuditRow>;
  /** The audit trail without changes of weights, which a controller can make by the thousand. Since level 8. */
  readonly lastingAudit: Table<AuditRow>;
  readonly outcomes: Table<OutcomeRow>;
  /** Empty at the first feature level. */
  readonly features: Table<FeatureRow>;
  readonly members: Table<MemberRow>;
  readonly drains: Table<DrainRow>;
  /** By node id. No id is both here and in `members`. */
  readonly absentMembers: Table<AbsentRow>;
}

/** All tables. Each feature adds its own by declaration merging. */
export interface Tables extends CoreTables {}

export type TableName = keyof Tables;

export interface State extends Tables {
  readonly meta: Meta;
  readonly pins: PinStore;
  /** Indexes computed from the tables. Not part of the digest or of snapshots. */
  readonly derived: Derived;
  /** The hooks of all features, by name. Features cannot import the list that they are in, so they find them here. */
  readonly hooks: ReadonlyMap<string, readonly ((...args: unknown[]) => unknown)[]>;
}

/** Read-only views of the state, for all code outside the state machine. */
export type ReadonlySection<V> = Pick<
  Section<V>,
  'name' | 'size' | 'bytes' | 'lo' | 'hi' | 'get' | 'has' | 'keys' | 'entries'
>;
export type ReadonlyTable<V> = ReadonlySection<V> & Pick<Table<V>, 'sortedKeys'>;
export type ReadonlyState = {
  readonly meta: Readonly<Meta>;
  readonly pins: ReadonlyPins;
  readonly derived: Readonly<Pick<Derived, 'voters' | 'contested' | 'observerSets'>>;
} & Pick<State, 'hooks'> & {
    readonly [K in TableName]: Tables[K] extends Table<infer V>
      ? ReadonlyTable<V>
      : Tables[K] extends Section<infer V>
        ? ReadonlySection<V>
        : never;
  };

export function backendKey(pool: string, id: string): string {
  return `${pool}/${id}`;
}
