/** The replicated tables of cluster membership, and their rows. */
import type { Table } from '../../../state/table.ts';

export interface MemberRow {
  readonly id: string;
  /** `name#incarnation`. */
  readonly replica: string;
  readonly raft: string;
  readonly api: string;
  readonly version: string;
  readonly featureLevel: number;
  /** By which the calls of this node are known, as it announced it. Absent below feature level 4. */
  readonly callKey?: string;
  /** By which clients reach it. Absent below feature level 4. */
  readonly publicAddresses?: readonly string[];
  readonly announcedMs: number;
  readonly ready: boolean;
  readonly reasons: readonly string[];
  /** As the leader sees it. */
  readonly alive: boolean;
  readonly aliveSinceMs: number;
  /** It was fenced and came back by itself. Absent where it never did. */
  readonly healed?: HealedRow;
}

export interface HealedRow {
  /** Log time at which it was back. */
  readonly atMs: number;
  /** Where its state was found to differ. */
  readonly index: number;
}

export type DrainPhase = 'withdrawing' | 'draining' | 'drained';

export interface DrainRow {
  readonly id: string;
  readonly phase: DrainPhase;
  readonly phaseSinceMs: number;
  readonly startedMs: number;
  /** Wait before connections are touched, from the start of `withdrawing`. */
  readonly propagationMs: number;
  /** Time that established work gets, from the start of `draining`. */
  readonly deadlineMs: number;
  readonly reason: string;
  readonly author: string;
  readonly forced: boolean;
  /** Connections left, as the node last said; null: not said yet. */
  readonly connections: number | null;
  /** The drain fences a replica whose state was found to differ: only another disk ends it. */
  readonly fence?: FenceRow;
}

/** At the same index, two states. */
export interface FenceRow {
  readonly replica: string;
  readonly index: number;
  /** What the majority has there. */
  readonly digest: string;
  readonly itsDigest: string;
  /** The tables that differ, once they were compared; '' where nothing did any more. */
  readonly differs?: string;
  /** The replica that will take its place. */
  readonly successor?: string;
  /** Why somebody has drained the node, too, which goes on when the successor is there. Absent where nobody has. */
  readonly drainedFor?: string;
}

export interface MembershipTables {
  readonly members: Table<MemberRow>;
  readonly drains: Table<DrainRow>;
}

declare module '../../../state/state.ts' {
  interface Tables extends MembershipTables {}
}
