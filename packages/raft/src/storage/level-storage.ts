/**
 * The LevelDB store of a replica. It stores the log in blocks, the hard state in every batch, and snapshots in chunks.
 * All writes are synced and go through one queue. `open` verifies the content and reports damage without repairing it.
 */
import { resolve } from 'node:path';
import { errorText } from '@flotilla/shared';
import { entryBytes } from '../codec/entries.ts';
import type { ConfState, Entry, HardState, Index, ReplicaId, SnapshotMeta, Term } from '../core/types.ts';
import { RaftError } from '../driver/errors.ts';
import type { Identity, PersistBatch, Recovered, SnapshotSink, Storage } from '../driver/ports.ts';
import { levelHost } from './host.ts';
import type { Database, Operation, StoreHost } from './host.ts';
import { BLOCK_MAX_BYTES, DELETES_PER_BATCH_COUNT, RECLAIM_EVERY_BYTES } from './limits.ts';
import { LogIndex } from './log-index.ts';
import {
  blockKey,
  chunkKey,
  decodeBlock,
  encodeBlock,
  encodeHard,
  encodeIdentity,
  encodeReserved,
  KEY,
} from './records.ts';
import { recover } from './recover.ts';
import { SnapshotStore } from './snapshot-store.ts';
import { WriteLane } from './write-lane.ts';

export interface LevelStorageOptions {
  /** The data directory, created if it does not exist. Only one process can use it at a time. */
  readonly directory: string;
  /** The memory limit of the process, to which the buffers are fitted. */
  readonly memoryBytes?: number;
}

const NO_HARD: HardState = { term: 0, vote: null, commit: 0 };

export class LevelStorage implements Storage {
  readonly #directory: string;
  readonly #host: StoreHost;
  readonly #database: Database;
  readonly #lane: WriteLane;
  #log = new LogIndex();
  #snapshots: SnapshotStore | null = null;
  #identity: Identity | null = null;
  #reserved: ReplicaId | null = null;
  #batch = 0;
  /** Number of the last batch known to be durable. Excludes a batch that is in flight or has failed. */
  #durableBatch = 0;
  #lastIndex: Index = 0;
  /** Term of the entry (or snapshot) at `#lastIndex`. */
  #lastTerm: Term = 0;
  #persisting = false;
  #compaction: Promise<void> = Promise.resolve();
  #reclaimAtBytes = RECLAIM_EVERY_BYTES;
  #opened = false;
  #intact = false;

  /** `host` replaces LevelDB and the file system, for tests and the simulator. */
  constructor(
    options: LevelStorageOptions,
    host: StoreHost = levelHost(resolve(options.directory), options.memoryBytes),
  ) {
    this.#directory = resolve(options.directory);
    this.#host = host;
    this.#database = host.database;
    this.#lane = new WriteLane(this.#database);
  }

