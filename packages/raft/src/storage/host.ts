/**
 * The environment of the store: a sorted key-value database, the witness file next to it, and the file system. The
 * simulator replaces this layer with a simulated disk.
 */
import { readdirSync } from 'node:fs';
import { mkdir, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Level } from 'level';
import { hasDamagedBatch } from './journal.ts';
import { WRITE_BUFFER_BYTES, WRITE_BUFFER_MEMORY_RATIO } from './limits.ts';
import { readWitness, syncDirectory, writeWitness } from './witness.ts';
import type { Witness } from './witness.ts';

export type Operation =
  | { readonly type: 'put'; readonly key: Buffer; readonly value: Buffer }
  | { readonly type: 'del'; readonly key: Buffer };

export interface KeyRange {
  readonly gte: Buffer;
  readonly lt: Buffer;
}

/** The part of LevelDB (in the shape of abstract-level) that the store uses. */
export interface Database {
  readonly status: string;
  open(): Promise<void>;
  close(): Promise<void>;
  get(key: Buffer): Promise<Buffer | undefined>;
  /** Writes the operations atomically. With `sync`, they are durable when the promise resolves. */
  batch(operations: Operation[], options: { readonly sync: boolean }): Promise<void>;
  /** Rewrites the files that hold this range, without the deleted values. A simulated disk does not need it. */
  compactRange?(start: Buffer, end: Buffer): Promise<void>;
  iterator(options: KeyRange & { readonly highWaterMarkBytes: number }): {
    nextv(count: number): Promise<[Buffer, Buffer][]>;
    close(): Promise<void>;
  };
  keys(options: KeyRange & { readonly limit?: number }): {
    next(): Promise<Buffer | undefined>;
    all(): Promise<Buffer[]>;
    seek(key: Buffer): void;
    close(): Promise<void>;
  };
}

export interface StoreHost {
  readonly database: Database;
  /** Whether opening the database drops a batch that had been durable. */
  readonly dropsBatch?: boolean;
  /** Creates the data directory. Called first. */
  prepare(): Promise<void>;
  /** Syncs the data directory and its parent. Called once the database is open. */
  settle(): Promise<void>;
  readWitness(): Promise<Witness | null>;
  /** Replaces the witness file atomically and durably. */
  writeWitness(witness: Witness): Promise<void>;
  freeBytes(): Promise<number>;
}

/** Returns a host that uses LevelDB in a directory of the real file system. */
export function levelHost(directory: string, memoryBytes = Infinity): StoreHost {
  // This must come first, because a database starts to open when it is constructed.
  const { hasTables, dropsBatch } = inspect(join(directory, 'db'));
  return {
    dropsBatch,
    database: new Level<Buffer, Buffer>(join(directory, 'db'), {
      keyEncoding: 'buffer',
      valueEncoding: 'buffer',
      // If only the file CURRENT is missing, LevelDB would create an empty database and delete all tables.
      createIfMissing: !hasTables,
      compression: false,
      writeBufferSize: Math.min(WRITE_BUFFER_BYTES, Math.floor(memoryBytes * WRITE_BUFFER_MEMORY_RATIO)),
    }),
    prepare: async () => void (await mkdir(directory, { recursive: true, mode: 0o700 })),
    async settle() {
      await syncDirectory(directory);
      await syncDirectory(dirname(directory));
    },
    readWitness: () => readWitness(directory),
    writeWitness: (witness) => writeWitness(directory, witness),
    async freeBytes() {
      const { bavail, bsize } = await statfs(directory);
      return bavail * bsize;
    },
  };
}

function inspect(database: string): { readonly hasTables: boolean; readonly dropsBatch: boolean } {
  try {
    const names = readdirSync(database);
    return {
      hasTables: names.some((name) => name.endsWith('.ldb')),
      dropsBatch: names.some((name) => /^\d+\.log$/.test(name) && hasDamagedBatch(join(database, name))),
    };
  } catch {
    // The database is new, or LevelDB reports the same error when it opens these files.
    return { hasTables: false, dropsBatch: false };
  }
}
