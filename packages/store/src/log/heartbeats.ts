/**
 * Failure detection through the store: each node periodically writes a heartbeat record and reads those of its peers. A
 * peer is alive if its record changes, so the peers' clocks do not matter.
 *
 * An idle node of a large cluster reads only the leader's record. When it reads all records again, it cannot know when
 * they changed, and estimates that once from their log time.
 */
import type { Index, ReplicaId } from '@flotilla/raft';
import { REQUEST_TIMEOUT_MS, type Store, StoreError } from '../port.ts';
import { FOLLOWING_MS, STALE_HEARTBEAT_MS, OUTAGE_BEATS, SETTLE_POLLS_COUNT } from './limits.ts';
import { beatKey, BEATS, parse } from './records.ts';

export interface Heartbeat {
  /** Incremented with each heartbeat. */
  readonly count: number;
  readonly appliedIndex: Index;
  /** Null if the node does not know the log time yet. */
  readonly logTimeMs: number | null;
  /** The node's wall clock, only while it does not know the log time. */
  readonly wallMs?: number;
  /** Recent digests of the node's state, by index. */
  readonly checkpoints: readonly (readonly [Index, string])[];
  /** The next heartbeat may be late, because of work that blocks the event loop. */
  readonly isBusy?: true;
  /** The node keeps losing the race for the tail. */
  readonly isStarved?: true;
}

export interface Peer extends Heartbeat {
  /** When the heartbeat last changed, on the monotonic clock, or -Infinity if this node has seen no change. */
  readonly lastSeenMs: number;
  /** When the peer's applied index was last seen to increase. */
  readonly advancedMs: number;
}

export interface HeartbeatsOptions {
  readonly store: Store;
  readonly replica: ReplicaId;
  readonly status: () => Omit<Heartbeat, 'count'>;
  /** The only peer whose heartbeat is needed, or null if all are. */
  readonly onlyPeer: () => ReplicaId | null;
  /** Called when the store responds, with the time at which the request was sent. */
  readonly onResponse: (sentMs: number) => void;
  /** False while the log in the store is not known to be this node's. */
  readonly mayWrite: () => boolean;
  /** Called after each heartbeat and poll, with the error of either, or with null. */
  readonly onResult: (error: unknown) => void;
  readonly onError: () => void;
  readonly onPoll: () => void;
}

export class Heartbeats {
  readonly #options: HeartbeatsOptions;
  #peers = new Map<ReplicaId, Peer>();
  #count = Math.floor(Math.random() * 2 ** 32);
  #left = new Set<ReplicaId>();
  #pollCount = 0;
  #busy = false;
  #closed = false;
  #longWorkCount = 0;
  /** After the last outage of the store: peers that were seen since `seenMs` count as alive until `untilMs`. */
  #grace = { seenMs: Infinity, untilMs: -Infinity };
  #timer: NodeJS.Timeout | undefined;
  /** When the last successful heartbeat was sent. */
  lastSentMs = -Infinity;
  /** When the last successful poll of the peers' heartbeats began. */
  lastPollMs = -Infinity;
  /** True if that poll read only one peer, so that nothing is known about the others. */
  isPartial = false;

