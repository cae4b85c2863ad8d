/**
 * Signs of life: each node writes a line about itself now and then, and reads those of the others. Only that a line changes counts,
 * never what a clock elsewhere says.
 */
import type { Index, ReplicaId } from '@flotilla/raft';
import { REQUEST_TIMEOUT_MS, type Store, StoreError } from '../port.ts';
import { FOLLOWING_MS, GONE_MS, OUTAGE_BEATS } from './limits.ts';
import { beatKey, BEATS, parse } from './records.ts';

export interface Beat {
  /** Another one each time. */
  readonly count: number;
  readonly appliedIndex: Index;
  /** Null where it does not know it yet. */
  readonly logTimeMs: number | null;
  /** Recent digests of its state by index. */
  readonly checkpoints: readonly (readonly [Index, string])[];
  /** The next heartbeat may be late, because of work that blocks the event loop. Written only at feature level 5. */
  readonly isBusy?: true;
}

export interface Peer extends Beat {
  /** When it changed, on the monotonic clock; -Infinity where it never did since this node looks. */
  readonly heardMs: number;
  /** When it was last seen to have applied more of the log. */
  readonly advancedMs: number;
}

export interface PresenceOptions {
  readonly store: Store;
  readonly replica: ReplicaId;
  readonly tell: () => Omit<Beat, 'count'>;
  /** The store answered a request that was sent at this time. */
  readonly onAnswer: (sentMs: number) => void;
  /** False while the log in the store is not known to be this node's. */
  readonly mayWrite: () => boolean;
  /** With the reason if the store has refused a heartbeat, else with null. */
  readonly onWrite: (refusal: StoreError | null) => void;
  readonly onFault: () => void;
  readonly onLook: () => void;
}

export class Presence {
  readonly #options: PresenceOptions;
  #peers = new Map<ReplicaId, Peer>();
  #count = Math.floor(Math.random() * 2 ** 32);
  #left = new Set<ReplicaId>();
  #looks = 0;
  #busy = false;
  #closed = false;
  #longWorkCount = 0;
  /** After the last outage of the store: peers that were seen since `seenMs` count as alive until `untilMs`. */
  #grace = { seenMs: Infinity, untilMs: -Infinity };
  #timer: NodeJS.Timeout | undefined;
  /** When the last one that was written was sent. */
  saidMs = -Infinity;
  /** So new is what it knows of the others. */
  lookedMs = -Infinity;

