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

/** A pool without its backends: they have rows of their own, so that a weight change costs one small row. */
export type PoolRow = Omit<StoredPool, 'backends'> & {
  /** Backend ids in the order of the document. */
  readonly backends: readonly string[];
};

/** The row of an item of each list. */
export type ListRows = {
  readonly [L in ListName]: L extends 'pools' ? PoolRow : Required<StoredConfig>[L][number];
};

/** New rows of each list by name; null for "gone". */
export type ListChanges = { readonly [L in ListName]: Readonly<Record<string, ListRows[L] | null>> };

/** What a configuration change replaced. Applied backwards, newest first, these give every former document. */
export interface UndoRow extends Partial<ListChanges> {
  /** By `pool/id`. */
  readonly backends?: Readonly<Record<string, StoredBackend | null>>;
  readonly settings?: StoredSettings;
  readonly steering?: StoredSteering;
  readonly order?: Readonly<Record<string, readonly string[]>>;
}

export interface HistoryRow {
  readonly revision: number;
  readonly previousRevision: number;
  readonly timeMs: number;
  readonly author: string;
  /** Where the change came from, e.g. the client's address. */
  readonly source: string;
  /** Command type, e.g. `config.replace`. */
  readonly action: string;
  /** A line for people, e.g. `backend api/b1: weight 100 → 50`. */
  readonly summary: string;
  readonly undo: UndoRow;
}

export interface AuditRow {
  readonly index: number;
  readonly timeMs: number;
  readonly author: string;
  readonly source: string;
  readonly action: string;
  readonly target: string;
  readonly summary: string;
  /** Revision of the configuration after it. */
  readonly revision: number;
}

/** Beyond the first feature level; one row. */
export interface FeatureRow {
  readonly level: number;
  /** Of the entry that raised it. */
  readonly index: number;
}

/** The stored answer of a command that carried an idempotency key. */
export interface OutcomeRow {
  readonly index: number;
  readonly timeMs: number;
  /** Hash of what was asked, so that a key cannot be used for something else. */
  readonly fingerprint: string;
  readonly result: CommandResult;
}
