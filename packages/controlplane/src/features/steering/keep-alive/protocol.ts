/**
 * The inputs, messages and effects of the keep-alive protocol, which extends address leases without a disk. README.md has the
 * rules and the safety argument. Times are milliseconds of the monotonic clock of the node that uses them.
 */
import type { KeepAliveRow, KeepAliveTerms, LeaseTerms, LeaseVote } from '../../locks/state/index.ts';

/** What the protocol needs from the state that this node has applied. */
export interface LeaseView {
  readonly index: number;
  /** Later entries grant only higher tokens than this. After a restore, it is far ahead of `index`. */
  readonly reachedToken: number;
  /** The state includes everything that was committed before this node started. */
  readonly isCaughtUp: boolean;
  /** The leases of all addresses. */
  readonly leases: readonly AddressLease[];
  /** The leases that this node wants to keep. */
  readonly own: readonly OwnToken[];
  /** The terms that match the current membership and configuration. */
  readonly wanted: KeepAliveTerms;
  /** The interval of keep-alives. */
  readonly renewEveryMs: number;
}

export interface AddressLease {
  readonly name: string;
  readonly token: number;
  /** The replica of the holder; null if it is no longer a member. */
  readonly holder: string | null;
  readonly keepAlive: KeepAliveRow | null;
  /** How long a voter waits after its last acknowledgement before it votes to end the lease. */
  readonly silenceMs: number;
  /** True if the log has advanced for a long time without a renewal from the holder. */
  readonly isUnlogged: boolean;
}

export interface OwnToken {
  readonly token: number;
  /** When the last renewal that the log confirmed was proposed; -Infinity if there was none. */
  readonly loggedMs: number;
}

export interface KeepAlive {
  readonly type: 'keep-alive';
  /** The sender's replica. */
  readonly from: string;
  readonly sentMs: number;
  readonly tokens: readonly number[];
}

export interface Ack {
  readonly type: 'ack';
  readonly from: string;
  /** Copied from the keep-alive. */
  readonly sentMs: number;
  readonly tokens: readonly number[];
  /** Leases that have ended, or that the voter has given up on. */
  readonly lost: readonly number[];
}

export type Message = KeepAlive | Ack;

export type Proposal = Omit<LeaseTerms, 'v'> | Omit<LeaseVote, 'v'>;

export interface Effects {
  /** Sends a keep-alive, which may be lost, delayed or duplicated. */
  send(voters: readonly string[], message: KeepAlive): void;
  /** Proposes a command, which may be committed at any later time, or never. */
  propose(proposal: Proposal): void;
  /** The node may rely on these leases until `untilMs`. */
  renewed(tokens: readonly number[], untilMs: number): void;
}
