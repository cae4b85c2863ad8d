/** The replicated tables of the lock service, and their rows. */
import type { Table } from '../../../state/table.ts';

/** An exclusive right to a resource. It expires unless it is renewed. */
export interface LeaseRow {
  /** A node ID, or a holder name chosen by the user. */
  readonly holder: string;
  /** Identifies the holder's process. A restarted process with the same name counts as a different holder. */
  readonly session: string;
  /**
   * Fencing token, derived from the index of the entry that granted the lease. It increases with each holder, so a
   * protected resource can reject stale ones.
   */
  readonly token: number;
  readonly ttlMs: number;
  /** Log time at which the lease was granted. */
  readonly grantedMs: number;
  readonly renewedMs: number;
  /** The previous holder, if it released the address gracefully and still serves existing connections. */
  readonly former?: PreviousHolder;
  /** The holders before `former` that still had connections at the grant, latest first. Since feature level 10. */
  readonly earlier?: readonly PreviousHolder[];
  /** Absent until the holder of an address sets terms for keep-alives, which needs feature level 5. */
  readonly keepAlive?: KeepAliveRow;
}

/** The conditions under which a holder may extend a lease without the log: see steering/keep-alive/README.md. */
export interface KeepAliveTerms {
  /** Replicas that acknowledge keep-alives. Empty: only the log extends the lease. */
  readonly voters: readonly string[];
  /** Acknowledgements that a keep-alive needs. */
  readonly ackCount: number;
  /** An acknowledged keep-alive is valid for this long after it was sent. */
  readonly ttlMs: number;
  /** Keep-alives extend the lease at most this far beyond its last renewal in the log. 0: no limit. */
  readonly limitMs: number;
}

export interface KeepAliveRow extends KeepAliveTerms {
  /** Index of the entry that set the terms. */
  readonly epoch: number;
  /** Index of the last renewal in the log. A vote is valid for one round only. */
  readonly round: number;
  /** Voters that have voted to end the lease in this round. */
  readonly votes: readonly string[];
}

export interface PreviousHolder {
  readonly node: string;
  /** MAC address of the node's interface. */
  readonly link: string;
}

/** A grant counts as a renewal. `validForMs` is how long the holder may rely on its last renewal: 0 after a release. */
export interface LeaseEvent {
  readonly type: 'renewed' | 'ended';
  readonly name: string;
  readonly validForMs: number;
}

export interface LocksTables {
  /** Leases by name. An address lease is named `address/<IP address>`. */
  readonly leases: Table<LeaseRow>;
  /** How far fencing tokens are ahead of the log index. Has a single row after a restore or recovery. */
  readonly tokenOffsets: Table<{ readonly offset: number }>;
}

declare module '../../../state/state.ts' {
  interface Tables extends LocksTables {}
}

declare module '../../../state/result.ts' {
  interface Notices {
    /** The name of a lease that was granted or has ended. */
    readonly leases: string;
    readonly leaseEvents: LeaseEvent;
  }
}
