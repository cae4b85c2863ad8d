/**
 * The rows of the members and their drains. The core owns these tables, because the feature level, the connections to
 * peers and readiness depend on them. The commands that change them are a feature.
 */
import { conditionOf, type MemberCondition } from '@flotilla/shared';

/** What a node announces about itself. */
export interface Announcement {
  readonly id: string;
  /** `name#incarnation`. */
  readonly replica: string;
  readonly raft: string;
  readonly api: string;
  readonly version: string;
  readonly featureLevel: number;
  /** The public key that authenticates the node's calls to other nodes. Absent below feature level 4. */
  readonly callKey?: string;
  /** The addresses at which clients reach the node. Absent below feature level 4. */
  readonly publicAddresses?: readonly string[];
  /** The node's failure domain, if it has one. Since feature level 7. */
  readonly zone?: string;
  /** The memory limit of the node's container or machine. Since feature level 12. */
  readonly memoryBytes?: number;
}

export interface MemberRow extends Announcement {
  readonly announcedMs: number;
  readonly ready: boolean;
  readonly reasons: readonly string[];
  /** Whether the leader considers the member alive. */
  readonly alive: boolean;
  readonly aliveSinceMs: number;
  /** Set if the current replica is the result of automatic healing. */
  readonly healed?: HealedRow;
}

/** A replica that has expired or left, and may return with its data. */
export interface AbsentRow {
  readonly replica: string;
  readonly raft: string;
  readonly cause: 'expired' | 'left';
  /** A banned replica keeps its row, so that a return that is already in progress fails. */
  readonly status: 'away' | 'returning' | 'banned';
  /** The log index at which the membership ended. */
  readonly index: number;
  /** An external store checks the secret of a returning node itself, so a rotation does not ban the node. */
  readonly externalLog?: boolean;
  /** The drain that the node had when it expired. The node returns with it. */
  readonly drain?: DrainRow;
}

export interface HealedRow {
  /** Log time at which the node finished healing. */
  readonly atMs: number;
  /** The log index at which the divergence was detected. */
  readonly index: number;
}

export type DrainPhase = 'withdrawing' | 'draining' | 'drained';

export interface DrainRow {
  readonly id: string;
  readonly phase: DrainPhase;
  readonly phaseSinceMs: number;
  readonly startedMs: number;
  /** The delay from the start of `withdrawing` until connections are drained. */
  readonly propagationMs: number;
  /** The time that open connections get to finish, from the start of `draining`. */
  readonly deadlineMs: number;
  readonly reason: string;
  readonly author: string;
  readonly forced: boolean;
  /** The number of remaining connections that the node last reported, or null before its first report. */
  readonly connections: number | null;
  /** Set if the drain fences a diverged replica. Such a drain ends only when the replica is replaced. */
  readonly fence?: FenceRow;
}

/** Describes a replica whose state digest differs from the majority's at the same log index. */
export interface FenceRow {
  readonly replica: string;
  readonly index: number;
  /** The digest of the majority. */
  readonly digest: string;
  readonly itsDigest: string;
  /** The tables that differ, set after the comparison. Empty if the comparison found no difference. */
  readonly differs?: string;
  /** The replica that will replace the fenced one. */
  readonly successor?: string;
  /** Set to the reason if an operator has also drained the node. That drain continues after healing. */
  readonly drainedFor?: string;
}

/** Returns the incarnation of a replica ID: `n1#9f2c` → `9f2c`. */
export function incarnationOf(replica: string): string {
  return replica.slice(replica.indexOf('#') + 1);
}

interface MemberTables {
  readonly members: Pick<ReadonlyMap<string, MemberRow>, 'get'>;
  readonly drains: Pick<ReadonlyMap<string, DrainRow>, 'get'>;
}

export function memberCondition(state: MemberTables, id: string): MemberCondition {
  const row = state.members.get(id);
  return conditionOf(row && { alive: row.alive, ready: row.ready, reasons: row.reasons, drain: state.drains.get(id) });
}
