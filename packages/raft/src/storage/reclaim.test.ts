/** Tests that the store returns the space of deleted entries and snapshots to the file system. */
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { batch, chunksOf, collect, CONF, entries, hard, IDENTITY, meta } from '../testing/storage-suite.ts';
import { openStorage } from './level-storage.ts';
import { RECLAIM_EVERY_BYTES } from './limits.ts';

const ENTRY_BYTES = 1024 * 1024;

it('shrinks to the live data after a snapshot has replaced many large entries', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'raft-store-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const database = join(directory, 'db');
  const usedBytes = (): number =>
    readdirSync(database).reduce((sum, name) => sum + statSync(join(database, name)).size, 0);
  const { storage } = await openStorage({ directory });
  await storage.initialise(IDENTITY, CONF);
  const data = Buffer.alloc(ENTRY_BYTES, 1);
  const last = RECLAIM_EVERY_BYTES / ENTRY_BYTES + 4;
  for (const entry of entries(1, last, 1))
    await storage.persist(batch({ hard: hard(1, entry.index), append: [{ ...entry, data }] }));
  const saved = await storage.saveSnapshot(meta(last, 1), chunksOf(data, ENTRY_BYTES), last - 2);

  await waitFor('the space to be reclaimed', () => usedBytes() < 8 * ENTRY_BYTES);
  await storage.close();
  const reopened = await openStorage({ directory });
  expect(reopened.recovered).toMatchObject({ faults: [], firstIndex: last - 1 });
  expect(data.equals(await collect(reopened.storage.readSnapshot(saved)))).toBe(true);
  await reopened.storage.close();
});
