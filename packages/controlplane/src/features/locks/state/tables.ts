/** The replicated tables of the lock service, and their rows. */
import type { Table } from '../../../state/table.ts';

/** The right to something that only one may have. It ends by itself unless it is renewed. */
export interface LeaseRow {
  /** A node, or what a user calls the holder. */
  readonly holder: string;
  /** Of the process that holds it: another one of the same name is another holder. */
  readonly session: string;
  /** Index of the entry that granted it. Grows from holder to holder, across all terms: what it guards refuses smaller ones. */
  readonly token: number;
  readonly ttlMs: number;
  /** Log time. */
  readonly grantedMs: number;
  readonly renewedMs: number;
  /** Who gave the address back in order, and where it still serves connections that were made through it. */
  readonly former?: FormerHolder;
  /** Absent until the holder of an address sets terms for keep-alives, which needs feature level 5. */
  readonly keepAlive?: KeepAliveRow;
}

/** The conditions under which a holder may extend a lease without the log: see docs/leases.md. */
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

export interface FormerHolder {
  readonly node: string;
  /** Hardware address of its interface. */
  readonly link: string;
}

export interface LocksTables {
  /** By name; the right to an address under `address/` and the address itself. */
  readonly leases: Table<LeaseRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends LocksTables {}
}
