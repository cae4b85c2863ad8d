/** What applying a command gives: the answer for its proposer, and what readers of the state must look at again. */
import type { BgpSession, ErrorCode, ErrorDetail, Verdict } from '@flotilla/shared';

export interface CommandOk {
  readonly ok: true;
  /** Log index of the command (of the first one, where an idempotency key replayed it). */
  readonly index: number;
  /** Revision of the configuration after it. */
  readonly revision: number;
  /** Anything of note changed. */
  readonly changed: boolean;
  /** A resource that was not there before. */
  readonly created?: boolean;
  /** The stored answer of an earlier command with the same idempotency key. */
  readonly replayed?: boolean;
}

export interface CommandRefused {
  readonly ok: false;
  readonly index: number;
  readonly revision: number;
  readonly code: ErrorCode;
  readonly message: string;
  readonly details: readonly ErrorDetail[];
  readonly replayed?: boolean;
}

export type CommandResult = CommandOk | CommandRefused;

export interface BackendKey {
  readonly pool: string;
  readonly id: string;
}

export interface SessionKey {
  readonly pool: string;
  readonly key: string;
}

export interface VerdictChange extends BackendKey {
  readonly from: Verdict;
  readonly to: Verdict;
  readonly reason: string;
}

export interface DiscoveryChange {
  readonly pool: string;
  readonly added: readonly string[];
  readonly removed: readonly string[];
}

/** Of one table of the state, or of its scalars, at one index. */
export interface SectionDigest {
  readonly name: string;
  readonly digest: string;
  /** By key; none where they are too many, or where their keys are what clients sent. */
  readonly rows: readonly { readonly key: string; readonly digest: string }[];
}

/** What the state of a fenced replica looks like at the entry that fenced it. */
export interface Inspection {
  readonly id: string;
  readonly replica: string;
  readonly sections: readonly SectionDigest[];
}

export interface BgpChange extends BgpSession {
  readonly node: string;
}

/** What happened without anybody's doing, for people. The audit trail has what was done. */
export interface Happening {
  readonly index: number;
  /** Log time. */
  readonly timeMs: number;
  readonly kind: 'backend' | 'drain' | 'leader' | 'node' | 'steering';
  readonly target: string;
  readonly summary: string;
}

/** What one entry, or a batch of them, changed. Empty lists and false where nothing did. */
export interface Changes {
  /** The configuration has a new revision. */
  revision: boolean;
  /** Take a new routing snapshot: more changed than backends' numbers. */
  config: boolean;
  /** With `config`: the names of what was added, changed or removed. A pool changes with its backends. */
  items: Readonly<Record<'listeners' | 'pools' | 'certificates', ReadonlySet<string>>>;
  /** Backends whose weight, state or verdict changed: a delta is enough, unless `config`. No duplicates. */
  backends: BackendKey[];
  verdicts: VerdictChange[];
  /** Ids of members that came, went, or changed their readiness or liveness. No duplicates. */
  members: string[];
  drains: string[];
  /** Nodes that were declared isolated, or no longer are. */
  isolated: string[];
  /** Leases that were granted or ended; '' where it changed who can hold addresses. */
  leases: string[];
  /** BGP sessions that were established or ended. */
  bgp: BgpChange[];
  /** Nodes whose observations were dropped: each must say again all that it knows. */
  forgotten: string[];
  /** Backends that came and went by DNS. */
  discovered: DiscoveryChange[];
  /** Sessions that were unpinned by name. */
  unpinned: SessionKey[];
  /** What fenced replicas say of their states. */
  inspections: Inspection[];
  /** In the order of the log. */
  happened: Happening[];
}
