/**
 * Presents the store as the leader of the local Raft node. It appends the node's proposals by compare-and-swap on the
 * tail, and delivers the entries of all nodes. Persisting, applying and responding therefore work as with the embedded
 * log.
 *
 * One loop reads and writes. A write whose response was lost is indeterminate until the log shows either its entries or
 * another batch in their place, after which it can never succeed.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Entry,
  EntryKind,
  type RaftLogger,
  type Recovered,
  type ReplicaId,
  type Transport,
  type TransportHandlers,
  STORE_REPLICA,
} from '@flotilla/raft';
import type { Message } from '@flotilla/raft/internals';
import { logFailure } from '@flotilla/shared/runtime';
import { isRejection, type Store, StoreError, type Stored } from '../port.ts';
import { Contention } from './contention.ts';
import { Delivery } from './delivery.ts';
import { type Draft, type PendingWrite, ProposalQueue } from './proposal-queue.ts';
import * as limits from './limits.ts';
import { LogTime } from './log-time.ts';
import { TailTracker } from './tail-tracker.ts';
import { batchesFrom, read, loadEntries } from './reader.ts';
import { type Batch, decodeHead, encodeBatch, type Head, logKey, TAIL } from './records.ts';
import type { Retention } from './retention.ts';
import { readSnapshot, type Seed } from './snapshots.ts';
import { StoreHealth } from './store-health.ts';
import { checkHead, WrongStore } from './wrong-store.ts';

export interface StoreLeaderOptions {
  readonly store: Store;
  readonly replica: ReplicaId;
  readonly clusterId: string;
  readonly clusterName: string;
  readonly recovered: Recovered;
  readonly logger: RaftLogger;
  /** Creates the log in an empty store, or null if this node may not do so. */
  readonly seed: Seed | null;
  readonly retention: Retention;
  /** Called when all entries up to this batch have been delivered to the node. */
  readonly onHead: (head: Head) => void;
  readonly onChange: () => void;
}

interface Tail extends Stored {
  readonly head: Head;
}

export class StoreLeader implements Transport {
  readonly #options: StoreLeaderOptions;
  readonly #queue: ProposalQueue;
  readonly #abort = new AbortController();
  #handlers: TransportHandlers | null = null;
  #delivery: Delivery | null = null;
  readonly #tracker: TailTracker;
  /** The latest batch delivered to the node. */
  #tail: Tail | null = null;
  #pending: PendingWrite | null = null;
  readonly contention = new Contention();
  /** Callbacks for the successful write of a command, keyed by the identity of its data. */
  readonly onStored = new WeakMap<Uint8Array, () => void>();
  #isUp = false;
  #lastResponseMs = -Infinity;
  #wake: () => void = () => undefined;
  #timer: NodeJS.Timeout | undefined;
  #loops: Promise<unknown> = Promise.resolve();
  readonly time = new LogTime();
  readonly health: StoreHealth;
  #knowsLogTime = false;
  /** Set when the node has rejected entries, so that the loop pauses before it sends them again. */
  #isRefused = false;

