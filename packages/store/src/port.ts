/**
 * What the log needs of a database: values by key, of which one is replaced only where it is still the one that was read. etcd and
 * DynamoDB have one file each that fills this port; all pass the suite in `testing/store-suite.ts`.
 *
 * Reads are linearizable: they see every write that was answered before them. Each call ends within `REQUEST_TIMEOUT_MS`, with a
 * `StoreError` where the database did not answer well; only a removal may take longer, while it gets on.
 */

export interface Stored {
  readonly value: Uint8Array;
  /** Higher with each write of the key. */
  readonly version: number;
}

export interface Pair {
  readonly key: string;
  readonly value: Uint8Array;
}

/**
 * Keys from `from` up to and without `to`, in the order of their bytes (keys are ASCII). All are of one folder, which is what `from` has
 * before its first slash: DynamoDB keeps each in a place of its own, so that a snapshot being written does not slow the rest down.
 */
export interface KeySpan {
  readonly from: string;
  readonly to: string;
}

export interface Replacement extends Pair {
  /** That of the value to replace; null where there must be none. */
  readonly version: number | null;
  /**
   * Durable before, or at the same time as, the replacement. Where that fails they may be written all the same: they are to be facts
   * that are true anyway.
   */
  readonly first?: readonly Pair[];
}

export interface TidyRequest {
  readonly isLeader: boolean;
  /** Applies if the address of the store says nothing about compaction. */
  readonly compactsByDefault: boolean;
  /** On the monotonic clock. */
  readonly nowMs: number;
}

export interface Store {
  /** For messages: `etcd` or `DynamoDB`. */
  readonly name: string;
  /** Of one value. */
  readonly valueMaxBytes: number;
  /** How often a node writes that it lives. Seldom, where each write is paid for. */
  readonly beatMs: number;
  get(key: string): Promise<Stored | null>;
  /**
   * Answers the new version; null where another value was there. An answer may be lost after the write was made, and a repetition by
   * the client then finds its own value: after null or an error only the value tells whose it is.
   */
  replace(replacement: Replacement): Promise<number | null>;
  /** A repetition may come true late, even after a later value: what is put is a fact, or is soon put anew. */
  put(pair: Pair): Promise<void>;
  /** The first pairs of the span: at least one where there is any, and at most some megabytes. */
  list(span: KeySpan): Promise<readonly Pair[]>;
  remove(span: KeySpan): Promise<void>;
  /**
   * The value of the key whenever it differs from `version`, from now on. Some between may be left out, never the last. Ends with the
   * signal; throws a `StoreError` where the database can't be followed any longer.
   */
  follow(key: string, version: number | null, signal: AbortSignal): AsyncIterable<Stored>;
  /**
   * Looks after the history that the database keeps beside the values. Called every `TIDY_EVERY_MS`. Returns a warning for people if
   * that history grows without a limit.
   */
  tidy?(request: TidyRequest): Promise<string | null>;
  close(): Promise<void>;
}

/** Why a call failed: what an operator can do about it differs. */
export type StoreFault =
  /** No answer, no leader, or a fault on its side. */
  | 'unreachable'
  /** More requests than it takes now. */
  | 'throttled'
  /** No space, or a quota is used up. */
  | 'full'
  /** Wrong credentials, missing rights, no such table, or read-only. */
  | 'refused';

/**
 * Its message is for people and names no credentials. Whether a write took effect is open where the fault is `unreachable`; otherwise it
 * did not, and no earlier try of the same call did.
 */
export class StoreError extends Error {
  readonly fault: StoreFault;

  constructor(fault: StoreFault, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = 'StoreError';
    this.fault = fault;
  }
}

export const TIDY_EVERY_MS = 300_000;
/** Of one call, with all its repetitions. */
export const REQUEST_TIMEOUT_MS = 3_000;
