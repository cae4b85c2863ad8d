/**
 * Stores each snapshot as chunks under a generation number. Writing one pointer makes a generation current. A
 * generation is not deleted while it is being read, and an interrupted transfer resumes after the last complete chunk.
 */
import { createHash } from 'node:crypto';
import type { Hash } from 'node:crypto';
import type { SnapshotMeta } from '../core/types.ts';
import { RaftError } from '../driver/errors.ts';
import type { SnapshotSink } from '../driver/ports.ts';
import { COMPLETE_MAX_COUNT, DELETES_PER_BATCH_COUNT, SNAPSHOT_CHUNK_BYTES } from './limits.ts';
import { chunkKey, decodeChunk, encodeChunk, encodeSnapshot, KEY } from './records.ts';
import type { SnapshotRecord } from './records.ts';
import type { Database, Operation } from './host.ts';
import type { WriteLane } from './write-lane.ts';

const sameSnapshot = (a: SnapshotMeta, b: SnapshotMeta): boolean =>
  a.index === b.index && a.term === b.term && a.checksum === b.checksum && a.sizeBytes === b.sizeBytes;

export class SnapshotStore {
  readonly #database: Database;
  readonly #lane: WriteLane;
  #current: SnapshotRecord | null;
  #receiving: SnapshotRecord | null;
  /** Received and verified snapshots, oldest first. `install` may be called for any of them. */
  #complete: SnapshotRecord[] = [];
  #lastGeneration: number;
  readonly #readers = new Map<number, number>();
  readonly #obsolete = new Set<number>();

  constructor(options: {
    readonly database: Database;
    readonly lane: WriteLane;
    readonly current: SnapshotRecord | null;
    readonly receiving: SnapshotRecord | null;
    readonly generations: ReadonlySet<number>;
  }) {
    this.#database = options.database;
    this.#lane = options.lane;
    this.#current = options.current;
    this.#receiving = options.receiving;
    const known = [options.current?.generation ?? 0, options.receiving?.generation ?? 0];
    this.#lastGeneration = Math.max(...known, ...options.generations);
    for (const generation of options.generations) if (!known.includes(generation)) this.#retire(generation);
  }

  get current(): SnapshotMeta | null {
    return this.#current?.meta ?? null;
  }

  get currentGeneration(): number {
    return this.#current?.generation ?? 0;
  }

