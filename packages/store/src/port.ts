/**
 * The interface that the log needs from a database: a key-value store with compare-and-swap. Every implementation must
 * pass `testing/store-suite.ts`.
 *
 * Reads are linearizable. Each call succeeds or throws a `StoreError` within `REQUEST_TIMEOUT_MS`, except that `remove`
 * may take longer while it makes progress.
 */

export interface Stored {
  readonly value: Uint8Array;
  /** Increases with each write of the key. */
  readonly version: number;
}

export interface Pair {
  readonly key: string;
  readonly value: Uint8Array;
}

/**
 * The ASCII keys from `from` (inclusive) to `to` (exclusive). A range must stay in one folder, the part of `from`
 * before the first slash: DynamoDB puts each folder in its own partition, so that writing a snapshot does not slow down
 * the log.
 */
export interface KeySpan {
  readonly from: string;
  readonly to: string;
}

export interface Replacement extends Pair {
  /** The expected current version, or null if the key must not exist. */
  readonly version: number | null;
  /**
   * Pairs that become durable no later than the replacement. They may be written even if the replacement fails, so they
   * must be valid in either case.
   */
  readonly first?: readonly Pair[];
}

export interface TidyRequest {
  readonly isLeader: boolean;
  /** Applies if the store URL has no `compact` parameter. */
  readonly compactsByDefault: boolean;
  /** On the monotonic clock. */
  readonly nowMs: number;
}

export interface Store {
  /** For messages: `etcd` or `DynamoDB`. */
  readonly name: string;
  /** The maximum size of one value. */
  readonly valueMaxBytes: number;
  /** The heartbeat interval. It is longer for databases that charge per write. */
  readonly beatMs: number;
  get(key: string): Promise<Stored | null>;
  /**
   * Compare-and-swap. Returns the new version, or null if the version did not match. If a response is lost, the
   * client's retry can conflict with its own write, so after null or an error the caller must read the value to learn
   * the outcome.
   */
  replace(replacement: Replacement): Promise<number | null>;
  /**
   * Writes unconditionally. A delayed retry can overwrite a later value, so use it only for immutable or periodic
   * values.
   */
  put(pair: Pair): Promise<void>;
  /** Returns the first page of the range: at least one pair unless the range is empty, and at most a few megabytes. */
  list(span: KeySpan): Promise<readonly Pair[]>;
  remove(span: KeySpan): Promise<void>;
  /**
   * Yields the key's value whenever its version changes from `version`. It may skip intermediate values, but never the
   * latest. It ends when the signal aborts, and throws a `StoreError` if the watch fails.
   */
  watch(key: string, version: number | null, signal: AbortSignal): AsyncIterable<Stored>;
  /**
   * Maintains the database's revision history, every `TIDY_EVERY_MS`. Returns a warning if the history grows without
   * bound.
   */
  tidy?(request: TidyRequest): Promise<string | null>;
  close(): Promise<void>;
}

/** The kind of a store error. */
export type StoreErrorKind =
  /** A timeout, a missing leader or a server error. */
  | 'unreachable'
  /** The request rate is too high. */
  | 'throttled'
  /** The database is out of space or quota. */
  | 'full'
  /** Invalid credentials, missing permissions, a missing table, or a read-only database. */
  | 'refused';

/**
 * A failed store call. The message is for operators and contains no credentials. If the kind is `unreachable`, a write
 * may have taken effect. With any other kind, no attempt of the call took effect.
 */
export class StoreError extends Error {
  readonly kind: StoreErrorKind;

  constructor(kind: StoreErrorKind, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = 'StoreError';
    this.kind = kind;
  }
}

/** Whether the error guarantees that the write had no effect. */
export function isRejection(error: unknown): error is StoreError {
  return error instanceof StoreError && error.kind !== 'unreachable';
}

export const TIDY_EVERY_MS = 300_000;
/** The deadline of one store call, including retries. */
export const REQUEST_TIMEOUT_MS = 3_000;
