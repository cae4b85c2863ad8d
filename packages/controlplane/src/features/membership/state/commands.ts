/** The log commands of cluster membership. Their schemas and handlers are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';
import type { Inspection } from '../../../state/result.ts';
import type { DrainPhase, FenceRow } from './tables.ts';

/** A node is there, under this replica id. Repeated at each start and where anything changes. */
export interface MemberAnnounce extends Envelope {
  readonly type: 'member.announce';
  readonly id: string;
  readonly replica: string;
  readonly raft: string;
  readonly api: string;
  readonly version: string;
  readonly featureLevel: number;
  /** By which its calls to other nodes are known; since level 4. */
  readonly callKey?: string;
  /** By which clients reach it; since level 4. */
  readonly publicAddresses?: readonly string[];
}

export interface MemberStatus extends Envelope {
  readonly type: 'member.status';
  readonly id: string;
  readonly ready: boolean;
  readonly reasons: readonly string[];
}

/** Proposed by the leader: who it hears of. Members that are not listed stay as they are. */
export interface MemberLiveness extends Envelope {
  readonly type: 'member.liveness';
  readonly items: readonly { readonly id: string; readonly alive: boolean }[];
}

export interface MemberRemove extends Envelope {
  readonly type: 'member.remove';
  readonly id: string;
}

/**
 * A replica's state was found to differ from that of the majority at the same index: it is drained and must not be believed
 * until it comes back with another disk.
 */
export interface MemberFence extends Envelope, Pick<FenceRow, 'replica' | 'index' | 'digest' | 'itsDigest'> {
  readonly type: 'member.fence';
  readonly id: string;
}

/** What the state of a fenced replica looks like at the entry that fenced it. Changes nothing: the others compare. */
export interface FenceInspect extends Envelope, Inspection {
  readonly type: 'fence.inspect';
}

/** Where it differs from the leader's at that entry. */
export interface FenceExplain extends Envelope {
  readonly type: 'fence.explain';
  readonly id: string;
  readonly replica: string;
  readonly differs: string;
}

/** A fenced replica will come back on an empty store, as this one. Proposed by itself; the leader exchanges the two. */
export interface FenceHeal extends Envelope {
  readonly type: 'fence.heal';
  readonly id: string;
  readonly replica: string;
  readonly successor: string;
}

/** Starts a drain of a node, or changes the terms of one. Interlocks are checked here unless `force`. */
export interface DrainSet extends Envelope {
  readonly type: 'drain.set';
  readonly id: string;
  readonly deadlineMs?: number;
  /** Wait before connections are touched; the configuration's `settings.drainPropagationMs` where it is not given. */
  readonly propagationMs?: number;
  readonly reason?: string;
  readonly force?: boolean;
}

/** The next phase, or what is left in this one. Phases only go forward. */
export interface DrainProgress extends Envelope {
  readonly type: 'drain.phase';
  readonly id: string;
  readonly phase: DrainPhase;
  readonly connections?: number;
}

export interface DrainCancel extends Envelope {
  readonly type: 'drain.cancel';
  readonly id: string;
}

export type MembershipFeatureCommand =
  | MemberAnnounce
  | MemberStatus
  | MemberLiveness
  | MemberRemove
  | MemberFence
  | FenceInspect
  | FenceExplain
  | FenceHeal
  | DrainSet
  | DrainProgress
  | DrainCancel;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly membership: MembershipFeatureCommand;
  }
}