  /** Writes a snapshot and makes it current, unless a newer one became current meanwhile. Returns the current one. */
  async save(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<SnapshotMeta> {
    const generation = ++this.#lastGeneration;
    const writer = new ChunkWriter(this.#lane, generation, 0, createHash('sha256'));
    for await (const chunk of chunks) await writer.add(chunk);
    await writer.flush();
    const saved = { ...meta, sizeBytes: writer.sizeBytes, checksum: writer.hash.digest('hex') };
    const previous = this.#current;
    if (previous !== null && previous.meta.index >= meta.index) {
      this.#retire(generation);
      return previous.meta;
    }
    const record = { generation, meta: saved, chunkCount: writer.count };
    this.#current = record;
    // Pointers are written in the order in which they are set, so a concurrent install is written after this one.
    await this.#lane.write([{ type: 'put', key: KEY.snapshot, value: encodeSnapshot(record) }], 'urgent');
    if (previous) this.#retire(previous.generation);
    return saved;
  }

  async receive(meta: SnapshotMeta): Promise<SnapshotSink> {
    if (meta.checksum === undefined) throw new RaftError('DAMAGED', 'the offered snapshot has no checksum');
    const hash = createHash('sha256');
    let count = 0;
    let sizeBytes = 0;
    const held = this.#receiving;
    const resumed = held !== null && sameSnapshot(held.meta, meta);
    const record = resumed ? held : { generation: ++this.#lastGeneration, meta, chunkCount: 0 };
    if (resumed) {
      for (; ; count++) {
        const key = chunkKey(record.generation, count);
        const bytes = intactChunk(key, await this.#database.get(key));
        if (bytes === null) break;
        // Only the last chunk may be short. Any other short chunk would shift the following offsets.
        if (bytes.length !== SNAPSHOT_CHUNK_BYTES && sizeBytes + bytes.length !== meta.sizeBytes) break;
        hash.update(bytes);
        sizeBytes += bytes.length;
      }
    } else {
      this.#receiving = record;
      if (held && !this.#isComplete(held)) this.#retire(held.generation);
      await this.#lane.write([{ type: 'put', key: KEY.receiving, value: encodeSnapshot(record) }], 'background');
    }
    const writer = new ChunkWriter(this.#lane, record.generation, count, hash, sizeBytes);
    return {
      offsetBytes: sizeBytes,
      write: (chunk) => {
        if (writer.sizeBytes + chunk.length > meta.sizeBytes) throw new RaftError('DAMAGED', 'snapshot is too long');
        return writer.add(chunk);
      },
      finish: async () => {
        await writer.flush();
        if (writer.sizeBytes !== meta.sizeBytes || writer.hash.digest('hex') !== meta.checksum) {
          await this.#discardReceiving(record);
          throw new RaftError('DAMAGED', `received snapshot ${meta.index} failed verification`);
        }
        this.#keep({ ...record, chunkCount: writer.count });
      },
    };
  }

  /** Returns the operations that make a received snapshot current. */
  install(meta: SnapshotMeta): Operation[] {
    const at = this.#complete.findIndex((complete) => sameSnapshot(complete.meta, meta));
    const record = this.#complete[at];
    if (record === undefined) {
      throw new RaftError('DISK', `snapshot ${meta.index} is to be installed, but was not received`);
    }
    const previous = this.#current;
    this.#current = { ...record, meta };
    const obsolete = this.#complete.splice(0, at + 1).slice(0, -1);
    for (const { generation } of previous ? [...obsolete, previous] : obsolete) this.#retire(generation);
    const operations: Operation[] = [{ type: 'put', key: KEY.snapshot, value: encodeSnapshot(this.#current) }];
    // Keep the receiving pointer if it already refers to the next snapshot.
    if (this.#receiving?.generation === record.generation) {
      this.#receiving = null;
      operations.push({ type: 'del', key: KEY.receiving });
    }
    return operations;
  }

  async *read(meta: SnapshotMeta, offsetBytes: number): AsyncIterable<Uint8Array> {
    const record = this.#current;
    if (record === null || record.meta.index !== meta.index || record.meta.term !== meta.term) {
      throw new RaftError('TIMEOUT', `snapshot ${meta.index} is no longer current`);
    }
    const { generation, chunkCount } = record;
    this.#readers.set(generation, (this.#readers.get(generation) ?? 0) + 1);
    try {
      let skipBytes = offsetBytes;
      for (let number = 0; number < chunkCount; number++) {
        if (skipBytes >= SNAPSHOT_CHUNK_BYTES) {
          skipBytes -= SNAPSHOT_CHUNK_BYTES;
          continue;
        }
        const key = chunkKey(generation, number);
        const value = await this.#database.get(key);
        if (value === undefined) throw new RaftError('DAMAGED', `snapshot ${meta.index} is missing chunk ${number}`);
        yield decodeChunk(key, value).subarray(skipBytes);
        skipBytes = 0;
      }
    } finally {
      const readers = (this.#readers.get(generation) ?? 1) - 1;
      if (readers > 0) this.#readers.set(generation, readers);
      else this.#readers.delete(generation);
      if (this.#obsolete.has(generation)) this.#retire(generation);
    }
  }

  #isComplete(record: SnapshotRecord): boolean {
    return this.#complete.some((complete) => complete.generation === record.generation);
  }

  /** Keeps a received snapshot for `install`, and drops the oldest ones beyond COMPLETE_MAX_COUNT. */
  #keep(record: SnapshotRecord): void {
    if (this.#isComplete(record)) return;
    this.#complete.push(record);
    for (const { generation } of this.#complete.splice(0, this.#complete.length - COMPLETE_MAX_COUNT)) {
      this.#retire(generation);
    }
  }

  async #discardReceiving(record: SnapshotRecord): Promise<void> {
    this.#receiving = null;
    await this.#lane.write([{ type: 'del', key: KEY.receiving }], 'background');
    this.#retire(record.generation);
  }

  /** Deletes a generation in the background once it has no readers. */
  #retire(generation: number): void {
    if ((this.#readers.get(generation) ?? 0) > 0) {
      this.#obsolete.add(generation);
      return;
    }
    this.#obsolete.delete(generation);
    // A write error is sticky in the queue, so the next append fails with it and halts the node.
    this.#deleteChunks(generation).catch(() => undefined);
  }

  async #deleteChunks(generation: number): Promise<void> {
    const range = { gte: chunkKey(generation, 0), lt: chunkKey(generation + 1, 0) };
    for (;;) {
      const keys = await this.#database.keys({ ...range, limit: DELETES_PER_BATCH_COUNT }).all();
      if (keys.length === 0) return;
      await this.#lane.write(
        keys.map((key): Operation => ({ type: 'del', key })),
        'background',
      );
    }
  }
}

/** Returns null for a missing or damaged chunk of an interrupted transfer, so that it is requested again. */
function intactChunk(key: Buffer, value: Buffer | undefined): Buffer | null {
  try {
    return value === undefined ? null : decodeChunk(key, value);
  } catch {
    return null;
  }
}

/** Splits a stream into fixed-size chunks and writes each durably before the next. */
class ChunkWriter {
  readonly hash: Hash;
  sizeBytes: number;
  count: number;
  readonly #lane: WriteLane;
  readonly #generation: number;
  #parts: Uint8Array[] = [];
  #bufferedBytes = 0;

  // oxlint-disable-next-line max-params -- positions of one stream, used in this file only
  constructor(lane: WriteLane, generation: number, count: number, hash: Hash, sizeBytes = 0) {
    this.#lane = lane;
    this.#generation = generation;
    this.count = count;
    this.hash = hash;
    this.sizeBytes = sizeBytes;
  }

  async add(chunk: Uint8Array): Promise<void> {
    this.sizeBytes += chunk.length;
    let rest = chunk;
    while (this.#bufferedBytes + rest.length >= SNAPSHOT_CHUNK_BYTES) {
      const head = rest.subarray(0, SNAPSHOT_CHUNK_BYTES - this.#bufferedBytes);
      rest = rest.subarray(head.length);
      this.#parts.push(head);
      this.#bufferedBytes += head.length;
      await this.flush();
    }
    if (rest.length > 0) {
      // Copy the remainder, since the caller may reuse its buffer.
      this.#parts.push(Uint8Array.from(rest));
      this.#bufferedBytes += rest.length;
    }
  }

  async flush(): Promise<void> {
    if (this.#bufferedBytes === 0) return;
    const bytes = Buffer.concat(this.#parts, this.#bufferedBytes);
    this.#parts = [];
    this.#bufferedBytes = 0;
    this.hash.update(bytes);
    const key = chunkKey(this.#generation, this.count++);
    await this.#lane.write([{ type: 'put', key, value: encodeChunk(key, bytes) }], 'background');
  }
}