  constructor(options: StoreLeaderOptions) {
    this.#options = options;
    const { store, logger } = options;
    this.health = new StoreHealth(logger);
    const onResponse = (sentMs: number): void => this.recordResponse(sentMs);
    this.#tracker = new TailTracker({ store, logger, onResponse, onChange: () => this.#wake() });
    this.#queue = new ProposalQueue(options.store, options.replica, (seq, refused) => {
      const results = [{ seq, index: 0, entryTerm: 0, refused }];
      this.#sendToNode({ type: 'forward-response', term: Math.max(1, this.#tail?.head.term ?? 1), results });
    });
  }

  get head(): Head | null {
    return this.#tail?.head ?? null;
  }

  start(handlers: TransportHandlers): Promise<void> {
    this.#handlers = handlers;
    this.#delivery = new Delivery(handlers, this.#options.recovered);
    this.#timer = setInterval(() => this.#beat(), limits.HEARTBEAT_MS);
    this.#loops = Promise.all([this.#run(this.#delivery), this.#tracker.watch(this.#abort.signal)]);
    return Promise.resolve();
  }

  /** Does nothing, because the node's only peer is the store. */
  setPeers(): void {}

  sendSnapshot(): Promise<void> {
    return Promise.reject(new Error('a node with an external store never sends snapshots'));
  }

  send(_to: ReplicaId, message: Message): boolean {
    if (message.type === 'append-response') {
      if (message.rejected) this.#resend(message);
      else this.#delivery?.acknowledged(message.index);
      return true;
    }
    if (!this.#isUp) return false;
    const { term } = message;
    if (message.type === 'forward')
      this.#queue.add(message.proposals.map(({ seq, data }) => ({ type: 'command', seq, data, term })));
    else if (message.type === 'forward-conf')
      this.#queue.add([{ type: 'conf', seq: message.seq, change: message.change, term }]);
    else if (message.type === 'read-index') void this.#readIndex(message.seq);
    this.#wake();
    return true;
  }

  /** Proposes a new term with this leader. It has no effect if another node starts a term first. */
  appoint(leader: ReplicaId, term: number): void {
    this.#queue.add([{ type: 'leader', leader, term, seq: 0 }]);
    this.#wake();
  }

  /** Records that the store responded to a request sent at `sentMs`. */
  recordResponse(sentMs: number): void {
    this.#lastResponseMs = Math.max(this.#lastResponseMs, sentMs);
  }

  /** Makes the loop probe the store after a request outside the loop has failed. */
  check(): void {
    if (this.health.error !== null) return;
    this.health.error = 'no response';
    this.#wake();
  }

  /** Enables writes, once this node has learned the log time from its peers, if it has any. */
  enableWrites(): void {
    if (this.#knowsLogTime) return;
    this.#knowsLogTime = true;
    this.#wake();
  }

  async close(): Promise<void> {
    this.#abort.abort();
    clearInterval(this.#timer);
    this.#delivery?.close();
    this.#wake();
    // Do not wait long for a request to an unreachable store, because its result is no longer needed.
    await Promise.race([this.#loops, sleep(limits.CLOSE_MAX_MS)]);
  }

  get #closed(): boolean {
    return this.#abort.signal.aborted;
  }

  async #run(delivery: Delivery): Promise<void> {
    let pauseMs = limits.RETRY_MIN_MS;
    while (!this.#closed) {
      const woken = new Promise<void>((resolve) => (this.#wake = resolve));
      try {
        await this.#catchUp(delivery);
        this.#reachable();
        pauseMs = limits.RETRY_MIN_MS;
        if (!(await this.#append())) await woken;
      } catch (error) {
        if (this.#closed) return;
        this.#failed(error);
        await sleep(pauseMs, undefined, { signal: this.#abort.signal }).catch(() => undefined);
        pauseMs = Math.min(2 * pauseMs, limits.RETRY_MAX_MS);
      }
    }
  }

  /**
   * Rewinds after a rejected append. That is not expected, but the node would otherwise wait for the entries forever.
   */
  #resend(refusal: Extract<Message, { type: 'append-response' }>): void {
    this.#options.logger.error({ ...refusal }, 'the Raft node rejected log entries; resending them');
    this.#delivery?.rewind(refusal);
    this.#tail = null;
    this.#isRefused = true;
    this.#wake();
  }

  async #catchUp(delivery: Delivery): Promise<void> {
    if (this.#isRefused) {
      this.#isRefused = false;
      throw new Error('this node rejected log entries');
    }
    const isKnown = this.#tracker.stored !== null && this.#pending === null && this.health.error === null;
    if (!isKnown && (await this.#tracker.refresh()) === null) await this.#seedLog();
    const newest = this.#tracker.stored as Stored;
    if (newest.version !== this.#tail?.version) {
      const batch = read(newest.value);
      checkHead(batch.head, this.#options, delivery.index);
      await this.#deliverUpTo(delivery, batch);
      this.#setTail({ ...newest, head: batch.head });
    }
    if (this.#pending !== null) this.#resolvePending(this.#pending);
  }

  async #seedLog(): Promise<void> {
    const { seed, logger } = this.#options;
    if (seed === null) throw new WrongStore('EMPTY');
    const stored = (await seed()) ?? (await this.#tracker.refresh());
    if (stored === null) throw new WrongStore('EMPTY');
    this.#tracker.update(stored);
    logger.info({}, 'created the log in the store from the state of this node');
  }

  async #deliverUpTo(delivery: Delivery, newest: Batch): Promise<void> {
    const { store } = this.#options;
    while (delivery.index + 1 < newest.head.first && !this.#closed) {
      const batches = await batchesFrom(store, delivery.index + 1, newest.head.first);
      if (batches.length === 0) await this.#install(delivery);
      for (const batch of batches) await this.#deliver(delivery, batch);
      this.recordResponse(performance.now());
      await delivery.waitForCapacity();
    }
    await this.#deliver(delivery, newest);
  }

  async #deliver(delivery: Delivery, batch: Batch): Promise<void> {
    const fresh = delivery.deliver(batch, await loadEntries(this.#options.store, batch));
    this.#options.retention.add(batch.head, fresh);
    const isOurs = this.#pending !== null && batch.head.first === this.#pending.batch.head.first;
    const mine = this.#pending?.batch.entries[0];
    if (isOurs && batch.entries[0]?.origin === mine?.origin && batch.entries[0]?.seq === mine?.seq)
      this.#pending = null;
    const last = fresh.at(-1);
    if (last !== undefined) this.contention.noteBatch(last.origin, last.index);
    // Entries of the initial catch-up are old, and a joining node repeats the last timestamp, which can be as old.
    if (last !== undefined && this.#tail !== null && last.kind !== EntryKind.conf) this.time.observe(last.stampMs);
  }

  async #install(delivery: Delivery): Promise<void> {
    const { store, logger } = this.#options;
    const found = await readSnapshot(store, this.#options.clusterId);
    if (found === null || found.meta.index <= delivery.index) throw new WrongStore('GAP');
    const { meta, chunks } = found;
    logger.info({ index: meta.index, sizeBytes: meta.sizeBytes }, 'reading a snapshot from the store');
    await delivery.install(meta, chunks);
    // There is no way to tell whether the snapshot includes the pending write.
    if (this.#pending !== null && this.#pending.batch.head.first <= meta.index) this.#pending = null;
  }

  #setTail(tail: Tail): void {
    this.#tail = tail;
    this.health.appendError = null;
    this.#options.onHead(tail.head);
  }

  /** Resolves a pending write that was not found in the log, after the node has caught up. */
  #resolvePending(pending: PendingWrite): void {
    if (this.#tail?.version !== pending.version) {
      this.#pending = null;
      this.#queue.requeue(pending.taken);
    } else if (performance.now() - pending.sinceMs > limits.WRITE_RETRY_MAX_MS) {
      // Its callers have timed out with an unknown outcome, so it may still take effect.
      this.#pending = null;
    }
  }

  /** Writes the next batch. Returns false if the loop should wait for new work. */
  async #append(): Promise<boolean> {
    const tail = this.#tail;
    if (tail === null || !this.#knowsLogTime) return false;
    if (this.#pending !== null) return this.#write(this.#pending, tail);
    if (this.#queue.isEmpty) {
      this.contention.reset();
      return false;
    }
    if (this.contention.isYielding) return sleep(limits.YIELD_POLL_MS, true);
    const draft = await this.#draft(tail);
    if (draft === null) return false;
    const value = encodeBatch(draft.batch);
    return this.#write(
      { ...draft, value, version: tail.version, sinceMs: performance.now(), isIndeterminate: false },
      tail,
    );
  }

  async #draft({ head, value }: Tail): Promise<Draft | null> {
    const last = read(value).entries.at(-1) as Entry;
    try {
      return await this.#queue.next(head, last, () => this.time.next(last.stampMs));
    } catch (error) {
      // Writing the pieces of a large command failed. They have no effect without their entry.
      this.#rejectQueued(error);
      throw error;
    }
  }

  async #write(pending: PendingWrite, tail: Tail): Promise<boolean> {
    const { store } = this.#options;
    this.#pending = pending;
    const sentMs = performance.now();
    let version: number | null;
    try {
      // Archive the old tail. It is already committed, so a delayed duplicate of this write stores the same value.
      const first = [{ key: logKey(tail.head.first), value: tail.value }];
      version = await store.replace({ key: TAIL, value: pending.value, version: pending.version, first });
    } catch (error) {
      this.#onWriteError(pending, error);
      throw error;
    }
    this.recordResponse(sentMs);
    if (version === null) {
      await this.contention.backOff();
      return true;
    }
    this.contention.reset();
    this.#pending = null;
    this.#tracker.update({ value: pending.value, version });
    for (const proposal of pending.taken) if (proposal.type === 'command') this.onStored.get(proposal.data)?.();
    return true;
  }

  /** Handles a failed write. A definite rejection means that it had no effect, unless an earlier response was lost. */
  #onWriteError(pending: PendingWrite, error: unknown): void {
    if (!isRejection(error)) pending.isIndeterminate = true;
    if (pending.isIndeterminate) return;
    this.#pending = null;
    this.#queue.requeue(pending.taken);
    this.#rejectQueued(error);
  }

  #rejectQueued(error: unknown): void {
    if (!isRejection(error)) return;
    if (error.kind !== 'full') this.health.appendError = error.message;
    this.#queue.rejectAll(error.kind === 'full' ? 'disk-full' : 'no-quorum');
  }

  async #readIndex(seq: number): Promise<void> {
    const term = this.#tail?.head.term ?? 1;
    try {
      const stored = await this.#tracker.refresh();
      if (stored === null) throw new WrongStore('EMPTY');
      const index = decodeHead(stored.value).last;
      this.#sendToNode({ type: 'read-index-response', term, seq, index, refused: null });
    } catch (error) {
      logFailure(this.#options.logger, error, 'a read from the store failed');
      this.#sendToNode({ type: 'read-index-response', term, seq, index: 0, refused: 'no-quorum' });
      this.check();
    }
  }

  #sendToNode(message: Message): void {
    if (!this.#closed) this.#handlers?.onMessage(STORE_REPLICA, message);
  }

  #reachable(): void {
    this.health.caughtUp();
    if (this.#isUp) return;
    this.#isUp = true;
    this.#handlers?.onLinkUp(STORE_REPLICA);
    this.#beat();
    this.#options.onChange();
  }

  #failed(error: unknown): void {
    this.health.failed(error);
    // A rejection or a wrong log persists until an operator fixes it. Other errors may be transient, so wait for the
    // timeout.
    if (!(error instanceof StoreError) || error.kind === 'refused') this.#unreachable();
  }

  #beat(): void {
    if (!this.#isUp) return;
    if (performance.now() - this.#lastResponseMs <= limits.STORE_TIMEOUT_MS) return this.#delivery?.sendHeartbeat();
    this.#unreachable();
    // Probe again, in case this process was paused and the store is fine.
    this.#wake();
  }

  #unreachable(): void {
    this.#queue.rejectAll('no-quorum');
    if (!this.#isUp) return;
    this.#isUp = false;
    this.health.error ??= 'no response';
    this.#handlers?.onLinkDown(STORE_REPLICA, true);
    this.#options.onChange();
  }
}
