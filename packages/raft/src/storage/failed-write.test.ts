/** Tests that a store that is closed after a failed write does not record that write as durable. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { EMPTY_CONF } from '../core/types.ts';
import type { Entry } from '../core/types.ts';
import { databaseWith } from '../testing/database-with.ts';
import { chunksOf, IDENTITY, meta } from '../testing/storage-suite.ts';
import { levelHost } from './host.ts';
import type { StoreHost } from './host.ts';
import { LevelStorage, openStorage } from './level-storage.ts';

let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'raft-failed-write-'));
});

afterEach(() => rm(directory, { recursive: true, force: true }));

/** Returns a LevelDB host whose disk is full from the given batch on. */
function fullFrom(batch: number): StoreHost {
  const host = levelHost(directory);
  const { database } = host;
  let batches = 0;
  return {
    ...host,
    database: databaseWith(database, (operations, options) => {
      batches += 1;
      return batches >= batch ? Promise.reject(new Error('no space left')) : database.batch(operations, options);
    }),
  };
}

const entry = (index: number): Entry => ({
  index,
  term: 1,
  kind: 0,
  stampMs: 0,
  origin: 'a#1',
  seq: index,
  data: Buffer.from('x'),
});

const write = (index: number) => ({
  hard: { term: 1, vote: null, commit: 0 },
  truncateFrom: null,
  append: [entry(index)],
  installSnapshot: null,
});

it('reopens without errors and with the earlier entries after a failed write', async () => {
  const storage = new LevelStorage({ directory }, fullFrom(3));
  await storage.open();
  await storage.initialise({ clusterId: 'c', replica: 'a#1', format: 1, createdMs: 0 }, EMPTY_CONF);
  await storage.persist(write(1));
  await expect(storage.persist(write(2))).rejects.toThrow('no space left');
  await storage.close();

  const again = await openStorage({ directory });
  expect(again.recovered.faults).toEqual([]);
  expect([...again.recovered.entries].map(({ index }) => index)).toEqual([1]);
  await again.storage.close();
});

it('saves a snapshot and releases the database while no file can be opened', async () => {
  const host = levelHost(directory);
  const storage = new LevelStorage({ directory }, host);
  await storage.open();
  await storage.initialise(IDENTITY, EMPTY_CONF);
  await storage.persist(write(1));
  host.writeWitness = () => Promise.reject(new Error('EMFILE: too many open files'));
  await storage.saveSnapshot(meta(1, 1), chunksOf(Buffer.from('state'), 5), 0);
  await expect(storage.close()).rejects.toMatchObject({ noDescriptors: true });

  const again = await openStorage({ directory });
  expect(again.recovered).toMatchObject({ faults: [], snapshot: { index: 1 } });
  await again.storage.close();
});