  constructor(options: HeartbeatsOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer = setInterval(() => void this.#round(), this.beatMs);
    void this.#round();
  }

  /** Sends the first heartbeat without waiting for the timer. */
  beatIfDue(): void {
    if (this.#timer !== undefined && !this.#closed && this.lastSentMs === -Infinity) void this.#round();
  }

  /** Reads all heartbeats without waiting for the timer, if the last poll did not. */
  completePoll(): void {
    if (this.isPartial && !this.#closed) void this.#round();
  }

  /**
   * Marks heartbeats as busy until the returned function is called. If `isUrgent`, it also writes one now, because the
   * event loop may block before the next one is due.
   */
  beginLongWork(isUrgent: boolean): () => void {
    // If this write fails, the peers wait only as long as usual.
    if (this.#longWorkCount++ === 0 && isUrgent && !this.#closed) this.#write().catch(() => undefined);
    let isOver = false;
    return () => {
      if (!isOver) this.#longWorkCount--;
      isOver = true;
    };
  }

  get hasLongWork(): boolean {
    return this.#longWorkCount > 0;
  }

  /**
   * Returns when a peer last counted as alive. Missing heartbeats during a store outage are excused, and the first one
   * afterwards may be delayed until an earlier request has timed out.
   */
  aliveMs({ lastSeenMs }: Peer): number {
    const { seenMs, untilMs } = this.#grace;
    return lastSeenMs < seenMs ? lastSeenMs : Math.max(lastSeenMs, Math.min(untilMs, performance.now()));
  }

  /**
   * Returns the peers that are applying this log. A stalled peer may belong to a history that a restore has replaced.
   */
  followers(): Map<ReplicaId, Peer> {
    return new Map([...this.#peers].filter(([, { advancedMs }]) => performance.now() - advancedMs < FOLLOWING_MS));
  }

  get beatMs(): number {
    return this.#options.store.beatMs;
  }

  /** Whether the peer has deleted its heartbeat record, as it does on a clean shutdown. */
  hasLeft(replica: ReplicaId): boolean {
    return this.#left.has(replica);
  }

  /** The latest heartbeats of all other nodes, including dead ones, unless the last poll was partial. */
  get peers(): ReadonlyMap<ReplicaId, Peer> {
    return this.#peers;
  }

  /**
   * Whether a live peer has reported the log time, or none is likely to. Two polls can fall between two heartbeats of a
   * peer, so a record that has not changed once does not show that the peer is dead.
   */
  get isSettled(): boolean {
    if (this.#pollCount === 0) return false;
    if (this.#pollCount >= SETTLE_POLLS_COUNT) return true;
    const live = [...this.#peers.values()].filter(({ lastSeenMs }) => lastSeenMs > -Infinity);
    return live.length === this.#peers.size || live.some(({ logTimeMs }) => logTimeMs !== null);
  }

  /** Deletes the stale heartbeat record of at most one removed member. */
  removeStale(members: readonly ReplicaId[]): void {
    const gone = [...this.#peers].find(
      ([id, { lastSeenMs }]) => !members.includes(id) && performance.now() - lastSeenMs > STALE_HEARTBEAT_MS,
    )?.[0];
    if (gone === undefined) return;
    this.#peers.delete(gone);
    this.#remove(gone).catch(() => undefined);
  }

  #remove(replica: ReplicaId): Promise<void> {
    const key = beatKey(replica);
    return this.#options.store.remove({ from: key, to: `${key}\0` });
  }

  /** Deletes this node's heartbeat record, so that peers need not wait for it to time out. */
  async close(): Promise<void> {
    this.#closed = true;
    clearInterval(this.#timer);
    if (this.lastSentMs > -Infinity) await this.#remove(this.#options.replica);
  }

  async #round(): Promise<void> {
    if (this.#busy || !this.#options.mayWrite()) return;
    this.#busy = true;
    const { onResponse, onResult, onError, onPoll } = this.#options;
    try {
      const sentMs = performance.now();
      const refusal = await this.#write().then(() => null, fullOrThrow);
      if (this.#closed) return;
      if (refusal === null) {
        this.#noteOutage();
        this.lastSentMs = sentMs;
      }
      if (!(await this.#pollOne())) await this.#poll();
      onResponse(sentMs);
      onResult(refusal);
    } catch (error) {
      if (this.#closed) return;
      onResult(error);
      onError();
    } finally {
      this.#busy = false;
      if (!this.#closed) onPoll();
    }
  }

  #noteOutage(): void {
    const [nowMs, outageMs] = [performance.now(), OUTAGE_BEATS * this.beatMs];
    // A full store can be polled, but accepts no heartbeats.
    const workedMs = Math.min(this.lastPollMs, this.lastSentMs);
    if (this.#pollCount > 0 && nowMs - workedMs > outageMs)
      this.#grace = { seenMs: workedMs - outageMs, untilMs: nowMs + REQUEST_TIMEOUT_MS };
  }

  #write(): Promise<void> {
    const { store, replica, status } = this.#options;
    const beat: Heartbeat = { count: ++this.#count, ...status(), ...(this.hasLongWork && { isBusy: true }) };
    return store.put({ key: beatKey(replica), value: Buffer.from(JSON.stringify(beat)) });
  }

  /** Returns false if all heartbeats have to be read. */
  async #pollOne(): Promise<boolean> {
    const { store, onlyPeer } = this.#options;
    const id = onlyPeer();
    if (id === null || this.#pollCount < SETTLE_POLLS_COUNT) return false;
    const sentMs = performance.now();
    const [pair] = await store.list({ from: beatKey(id), to: `${beatKey(id)}\0` });
    const beat = pair === undefined ? null : parseBeat(pair.value);
    if (beat === null || onlyPeer() !== id) return false;
    this.#peers = new Map([[id, this.#updatePeer(id, beat)]]);
    // These peers may return unnoticed.
    this.#left.clear();
    this.lastPollMs = sentMs;
    this.isPartial = true;
    return true;
  }

  async #poll(): Promise<void> {
    const { store, replica } = this.#options;
    const sentMs = performance.now();
    const seen = new Map<ReplicaId, Peer>();
    for (let { from } = BEATS; ; ) {
      const pairs = await store.list({ from, to: BEATS.to });
      const last = pairs.at(-1);
      if (last === undefined) break;
      for (const { key, value } of pairs) {
        const id = key.slice(BEATS.from.length);
        const beat = parseBeat(value);
        if (id !== replica && beat !== null) seen.set(id, this.#updatePeer(id, beat));
      }
      from = `${last.key}\0`;
    }
    const known = [...this.#left, ...this.#peers.keys()];
    this.#left = new Set(known.filter((id) => !seen.has(id)));
    this.#peers = seen;
    this.lastPollMs = sentMs;
    this.isPartial = false;
    this.#pollCount++;
  }

  /** Allows for one interval, by which a poll would have seen the record later than it was written. */
  #estimateSeenMs({ logTimeMs }: Heartbeat): number {
    if (logTimeMs === null) return -Infinity;
    const ageMs = (this.#options.status().logTimeMs ?? logTimeMs) - logTimeMs;
    return performance.now() - Math.max(0, ageMs - this.beatMs);
  }

  #updatePeer(id: ReplicaId, beat: Heartbeat): Peer {
    const before = this.#peers.get(id);
    if (before === undefined && this.isPartial)
      return { ...beat, advancedMs: -Infinity, lastSeenMs: this.#estimateSeenMs(beat) };
    // A record that was absent in the previous poll belongs to a peer that has just started.
    const isNew = before === undefined ? this.#pollCount > 0 : before.count !== beat.count;
    const hasAdvanced = before !== undefined && beat.appliedIndex > before.appliedIndex;
    const advancedMs = hasAdvanced ? performance.now() : (before?.advancedMs ?? -Infinity);
    return { ...beat, advancedMs, lastSeenMs: isNew ? performance.now() : (before?.lastSeenMs ?? -Infinity) };
  }
}

function parseBeat(value: Uint8Array): Heartbeat | null {
  const beat = parse(value) as Heartbeat | null;
  return Array.isArray(beat?.checkpoints) ? beat : null;
}

/** Tolerates a full store, which still serves reads. */
function fullOrThrow(error: unknown): StoreError {
  if (error instanceof StoreError && error.kind === 'full') return error;
  throw error;
}