  constructor(options: PresenceOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer = setInterval(() => void this.#round(), this.beatMs);
    void this.#round();
  }

  /** The first heartbeat need not wait for the timer. */
  beatIfDue(): void {
    if (this.#timer !== undefined && !this.#closed && this.saidMs === -Infinity) void this.#round();
  }

  /**
   * Marks the heartbeats as busy until the returned function is called. `isUrgent`: also writes one now, because the event loop may be
   * blocked before the next one is due.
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
   * When a peer last counted as alive. Silence during an outage of the store says nothing about it, and its first heartbeat
   * afterwards may have to wait until an earlier request has timed out.
   */
  aliveMs({ heardMs }: Peer): number {
    const { seenMs, untilMs } = this.#grace;
    return heardMs < seenMs ? heardMs : Math.max(heardMs, Math.min(untilMs, performance.now()));
  }

  /** The peers that apply this log. One that stands still may be left over from a history that a restore has replaced. */
  followers(): Map<ReplicaId, Peer> {
    return new Map([...this.#peers].filter(([, { advancedMs }]) => performance.now() - advancedMs < FOLLOWING_MS));
  }

  get beatMs(): number {
    return this.#options.store.beatMs;
  }

  /** It was there, and took its line away. */
  hasLeft(replica: ReplicaId): boolean {
    return this.#left.has(replica);
  }

  /** Those of the others, also of nodes that are gone. */
  get peers(): ReadonlyMap<ReplicaId, Peer> {
    return this.#peers;
  }

  /** Whoever lives was heard by now: one look shows lines, only the next one whether they change. */
  get isSettled(): boolean {
    return this.#looks > 1 || (this.#looks === 1 && this.#peers.size === 0);
  }

  /** Lines of nodes that are no members any more go, one at a time. */
  clear(members: readonly ReplicaId[]): void {
    const gone = [...this.#peers].find(
      ([id, { heardMs }]) => !members.includes(id) && performance.now() - heardMs > GONE_MS,
    )?.[0];
    if (gone === undefined) return;
    this.#peers.delete(gone);
    this.#remove(gone).catch(() => undefined);
  }

  #remove(replica: ReplicaId): Promise<void> {
    const key = beatKey(replica);
    return this.#options.store.remove({ from: key, to: `${key}\0` });
  }

  /** The others need not wait until this node is silent for long. */
  async close(): Promise<void> {
    this.#closed = true;
    clearInterval(this.#timer);
    if (this.saidMs > -Infinity) await this.#remove(this.#options.replica);
  }

  async #round(): Promise<void> {
    if (this.#busy || !this.#options.mayWrite()) return;
    this.#busy = true;
    const { onAnswer, onWrite, onFault, onLook } = this.#options;
    try {
      const sentMs = performance.now();
      const refusal = await this.#write().then(() => null, fullOrThrow);
      if (this.#closed) return;
      this.#noteOutage();
      onWrite(refusal);
      if (refusal === null) this.saidMs = sentMs;
      await this.#look();
      onAnswer(sentMs);
    } catch {
      // Whoever uses the store for more finds out what is wrong with it.
      onFault();
    } finally {
      this.#busy = false;
      if (!this.#closed) onLook();
    }
  }

  #noteOutage(): void {
    const [nowMs, outageMs] = [performance.now(), OUTAGE_BEATS * this.beatMs];
    if (this.#looks > 0 && nowMs - this.lookedMs > outageMs)
      this.#grace = { seenMs: this.lookedMs - outageMs, untilMs: nowMs + REQUEST_TIMEOUT_MS };
  }

  #write(): Promise<void> {
    const { store, replica, tell } = this.#options;
    const beat: Beat = { count: ++this.#count, ...tell(), ...(this.hasLongWork && { isBusy: true }) };
    return store.put({ key: beatKey(replica), value: Buffer.from(JSON.stringify(beat)) });
  }

  async #look(): Promise<void> {
    const { store, replica } = this.#options;
    const sentMs = performance.now();
    const seen = new Map<ReplicaId, Peer>();
    for (let { from } = BEATS; ; ) {
      const pairs = await store.list({ from, to: BEATS.to });
      const last = pairs.at(-1);
      if (last === undefined) break;
      for (const { key, value } of pairs) {
        const id = key.slice(BEATS.from.length);
        const beat = parse(value) as Beat | null;
        if (id !== replica && beat !== null) seen.set(id, this.#heard(id, beat));
      }
      from = `${last.key}\0`;
    }
    const former = [...this.#left, ...this.#peers.keys()];
    this.#left = new Set(former.filter((id) => !seen.has(id)));
    this.#peers = seen;
    this.lookedMs = sentMs;
    this.#looks++;
  }

  #heard(id: ReplicaId, beat: Beat): Peer {
    const before = this.#peers.get(id);
    // One that was not there at the last look has just come.
    const isNew = before === undefined ? this.#looks > 0 : before.count !== beat.count;
    const hasAdvanced = before !== undefined && beat.appliedIndex > before.appliedIndex;
    const advancedMs = hasAdvanced ? performance.now() : (before?.advancedMs ?? -Infinity);
    return { ...beat, advancedMs, heardMs: isNew ? performance.now() : (before?.heardMs ?? -Infinity) };
  }
}

/** A full store still answers reads. */
function fullOrThrow(error: unknown): StoreError {
  if (error instanceof StoreError && error.fault === 'full') return error;
  throw error;
}
