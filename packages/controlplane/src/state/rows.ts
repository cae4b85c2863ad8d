/** The rows of the replicated state, section by section: plain immutable data, nothing but JSON values. */
import type {
  BgpSession,
  ListName,
  StoredBackend,
  StoredConfig,
  StoredPool,
  StoredSettings,
  StoredSteering,
  Verdict,
} from '@flotilla/shared';
import type { CommandResult } from './result.ts';

/** A pool without its backends: they have rows of their own, so that a weight change costs one small row. */
export type PoolRow = Omit<StoredPool, 'backends'> & {
  /** Backend ids in the order of the document. */
  readonly backends: readonly string[];
};

export interface BackendRow {
  readonly pool: string;
  readonly config: StoredBackend;
  /** Place in the shared memory of a node. Never changes while the backend exists. */
  readonly slot: number;
  /** Log time since which weight and state let it take new work. */
  readonly enabledSinceMs: number;
  /** What DNS says of it. Absent where the document has it. */
  readonly discovered?: DiscoveredRow;
}

export interface DiscoveredRow {
  /** As in its SRV record; 0 where there is none. */
  readonly priority: number;
  readonly weight: number;
  /** Weight that follows from it; another one was set by hand. */
  readonly share: number;
}

/** What the name of a pool stands for. */
export interface DiscoveryRow {
  /** What was asked for: see `discoverySource`. */
  readonly source: string;
  /** Ids, sorted. */
  readonly backends: readonly string[];
  /** Why there is no newer answer; '' where there is. */
  readonly fault: string;
  /** Log time at which the set or the fault changed last. */
  readonly sinceMs: number;
}

/** What was set by hand on a backend that DNS no longer names, should it come back. */
export interface AbsenteeRow {
  /** Null: as DNS says. */
  readonly weight: number | null;
  readonly state: StoredBackend['state'];
  /** Log time at which it went. */
  readonly sinceMs: number;
}

/** The row of an item of each list. */
export type ListRows = {
  readonly [L in ListName]: L extends 'pools' ? PoolRow : Required<StoredConfig>[L][number];
};

/** New rows of each list by name; null for "gone". */
export type ListChanges = { readonly [L in ListName]: Readonly<Record<string, ListRows[L] | null>> };

/** What a configuration change replaced. Applied backwards, newest first, these give every former document. */
export interface UndoRow extends Partial<ListChanges> {
  /** By `pool/id`. */
  readonly backends?: Readonly<Record<string, StoredBackend | null>>;
  readonly settings?: StoredSettings;
  readonly steering?: StoredSteering;
  readonly order?: Readonly<Record<string, readonly string[]>>;
}

export interface HistoryRow {
  readonly revision: number;
  readonly previousRevision: number;
  readonly timeMs: number;
  readonly author: string;
  /** Where the change came from, e.g. the client's address. */
  readonly source: string;
  /** Command type, e.g. `config.replace`. */
  readonly action: string;
  /** A line for people, e.g. `backend api/b1: weight 100 → 50`. */
  readonly summary: string;
  readonly undo: UndoRow;
}

export interface AuditRow {
  readonly index: number;
  readonly timeMs: number;
  readonly author: string;
  readonly source: string;
  readonly action: string;
  readonly target: string;
  readonly summary: string;
  /** Revision of the configuration after it. */
  readonly revision: number;
}

/** What one node's probes last said of a backend. */
export interface Observation {
  readonly node: string;
  readonly ok: boolean;
  readonly latencyMs: number;
  readonly detail: string;
  /** By the observer's own clock. */
  readonly atMs: number;
  /** Log time since which it says the same. */
  readonly sinceMs: number;
}

/** All observations of one backend, sorted by node. */
export type ObservationsRow = readonly Observation[];

export interface VerdictRow {
  /** What counts: probes, hold-down and ejection together. */
  readonly verdict: Verdict;
  /** What the observers last agreed on. */
  readonly probe: 'up' | 'down' | 'unknown';
  /** Log time of the last change of `verdict`. */
  readonly sinceMs: number;
  readonly reason: string;
  /** Log time at which it last became up. */
  readonly upSinceMs: number;
  /** Falls within the flap window; 0 once it was up for a whole window. */
  readonly flapCount: number;
  readonly lastDownMs: number;
  /** Stays down until this log time, whatever the observers say; 0: not held. */
  readonly holdUntilMs: number;
  /** Ejected until this log time; 0: not ejected. */
  readonly ejectedUntilMs: number;
  readonly ejectionCount: number;
  readonly lastEjectedMs: number;
  readonly ejectedBy: string;
}

export interface ObserverRow {
  readonly incarnation: string;
  /** Log time of its last report or heartbeat. */
  readonly heardMs: number;
  /** Log time since which it is alone in seeing most backends down; 0: it is not. */
  readonly suspectSinceMs: number;
  /** Suspect for longer than probes of others can lag behind: has no vote. */
  readonly isolated: boolean;
  /** Fresh when last looked at; a silent observer loses this at a tick. */
  readonly fresh: boolean;
}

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

/** Beyond the first feature level; one row. */
export interface FeatureRow {
  readonly level: number;
  /** Of the entry that raised it. */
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

/** A slot whose backend is gone, while pins may still name it. */
export interface RestingSlotRow {
  readonly slot: number;
  /** Partitions of the pin table that had been swept when it was given back; one whole turn later no pin names it. */
  readonly sweptCount: number;
}

export interface PinSweepRow {
  /** Partitions swept so far. */
  readonly count: number;
}

/** The stored answer of a command that carried an idempotency key. */
export interface OutcomeRow {
  readonly index: number;
  readonly timeMs: number;
  /** Hash of what was asked, so that a key cannot be used for something else. */
  readonly fingerprint: string;
  readonly result: CommandResult;
}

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

/** Of the answers of all DNS servers. Grows without end; messages have its last 32 bits. */
export interface SerialRow {
  readonly value: number;
}

/** A node that can hold virtual addresses. */
export interface SteererRow {
  readonly session: string;
  /** Log time at which this session came. */
  readonly sinceMs: number;
  /** Addresses of the configuration that it has an interface for. */
  readonly can: readonly string[];
  /** Why it cannot hold the others, or any. */
  readonly reasons: readonly string[];
  /** Hash of a secret that is known to the process beside the node: whoever shows it speaks for a node that is dead. */
  readonly secretHash: string;
  /** Addresses that another program has on its machine; left out where there are none. */
  readonly foreign?: readonly string[];
  /** Addresses whose interface is up, but receives nothing from their network. Left out if there are none. */
  readonly unreachable?: readonly string[];
  /** Addresses that it has given back, and through which it has no connections any more. Left out if there are none. */
  readonly drained?: readonly string[];
  /** Left out where it has no neighbors. */
  readonly bgp?: readonly BgpSession[];
}
