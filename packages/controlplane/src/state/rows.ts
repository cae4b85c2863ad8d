/** The rows of the core tables. Like all rows, they are immutable and contain only JSON values. */
import type {
  ListName,
  StoredBackend,
  StoredConfig,
  StoredPool,
  StoredSettings,
  StoredSteering,
} from '@flotilla/shared';
import type { CommandResult } from './result.ts';

/** A stored pool. Backends have their own rows, so that a weight change writes only one small row. */
export type PoolRow = Omit<StoredPool, 'backends'> & {
  /** Backend ids in the order of the document. */
  readonly backends: readonly string[];
};

/** The row type for each list of the configuration. */
export type ListRows = {
  readonly [L in ListName]: L extends 'pools' ? PoolRow : Required<StoredConfig>[L][number];
};

/** New rows by list and name. Null deletes a row. */
export type ListChanges = { readonly [L in ListName]: Readonly<Record<string, ListRows[L] | null>> };

/**
 * The rows that a configuration change replaced. Applying undo records from newest to oldest reconstructs earlier
 * documents.
 */
export interface UndoRow extends Partial<ListChanges> {
  /** By `pool/id`. */
  readonly backends?: Readonly<Record<string, StoredBackend | null>>;
  readonly settings?: StoredSettings;
  readonly steering?: StoredSteering;
  readonly order?: Readonly<Record<string, readonly string[]>>;
}

/** Identifies a log entry and its author. */
export interface Origin {
  readonly index: number;
  /** Log time of the entry. */
  readonly timeMs: number;
  readonly author: string;
  /** Where the change came from, e.g. the client's address. */
  readonly source: string;
  /** Command type, e.g. `config.replace`. */
  readonly action: string;
}

/** Whose versions a revision makes. Stored since feature level 12. */
export interface Ownership {
  /** `cluster`, or like `app/shop`. Empty if only operational state has changed. */
  readonly owners: readonly string[];
  /** By owner: the revision after which a rollback, a guard or an overwrite discards its versions. */
  readonly discardsAfter?: Readonly<Record<string, number>>;
}

export interface HistoryRow extends Omit<Origin, 'index'>, Partial<Ownership> {
  readonly revision: number;
  readonly previousRevision: number;
  /** A human-readable summary, e.g. `backend api/b1: weight 100 → 50`. */
  readonly summary: string;
  readonly undo: UndoRow;
}

export interface AuditRow extends Origin {
  readonly target: string;
  readonly summary: string;
  /** The configuration revision after the change. */
  readonly revision: number;
}

/** The cluster's feature level. This single row exists once the level has been raised. */
export interface FeatureRow {
  readonly level: number;
  /** The index of the entry that raised the level. */
  readonly index: number;
  /** The cluster had more members than the default number of voters when it was upgraded to level 7. */
  readonly allVote?: true;
  /** The cluster was upgraded to level 8, so `settings.limitTakeover` is off unless it is set. */
  readonly strictLimits?: true;
  /** The cluster was upgraded to level 9, so `settings.adaptive` is off unless it is set. */
  readonly plainPools?: true;
}

/** The stored result of a command with an idempotency key. */
export interface OutcomeRow {
  readonly index: number;
  readonly timeMs: number;
  /** A hash of the command, to detect reuse of the key for a different command. */
  readonly fingerprint: string;
  readonly result: CommandResult;
}
