/**
 * The store as the leader that the raft node of this process follows: takes its proposals, appends them by compare-and-swap of the
 * newest batch, and gives it what anybody appended. So everything behind it is that of the embedded log: its disk, its order of writing
 * and applying, its answers to callers.
 *
 * One loop reads and writes. A write whose answer was lost is in doubt until the log tells: either its entries stand there, or another
 * batch stands in their place, and then it can never succeed any more.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Entry,
  type Index,
  type RaftLogger,
  type Recovered,
  type ReplicaId,
  type Transport,
  type TransportHandlers,
  STORE_REPLICA,
} from '@flotilla/raft';
import type { Message } from '@flotilla/raft/internals';
import { errorText } from '@flotilla/shared';
import { type Store, StoreError, type Stored } from '../port.ts';
import { Delivery } from './delivery.ts';
import { type Draft, Intake } from './intake.ts';
import * as limits from './limits.ts';
import { LogTime } from './log-time.ts';
import { Newest } from './newest.ts';
import { batchesFrom, read, wholeEntries } from './reader.ts';
import { type Batch, decodeHead, encodeBatch, type Head, logKey, TAIL } from './records.ts';
import type { Retention } from './retention.ts';
import { readSnapshot, type Seed } from './snapshots.ts';
import { StoreHealth } from './store-health.ts';
import { WrongStore } from './wrong-store.ts';

export interface StoreLeaderOptions {
  readonly store: Store;
  readonly replica: ReplicaId;
  readonly clusterId: string;
  readonly clusterName: string;
  readonly recovered: Recovered;
  readonly logger: RaftLogger;
  /** Begins the log of an empty store; null where this node may not. */
  readonly seed: Seed | null;
  readonly retention: Retention;
  /** The node was given everything up to this batch. */
  readonly onHead: (head: Head) => void;
  readonly onChange: () => void;
}

/** A write that may have taken effect. */
interface Doubt extends Draft {
  readonly value: Uint8Array;
  /** Of the tail that it replaces. */
  readonly version: number;
  readonly sinceMs: number;
  /** An answer was lost. */
  isOpen: boolean;
}

interface Tail extends Stored {
  readonly head: Head;
}

export class StoreLeader implements Transport {
  readonly #options: StoreLeaderOptions;
  readonly #intake: Intake;
  readonly #abort = new AbortController();
  #handlers: TransportHandlers | null = null;
  #delivery: Delivery | null = null;
  readonly #newest: Newest;
  /** The newest batch that the node was given. */
  #tail: Tail | null = null;
  #doubt: Doubt | null = null;
  #conflicts = 0;
  #isUp = false;
  #answeredMs = -Infinity;
  #wake: () => void = () => undefined;
  #timer: NodeJS.Timeout | undefined;
  #loops: Promise<unknown> = Promise.resolve();
  readonly time = new LogTime();
  readonly health: StoreHealth;
  #isOnTime = false;
  #isRefused = false;

