/**
 * The interfaces that the driver needs for storage, transport and the state machine. The real implementations are in
 * `storage/`, `transport/` and the caller's code. `testing/` has in-memory ones and the conformance suites.
 */
import type { BlockedTime } from '../core/blocked-time.ts';
import type { Message } from '../core/messages.ts';
import type { Lane } from '../core/effects.ts';
import type { ConfState, Entry, EntryRow, HardState, Index, ReplicaId, SnapshotMeta, Term } from '../core/types.ts';

/** Written once when a data directory joins a cluster; checked at every open. */
export interface Identity {
  readonly clusterId: string;
  readonly replica: ReplicaId;
  /** Layout version of the store. */
  readonly format: number;
  readonly createdMs: number;
}

/** The content of a store when it is opened. If `faults` is non-empty, it is damaged and the replica must not vote. */
export interface Recovered {
  readonly identity: Identity | null;
  readonly hard: HardState;
  readonly snapshot: SnapshotMeta | null;
  /** Contiguous entries from `firstIndex`, which is at most snapshot.index + 1. */
  readonly entries: EntryRow;
  readonly firstIndex: Index;
  readonly faults: readonly string[];
  /** The initial configuration of the cluster, used until there is a snapshot. */
  readonly initialConf: ConfState;
  /** The replica id that was reserved before cluster formation, so that it survives a restart. */
  readonly reserved: ReplicaId | null;
}

export interface PersistBatch {
  readonly hard: HardState;
  readonly truncateFrom: Index | null;
  readonly append: readonly Entry[];
  readonly installSnapshot: SnapshotMeta | null;
}

/** Durable state of a replica. After any rejection the disk cannot be trusted, and the process must exit with 74. */
export interface Storage {
  /** Counts all synced writes, including those of snapshots, behind which `persist` may have to wait. */
  readonly finishedWritesCount?: number;
  /** Opens the store and verifies its content. Called once. */
  open(): Promise<Recovered>;
  /** Durably reserves a replica id in an empty store. Returns the reserved id; an earlier reservation wins. */
  reserveReplica(replica: ReplicaId): Promise<ReplicaId>;
  /** Durably marks an empty store as a member of a cluster. Throws if it already has an identity. */
  initialise(identity: Identity, conf: ConfState): Promise<void>;
  /** Writes one synced batch. Calls must not overlap, because LevelDB may commit concurrent batches out of order. */
  persist(batch: PersistBatch): Promise<void>;
  /**
   * Saves a local snapshot, makes it current atomically, and compacts the log up to `compactTo`. Returns the metadata
   * with the actual size and checksum.
   */
  saveSnapshot(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>, compactTo: Index): Promise<SnapshotMeta>;
  /** Receives a snapshot from a peer, resuming if possible. It is staged until `persist({installSnapshot})`. */
  receiveSnapshot(meta: SnapshotMeta): Promise<SnapshotSink>;
  /** Streams the current snapshot and verifies it while reading. */
  readSnapshot(meta: SnapshotMeta, offsetBytes?: number): AsyncIterable<Uint8Array>;
  /** Free bytes of the file system that holds the store. */
  freeBytes(): Promise<number>;
  close(): Promise<void>;
}

export interface SnapshotSink {
  /** Number of bytes already stored by an interrupted transfer. */
  readonly offsetBytes: number;
  write(chunk: Uint8Array): Promise<void>;
  /** Verifies the size and checksum. On a mismatch, it discards the data and rejects. */
  finish(): Promise<void>;
}

/** A network address. A host name is resolved on every dial. */
export interface Place {
  readonly host: string;
  readonly port: number;
}

export interface PeerAddress extends Place {
  readonly replica: ReplicaId;
  /** Alternative addresses to try if the peer does not respond at the primary one. */
  readonly others?: readonly Place[];
  /**
   * A hint from `RaftNode` that a transport may ignore. `quiet`: one end is a paced learner, so fewer pings suffice.
   * `standby`: both are, so a connection is needed only if there is a message to send.
   */
  readonly link?: 'quiet' | 'standby';
}

export interface TransportHandlers {
  /** The stalls of this thread, which must not count against a connection. */
  readonly blocked?: BlockedTime;
  /** Reports whether the peer's heartbeat thread is connected to this node. */
  onHeartbeatLane?(peer: ReplicaId, isUp: boolean): void;
  onMessage(from: ReplicaId, message: Message): void;
  onLinkUp(peer: ReplicaId): void;
  /** `reset` means that the peer's kernel refused or reset the connection, so its process is gone. */
  onLinkDown(peer: ReplicaId, reset: boolean): void;
  /** Handles an incoming snapshot stream. Resolves once it is stored and verified, or rejects to refuse it. */
  onSnapshot(inbound: InboundSnapshot): Promise<void>;
}