  async open(): Promise<Recovered> {
    if (this.#opened) throw new Error('the store can be opened only once');
    this.#opened = true;
    await this.#host.prepare();
    const witness = await this.#host.readWitness();
    try {
      await this.#database.open();
    } catch (error) {
      throw openError(error, this.#directory);
    }
    await this.#host.settle();
    const store = await recover(this.#database, witness).catch((error: unknown) => {
      throw new RaftError('DAMAGED', `cannot read the store: ${errorText(error)}`, { cause: error });
    });
    const { recovered } = store;
    this.#log = store.log;
    this.#batch = store.batch;
    this.#durableBatch = store.batch;
    this.#identity = recovered.identity;
    this.#reserved = recovered.reserved;
    const end = recovered.entries.at(-1) ?? recovered.snapshot;
    this.#lastIndex = end?.index ?? 0;
    this.#lastTerm = end?.term ?? 0;
    this.#intact = recovered.faults.length === 0;
    if (!this.#intact) return recovered;
    if (this.#host.dropsBatch === true && this.#identity !== null) {
      this.#intact = false;
      // LevelDB has deleted the damaged journal by now, so the witness must stop the next start.
      await this.#writeWitness(store.batch + 1);
      return { ...recovered, faults: ['writes are missing: the journal of the database was damaged'] };
    }
    const { database, lane } = { database: this.#database, lane: this.#lane };
    const { snapshot: current, receiving, generations } = store;
    this.#snapshots = new SnapshotStore({ database, lane, current, receiving, generations });
    if (witness === null && this.#identity !== null) await this.#writeWitness();
    return recovered;
  }

  async reserveReplica(replica: ReplicaId): Promise<ReplicaId> {
    this.#assertUsable();
    if (this.#identity) throw new Error('the store belongs to a cluster already');
    if (this.#reserved) return this.#reserved;
    await this.#lane.write([{ type: 'put', key: KEY.reserved, value: encodeReserved(replica) }], 'urgent');
    this.#reserved = replica;
    return replica;
  }

  async initialise(identity: Identity, conf: ConfState): Promise<void> {
    this.#assertUsable();
    if (this.#identity) throw new Error('the store belongs to a cluster already');
    await this.#lane.write(
      [
        { type: 'put', key: KEY.identity, value: encodeIdentity({ identity, conf }) },
        { type: 'put', key: KEY.hard, value: this.#hardValue(NO_HARD) },
        { type: 'del', key: KEY.reserved },
      ],
      'urgent',
    );
    this.#identity = identity;
    this.#durableBatch = this.#batch;
    await this.#writeWitness();
  }

  async persist(batch: PersistBatch): Promise<void> {
    const snapshots = this.#assertUsable();
    if (this.#persisting) throw new Error('two persists at once');
    this.#persisting = true;
    try {
      const operations: Operation[] = [];
      if (batch.installSnapshot) {
        const { index, term } = batch.installSnapshot;
        if ((await this.#termAt(index)) !== term) {
          this.#drop(this.#log.popFrom(0), operations);
          this.#lastIndex = index;
          this.#lastTerm = term;
        }
        operations.push(...snapshots.install(batch.installSnapshot));
      }
      if (batch.truncateFrom !== null) await this.#truncate(batch.truncateFrom, operations);
      this.#append(batch.append, operations);
      operations.push({ type: 'put', key: KEY.hard, value: this.#hardValue(batch.hard) });
      await this.#lane.write(operations, 'urgent');
      this.#durableBatch = this.#batch;
    } finally {
      this.#persisting = false;
    }
  }

  async saveSnapshot(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>, compactTo: Index): Promise<SnapshotMeta> {
    const snapshots = this.#assertUsable();
    const saved = await snapshots.save(meta, chunks);
    await this.#writeWitness().catch((error: unknown) => {
      // The previous witness is still a valid lower bound, so a peak of connections need not stop the node.
      if (!(error instanceof RaftError && error.noDescriptors)) throw error;
    });
    this.#compaction = this.#compaction.then(() => this.#compact(Math.min(compactTo, saved.index)));
    await this.#compaction;
    // The caller must learn of the snapshot without waiting for this. LevelDB reports an error with the next write.
    this.#reclaim(Math.min(compactTo, saved.index), snapshots.currentGeneration).catch(() => undefined);
    return saved;
  }

  get finishedWritesCount(): number {
    return this.#lane.finishedCount;
  }

  receiveSnapshot(meta: SnapshotMeta): Promise<SnapshotSink> {
    return this.#assertUsable().receive(meta);
  }

  readSnapshot(meta: SnapshotMeta, offsetBytes = 0): AsyncIterable<Uint8Array> {
    return this.#assertUsable().read(meta, offsetBytes);
  }

  freeBytes(): Promise<number> {
    return this.#host.freeBytes();
  }

  async close(): Promise<void> {
    if (this.#database.status !== 'open') return;
    await this.#lane.idle();
    try {
      if (this.#intact) await this.#writeWitness();
    } finally {
      await this.#database.close();
    }
  }

  #assertUsable(): SnapshotStore {
    if (this.#snapshots === null) throw new RaftError('DAMAGED', 'the store is damaged or not open');
    return this.#snapshots;
  }

  #hardValue(hard: HardState): Buffer {
    return encodeHard({ hard, batch: ++this.#batch, lastIndex: this.#lastIndex });
  }

  #drop(blocks: readonly { readonly first: Index }[], operations: Operation[]): void {
    for (const block of blocks) operations.push({ type: 'del', key: blockKey(block.first) });
  }

  /** Deletes the entries from `index` on. A block that starts before `index` is rewritten without its tail. */
  async #truncate(index: Index, operations: Operation[]): Promise<void> {
    if (index > this.#lastIndex) return;
    const popped = this.#log.popFrom(index);
    const cut = popped[0];
    if (cut && cut.first < index) {
      const { entries, prevTerm } = await this.#readBlock(cut.first);
      this.#lastTerm = prevTerm;
      this.#pushBlock(entries.slice(0, index - cut.first), operations);
      popped.shift();
    }
    this.#drop(popped, operations);
    const end = this.#log.last;
    const snapshot = this.#snapshots?.current;
    this.#lastIndex = end?.last ?? snapshot?.index ?? 0;
    this.#lastTerm = end?.lastTerm ?? snapshot?.term ?? 0;
    if (this.#lastIndex !== index - 1)
      throw new Error(`cannot truncate from ${index}: the log ends at ${this.#lastIndex}`);
  }

  #append(entries: readonly Entry[], operations: Operation[]): void {
    let start = 0;
    let bytes = 0;
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i] as Entry;
      if (entry.index !== this.#lastIndex + 1 + (i - start)) {
        throw new Error(`entry ${entry.index} does not follow ${this.#lastIndex + i - start}`);
      }
      bytes += entryBytes(entry);
      if (bytes < BLOCK_MAX_BYTES && i < entries.length - 1) continue;
      this.#pushBlock(start === 0 && i === entries.length - 1 ? entries : entries.slice(start, i + 1), operations);
      start = i + 1;
      bytes = 0;
    }
  }

  #pushBlock(entries: readonly Entry[], operations: Operation[]): void {
    const first = entries[0] as Entry;
    const last = entries.at(-1) as Entry;
    operations.push({ type: 'put', key: blockKey(first.index), value: encodeBlock(entries, this.#lastTerm) });
    this.#log.push({ first: first.index, last: last.index, lastTerm: last.term });
    this.#lastIndex = last.index;
    this.#lastTerm = last.term;
  }

  async #readBlock(first: Index): Promise<ReturnType<typeof decodeBlock>> {
    const value = await this.#database.get(blockKey(first));
    if (value === undefined) throw new RaftError('DISK', `log block ${first} vanished`);
    return decodeBlock(value);
  }

  async #termAt(index: Index): Promise<Term | null> {
    const span = this.#log.find(index);
    if (span === undefined) return null;
    const { entries } = await this.#readBlock(span.first);
    return entries[index - span.first]?.term ?? null;
  }

  async #compact(index: Index): Promise<void> {
    for (;;) {
      // Keep the last block, so that the store always knows where its log ends.
      const end = Math.min(index, (this.#log.last?.first ?? 1) - 1);
      const blocks = this.#log.upTo(end, DELETES_PER_BATCH_COUNT);
      const last = blocks.at(-1);
      if (last === undefined) return;
      const operations: Operation[] = [];
      this.#drop(blocks, operations);
      await this.#lane.write(operations, 'background');
      // Update the index only after the write, so that a concurrent snapshot install sees every remaining block.
      this.#log.shiftTo(last.last);
    }
  }

  /**
   * Frees the space of deleted entries and snapshots. LevelDB rewrites a file only if later writes overlap it or its
   * level is full. The keys of a log only grow, so deleted data would otherwise occupy gigabytes.
   */
  async #reclaim(compactedIndex: Index, generation: number): Promise<void> {
    if (this.#lane.writtenBytes < this.#reclaimAtBytes) return;
    const nextBytes = this.#lane.writtenBytes + RECLAIM_EVERY_BYTES;
    // Appends would wait behind a second compaction that overlaps this one.
    this.#reclaimAtBytes = Infinity;
    for (const [start, end] of [
      [blockKey(0), blockKey(compactedIndex)],
      [chunkKey(0, 0), chunkKey(generation, 0)],
    ] as const)
      if (this.#database.status === 'open') await this.#database.compactRange?.(start, end);
    this.#reclaimAtBytes = nextBytes;
  }

  async #writeWitness(batch = this.#durableBatch): Promise<void> {
    if (this.#identity === null) return;
    const { clusterId, replica } = this.#identity;
    try {
      await this.#host.writeWitness({ clusterId, replica, batch });
    } catch (error) {
      throw new RaftError('DISK', `cannot write identity.json: ${errorText(error)}`, { cause: error });
    }
  }
}

function openError(error: unknown, directory: string): RaftError {
  const cause = (error as { cause?: { code?: string; message?: string } }).cause;
  if (cause?.code === 'LEVEL_LOCKED') {
    return new RaftError('DISK', `${directory} is in use by another process`, { cause: error });
  }
  const text = `cannot open ${directory}: ${cause?.message ?? errorText(error)}`;
  return new RaftError(cause?.code === 'LEVEL_CORRUPTION' ? 'DAMAGED' : 'DISK', text, { cause: error });
}

/** Opens a store and returns it with its recovered content. */
export async function openStorage(
  options: LevelStorageOptions,
): Promise<{ readonly storage: LevelStorage; readonly recovered: Recovered }> {
  const storage = new LevelStorage(options);
  return { storage, recovered: await storage.open() };
}
