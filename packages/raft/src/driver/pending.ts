/** Pending requests and their errors. Each request is one object with a deadline and has no timer of its own. */
import { RaftError } from './errors.ts';
import type { RaftErrorCode } from './errors.ts';
import type { ProposalRefusal } from '../core/messages.ts';

export interface Waiter<T> {
  readonly resolve: (value: T) => void;
  readonly reject: (error: RaftError) => void;
  readonly deadlineMs: number;
}

/** The view of the cluster that determines which error a failed request gets. */
export interface ClusterView {
  readonly leader: string | null;
  /** Whether a majority of the voters is connected. */
  readonly quorumReachable: boolean;
  /** Whether this node is still restoring its state and has not contacted its peers yet. */
  readonly opening?: boolean;
}

/** Whether a rejection is temporary, so that the same request may succeed if it is retried soon. */
export function isTransient(refused: ProposalRefusal): boolean {
  return refused === 'not-leader' || refused === 'no-leader' || refused === 'transferring' || refused === 'no-quorum';
}

const CODES: Record<ProposalRefusal, RaftErrorCode> = {
  'not-leader': 'NO_LEADER',
  'no-leader': 'NO_LEADER',
  transferring: 'NO_LEADER',
  overloaded: 'OVERLOADED',
  'no-quorum': 'NO_QUORUM',
  'conf-pending': 'CONF_PENDING',
  'conf-invalid': 'CONF_INVALID',
  'disk-full': 'DISK_FULL',
  stopped: 'STOPPED',
};

const MESSAGES: Partial<Record<RaftErrorCode, string>> = {
  NO_LEADER: 'there is currently no leader; nothing was changed',
  NO_QUORUM: 'a majority of nodes is unreachable; nothing was changed',
  OVERLOADED: 'too many commands are waiting; nothing was changed',
  CONF_PENDING: 'another membership change is in progress; nothing was changed',
  CONF_INVALID: 'the membership change is invalid; nothing was changed',
  DISK_FULL: 'the disk of the leader is nearly full; nothing was changed',
  STOPPED: 'this node is stopping; nothing was changed',
  UNKNOWN_OUTCOME: 'no response in time; the change may have been committed',
};

export function raftError(code: RaftErrorCode, leader: string | null): RaftError {
  return new RaftError(code, MESSAGES[code] ?? code, { leader });
}

export function refusalError(refused: ProposalRefusal, view: ClusterView): RaftError {
  const code = CODES[refused];
  if (view.opening) return new RaftError(code, 'this node is still reading its state; nothing was changed');
  if (code === 'NO_LEADER' && !view.quorumReachable) return raftError('NO_QUORUM', view.leader);
  return raftError(code, view.leader);
}