  constructor(options: StoreLeaderOptions) {
    this.#options = options;
    const { store, logger } = options;
    this.health = new StoreHealth(logger);
    const onAnswer = (sentMs: number): void => this.answered(sentMs);
    this.#newest = new Newest({ store, logger, onAnswer, onNews: () => this.#wake() });
    this.#intake = new Intake(options.store, options.replica, (seq, refused) => {
      const results = [{ seq, index: 0, entryTerm: 0, refused }];
      this.#tell({ type: 'forward-response', term: Math.max(1, this.#tail?.head.term ?? 1), results });
    });
  }

  get head(): Head | null {
    return this.#tail?.head ?? null;
  }

  start(handlers: TransportHandlers): Promise<void> {
    this.#handlers = handlers;
    this.#delivery = new Delivery(handlers, this.#options.recovered);
    this.#timer = setInterval(() => this.#beat(), limits.HEARTBEAT_MS);
    this.#loops = Promise.all([this.#run(this.#delivery), this.#newest.follow(this.#abort.signal)]);
    return Promise.resolve();
  }

  /** The node has one leader, and its address is the store's business. */
  setPeers(): void {}

  sendSnapshot(): Promise<void> {
    return Promise.reject(new Error('nobody leads by raft here'));
  }

  send(_to: ReplicaId, message: Message): boolean {
    if (message.type === 'append-response') {
      if (message.rejected) this.#giveAgain(message);
      else this.#delivery?.acknowledged(message.index);
      return true;
    }
    if (!this.#isUp) return false;
    const { term } = message;
    if (message.type === 'forward')
      this.#intake.add(message.proposals.map(({ seq, data }) => ({ type: 'command', seq, data, term })));
    else if (message.type === 'forward-conf')
      this.#intake.add([{ type: 'conf', seq: message.seq, change: message.change, term }]);
    else if (message.type === 'read-index') void this.#readIndex(message.seq);
    this.#wake();
    return true;
  }

  /** Begins another term, with this leader, unless somebody is quicker. */
  appoint(leader: ReplicaId, term: number): void {
    this.#intake.add([{ type: 'office', leader, term, seq: 0 }]);
    this.#wake();
  }

  /** The store answered a request that was sent at this time. */
  answered(sentMs: number): void {
    this.#answeredMs = Math.max(this.#answeredMs, sentMs);
  }

  /** Somebody else's request failed. */
  check(): void {
    if (this.health.fault !== null) return;
    this.health.fault = 'no response';
    this.#wake();
  }

  /** This node knows the log time of the others, if there are any: it may write. */
  onTime(): void {
    if (this.#isOnTime) return;
    this.#isOnTime = true;
    this.#wake();
  }

  async close(): Promise<void> {
    this.#abort.abort();
    clearInterval(this.#timer);
    this.#delivery?.close();
    this.#wake();
    // A request under way may wait for a store that is away; its answer is of no use any more.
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

  /** Never seen. It would wait for ever for what it was given already. */
  #giveAgain(refusal: Extract<Message, { type: 'append-response' }>): void {
    this.#options.logger.error({ ...refusal }, 'the raft node refused a part of the log and is given it again');
    this.#delivery?.rewind(refusal);
    this.#tail = null;
    this.#isRefused = true;
    this.#wake();
  }

  async #catchUp(delivery: Delivery): Promise<void> {
    if (this.#isRefused) {
      this.#isRefused = false;
      throw new Error('this node did not take a part of the log');
    }
    const isKnown = this.#newest.stored !== null && this.#doubt === null && this.health.fault === null;
    if (!isKnown && (await this.#newest.look()) === null) await this.#begin();
    const newest = this.#newest.stored as Stored;
    if (newest.version !== this.#tail?.version) {
      const batch = read(newest.value);
      this.#check(batch.head, delivery.index);
      await this.#giveUpTo(delivery, batch);
      this.#become({ ...newest, head: batch.head });
    }
    if (this.#doubt !== null) this.#settle(this.#doubt);
  }

  async #begin(): Promise<void> {
    const { seed, logger } = this.#options;
    if (seed === null) throw new WrongStore('EMPTY');
    const stored = (await seed()) ?? (await this.#newest.look());
    if (stored === null) throw new WrongStore('EMPTY');
    this.#newest.learn(stored);
    logger.info({}, 'began the log of the store with the state of this node');
  }

  #check(head: Head, known: Index): void {
    const { clusterId, clusterName } = this.#options;
    if (head.cluster !== clusterId) throw new WrongStore('OTHER_CLUSTER');
    if (head.name !== clusterName) throw new WrongStore('OTHER_NAME');
    if (head.last < known) throw new WrongStore('OTHER_HISTORY');
  }

  async #giveUpTo(delivery: Delivery, newest: Batch): Promise<void> {
    const { store } = this.#options;
    while (delivery.index + 1 < newest.head.first && !this.#closed) {
      const batches = await batchesFrom(store, delivery.index + 1, newest.head.first);
      if (batches.length === 0) await this.#install(delivery);
      for (const batch of batches) await this.#give(delivery, batch);
      this.answered(performance.now());
      await delivery.room();
    }
    await this.#give(delivery, newest);
  }

  async #give(delivery: Delivery, batch: Batch): Promise<void> {
    const fresh = delivery.give(batch, await wholeEntries(this.#options.store, batch));
    this.#options.retention.add(batch.head, fresh);
    const isOurs = this.#doubt !== null && batch.head.first === this.#doubt.batch.head.first;
    const mine = this.#doubt?.batch.entries[0];
    if (isOurs && batch.entries[0]?.origin === mine?.origin && batch.entries[0]?.seq === mine?.seq) this.#doubt = null;
    const last = fresh.at(-1);
    // What was written while nobody here listened says nothing about the time now.
    if (last !== undefined && this.#tail !== null) this.time.note(last.stampMs);
  }

  async #install(delivery: Delivery): Promise<void> {
    const { store, logger } = this.#options;
    const found = await readSnapshot(store, this.#options.clusterId);
    if (found === null || found.meta.index <= delivery.index) throw new WrongStore('GAP');
    const { meta, chunks } = found;
    logger.info({ index: meta.index, sizeBytes: meta.sizeBytes }, 'reading a snapshot from the store');
    await delivery.install(meta, chunks);
    // Whether its entries are among those that the snapshot stands for cannot be told.
    if (this.#doubt !== null && this.#doubt.batch.head.first <= meta.index) this.#doubt = null;
  }

  #become(tail: Tail): void {
    this.#tail = tail;
    this.#options.onHead(tail.head);
  }

  /** The node has everything that is in the log, and this write was not among it. */
  #settle(doubt: Doubt): void {
    if (this.#tail?.version !== doubt.version) {
      this.#doubt = null;
      this.#intake.giveBack(doubt.taken);
    } else if (performance.now() - doubt.sinceMs > limits.REPEAT_MAX_MS) {
      // Nobody waits any more; should it come true after all, that is what its callers were told.
      this.#doubt = null;
    }
  }

  /** False where there was nothing to write. */
  async #append(): Promise<boolean> {
    const tail = this.#tail;
    if (tail === null || !this.#isOnTime) return false;
    if (this.#doubt !== null) return this.#write(this.#doubt, tail);
    if (this.#intake.isEmpty) return false;
    const draft = await this.#draft(tail);
    if (draft === null) return false;
    const value = encodeBatch(draft.batch);
    return this.#write({ ...draft, value, version: tail.version, sinceMs: performance.now(), isOpen: false }, tail);
  }

  async #draft({ head, value }: Tail): Promise<Draft | null> {
    const last = read(value).entries.at(-1) as Entry;
    try {
      return await this.#intake.next(head, last, () => this.time.next(last.stampMs));
    } catch (error) {
      // Pieces of a large command: without its entry they are nothing.
      this.#refuseFor(error);
      throw error;
    }
  }

  async #write(doubt: Doubt, tail: Tail): Promise<boolean> {
    const { store } = this.#options;
    this.#doubt = doubt;
    const sentMs = performance.now();
    let version: number | null;
    try {
      // The batch that makes room is a fact: whoever is late writes the same again.
      const first = [{ key: logKey(tail.head.first), value: tail.value }];
      version = await store.replace({ key: TAIL, value: doubt.value, version: doubt.version, first });
    } catch (error) {
      this.#refused(doubt, error);
      throw error;
    }
    this.answered(sentMs);
    if (version === null) {
      this.#conflicts++;
      const mostMs = Math.min(this.#conflicts * limits.CONFLICT_PAUSE_MS, limits.CONFLICT_PAUSE_MAX_MS);
      await sleep(Math.random() * mostMs);
      return true;
    }
    this.#conflicts = 0;
    this.#doubt = null;
    this.#newest.learn({ value: doubt.value, version });
    return true;
  }

  /** A clear refusal leaves nothing in doubt, unless an answer was lost before. */
  #refused(doubt: Doubt, error: unknown): void {
    if (!isRefusal(error)) doubt.isOpen = true;
    if (doubt.isOpen) return;
    this.#doubt = null;
    this.#intake.giveBack(doubt.taken);
    this.#refuseFor(error);
  }

  #refuseFor(error: unknown): void {
    if (isRefusal(error)) this.#intake.refuseAll(error.fault === 'full' ? 'disk-full' : 'no-quorum');
  }

  async #readIndex(seq: number): Promise<void> {
    const term = this.#tail?.head.term ?? 1;
    try {
      const stored = await this.#newest.look();
      if (stored === null) throw new WrongStore('EMPTY');
      const index = decodeHead(stored.value).last;
      this.#tell({ type: 'read-index-response', term, seq, index, refused: null });
    } catch (error) {
      this.#options.logger.debug({ reason: errorText(error) }, 'the store did not answer a read');
      this.#tell({ type: 'read-index-response', term, seq, index: 0, refused: 'no-quorum' });
      this.check();
    }
  }

  #tell(message: Message): void {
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
    // What is wrong with it stays so until somebody mends it; what only was not answered may be in a moment.
    if (!(error instanceof StoreError) || error.fault === 'refused') this.#unreachable();
  }

  #beat(): void {
    if (!this.#isUp) return;
    if (performance.now() - this.#answeredMs <= limits.SILENCE_MAX_MS) return this.#delivery?.beat();
    this.#unreachable();
    // It may only have been this process that stood still.
    this.#wake();
  }

  #unreachable(): void {
    this.#intake.refuseAll('no-quorum');
    if (!this.#isUp) return;
    this.#isUp = false;
    this.health.fault ??= 'no response';
    this.#handlers?.onLinkDown(STORE_REPLICA, true);
    this.#options.onChange();
  }
}

/** The store took nothing, and says so. */
function isRefusal(error: unknown): error is StoreError {
  return error instanceof StoreError && error.fault !== 'unreachable';
}
