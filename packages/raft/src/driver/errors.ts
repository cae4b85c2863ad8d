/**
 * Errors returned to the callers of a Raft node. Match on `code`, never on the message.
 *
 * Only UNKNOWN_OUTCOME means that the command may have taken effect. With any other code it had no effect, and with
 * DISK the process must exit.
 */
export type RaftErrorCode =
  /** No leader is known, or leadership changed before the command was committed. Safe to retry. */
  | 'NO_LEADER'
  /** This node cannot reach a majority. Safe to retry, also on another node. */
  | 'NO_QUORUM'
  /** Only the leader can do this. `leader` identifies it. */
  | 'NOT_LEADER'
  /** Too many requests are pending. Retry later. */
  | 'OVERLOADED'
  /** The command exceeds the maximum size of a log entry. */
  | 'TOO_LARGE'
  /** The command was sent, but no result arrived in time. It may or may not be committed. */
  | 'UNKNOWN_OUTCOME'
  /** Another membership change is in progress. */
  | 'CONF_PENDING'
  | 'CONF_INVALID'
  | 'DISK_FULL'
  /** The store failed. The process must exit with code 74. */
  | 'DISK'
  /** The store is damaged or belongs to another node. */
  | 'DAMAGED'
  /** The cluster exists, but this replica is not a member. It must be added through a member. */
  | 'NOT_MEMBER'
  | 'STOPPED'
  /** The operation timed out without changing anything. */
  | 'TIMEOUT';

export interface RaftErrorDetails {
  readonly leader?: string | null;
  /** Advice on how to fix the error, if the code alone is not enough. */
  readonly hint?: string;
  readonly cause?: unknown;
}

export class RaftError extends Error {
  readonly code: RaftErrorCode;
  /** The last known leader, if relevant. */
  readonly leader: string | null;
  readonly hint: string | null;
  /** The store failed only because the disk is full. It can be reopened once space is freed. */
  readonly noSpace: boolean;
  /** The store failed only because no file could be opened. It can be reopened once descriptors are free. */
  readonly noDescriptors: boolean;

  constructor(code: RaftErrorCode, message: string, details: RaftErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.name = 'RaftError';
    this.code = code;
    this.leader = details.leader ?? null;
    this.hint = details.hint ?? null;
    this.noSpace = code === 'DISK' && hasCause(details.cause, ['ENOSPC', 'EDQUOT'], /no space left|quota exceeded/i);
    this.noDescriptors = hasCause(details.cause, ['EMFILE', 'ENFILE'], /too many open files/i);
  }
}

/** Searches a chain of causes for a system error. The file system reports a code, but LevelDB only a message. */
function hasCause(cause: unknown, codes: readonly string[], text: RegExp): boolean {
  for (let error = cause; error instanceof Error; error = error.cause) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (codes.includes(code) || text.test(String(error))) return true;
  }
  return false;
}
