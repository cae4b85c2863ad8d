/** The log commands of cluster membership. Their schemas and handlers are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';
import type { Announcement, DrainPhase, FenceRow } from '../../../state/members.ts';
import type { SectionDigest } from '../../../state/result.ts';

/** Registers a node with its replica id and addresses. Proposed again whenever any of these fields changes. */
export interface MemberAnnounce extends Envelope, Announcement {
  readonly type: 'member.announce';
}

export interface MemberStatus extends Envelope {
  readonly type: 'member.status';
  readonly id: string;
  readonly ready: boolean;
  readonly reasons: readonly string[];
}

/** The leader's view of which members are alive. Members that are not listed are unchanged. */
export interface MemberLiveness extends Envelope {
  readonly type: 'member.liveness';
  readonly items: readonly { readonly id: string; readonly alive: boolean }[];
}

export interface MemberRemove extends Envelope {
  readonly type: 'member.remove';
  readonly id: string;
}

/** Removes a member that is down or leaving, but lets its replica return. Also cancels an unfinished return. */
export interface MemberExpire extends Envelope {
  readonly type: 'member.expire';
  readonly id: string;
  readonly replica: string;
  readonly externalLog?: boolean;
}

/** Records that an absent replica is running again, possibly at a new Raft address. */
export interface MemberReturn extends Envelope {
  readonly type: 'member.return';
  readonly id: string;
  readonly replica: string;
  readonly raft?: string;
}

/**
 * Fences a replica whose state differs from the majority's at the same index. The node is drained, and is not trusted
 * until it returns with a new store.
 */
export interface MemberFence extends Envelope, Pick<FenceRow, 'replica' | 'index' | 'digest' | 'itsDigest'> {
  readonly type: 'member.fence';
  readonly id: string;
}

/**
 * The digests of a fenced replica's state at the entry that fenced it, for the leader to compare. Does not change the
 * state.
 */
export interface FenceInspect extends Envelope, Inspection {
  readonly type: 'fence.inspect';
}

/** Records how a fenced replica's state differs from the leader's at the entry that fenced it. */
export interface FenceExplain extends Envelope {
  readonly type: 'fence.explain';
  readonly id: string;
  readonly replica: string;
  readonly differs: string;
}

/**
 * Proposed by a fenced replica to announce that it will return as `successor`, with an empty store. The leader then
 * replaces it.
 */
export interface FenceHeal extends Envelope {
  readonly type: 'fence.heal';
  readonly id: string;
  readonly replica: string;
  readonly successor: string;
}

/** Starts or updates the drain of a node. Safety checks apply to a new drain unless `force` is set. */
export interface DrainSet extends Envelope {
  readonly type: 'drain.set';
  readonly id: string;
  readonly deadlineMs?: number;
  /** The delay before connections are drained. Defaults to `settings.drainPropagationMs` of the configuration. */
  readonly propagationMs?: number;
  readonly reason?: string;
  readonly force?: boolean;
  /** The log is in a database, so the remaining nodes need not be a majority. */
  readonly externalLog?: boolean;
  /** The members that vote, unless all do. The state does not include Raft's configuration. Since feature level 7. */
  readonly voters?: readonly string[];
}

/** Advances a drain to a later phase, or updates its connection count. Phases never go back. */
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
  | MemberExpire
  | MemberReturn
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

/** A fenced replica's digests at the entry that fenced it. */
export interface Inspection {
  readonly id: string;
  readonly replica: string;
  readonly sections: readonly SectionDigest[];
}

declare module '../../../state/result.ts' {
  interface Notices {
    readonly inspections: Inspection;
  }
}