export interface InboundSnapshot {
  readonly from: ReplicaId;
  readonly term: Term;
  readonly meta: SnapshotMeta;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Tells the sender how many bytes are already stored. Must be called before `chunks` is read. */
  readonly resumeAt: (offsetBytes: number) => void;
}

/** Authenticated messaging between replicas. Sends never block, and messages are dropped if the queue is full. */
export interface Transport {
  start(handlers: TransportHandlers): Promise<void>;
  /**
   * Replaces the list of peers and closes the connections to replicas that are no longer in it. `confIndex` is the log
   * index of the configuration that the list is based on. Unlisted replicas are accepted only if they know a later one.
   */
  setPeers(peers: readonly PeerAddress[], confIndex?: Index): void;
  /** Queues a message. Returns false if it was dropped and definitely not sent. */
  send(to: ReplicaId, message: Message, lane: Lane): boolean;
  /** Reports that the next call follows within `inMs`, unless the event loop is blocked. */
  expectTurn?(inMs: number): void;
  /** Turns the heartbeats on or off that are sent while that call is overdue. */
  muteStallHeartbeats?(isMuted: boolean): void;
  sendSnapshot(
    to: ReplicaId,
    term: Term,
    meta: SnapshotMeta,
    read: (offsetBytes: number) => AsyncIterable<Uint8Array>,
  ): Promise<void>;
  close(): Promise<void>;
}

/** The result of a command, returned to its proposer. Any MessagePack value. Errors are returned, not thrown. */
export type ApplyResult = unknown;

/** The replicated state machine. It must be deterministic, and an exception ends the process. */
export interface StateMachine {
  /**
   * Applies committed entries in order and returns one result per entry (undefined for a no-op). Entries are
   * contiguous, starting at index 1 or after the restored snapshot. A state machine that tracks its index should throw
   * on a gap.
   *
   * It may call `shouldYield` after an entry. If that returns true, it may stop and return the results so far.
   */
  apply(entries: readonly Entry[], shouldYield?: () => boolean): readonly ApplyResult[];
  /** Returns a hex digest of the whole state. It must be equal on all replicas at the same index. */
  digest(): string;
  /** Does work that the next `digest` would otherwise do all at once. Called between checkpoints. */
  prepareDigest?(): void;
  /** Whether a leader accepts this command even if its disk is nearly full. Must not throw. The default is false. */
  isEssential?(data: Uint8Array): boolean;
  /** Captures the current state. `chunks` may be read later, while new entries are being applied. */
  capture(): { readonly sizeBytes: number; readonly digest: string; readonly chunks: AsyncIterable<Uint8Array> };
  /**
   * Restores the state from a snapshot. No entries are applied until it resolves. The old state may be read meanwhile,
   * so it must be replaced in one step at the end.
   */
  restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void>;
}

/** The only source of time for the driver and transport. `system.ts` has the real clock; a simulator has its own. */
export interface Clock {
  /** Monotonic milliseconds, fractions allowed. */
  nowMs(): number;
  /** Wall-clock time in whole milliseconds since the epoch. Used to timestamp entries, never to measure durations. */
  wallMs(): number;
  /** Calls `run` once, at `atMs` or later. */
  setTimer(atMs: number, run: () => void): TimerHandle;
  /** Calls `run` after pending I/O has been processed, like `setImmediate`. */
  immediate(run: () => void): void;
}

export interface TimerHandle {
  cancel(): void;
}

/** The only source of randomness for driver and transport. */
export interface Random {
  /** Returns a uniform integer in [0, bound). `bound` must be at most 2^48. */
  integer(bound: number): number;
  bytes(lengthBytes: number): Uint8Array;
}

/** The logger methods that Raft uses. Compatible with pino. */
export interface RaftLogger {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

/** Optional metric callbacks. The caller connects them to its metrics library. */
export interface RaftMetrics {
  /** Duration of one synced batch. */
  readonly fsyncSeconds?: (seconds: number) => void;
  /** Time from proposing a command on this node to applying it on this node. */
  readonly commitSeconds?: (seconds: number) => void;
  readonly applySliceSeconds?: (seconds: number) => void;
  readonly persistEntries?: (count: number) => void;
  readonly leaderChange?: () => void;
  readonly stallMs?: (gapMs: number) => void;
  /** Number of heartbeats or heartbeat responses that were missed, reported when the next one arrives. */
  readonly heartbeatsMissed?: (count: number) => void;
  /** A message was dropped because there was no connection or the queue was full. */
  readonly messageDropped?: (lane: Lane, reason: 'no-link' | 'full') => void;
  /** A connection was rejected or aborted with this code. */
  readonly connectionRefused?: (code: string) => void;
  readonly snapshotSaved?: (seconds: number, sizeBytes: number) => void;
  readonly snapshotTransferred?: (direction: 'in' | 'out', ok: boolean) => void;
}
