/** Tests snapshots and compaction with leftovers of other clusters, concurrent bootstraps and delayed writes. */
import { expect, it } from 'vitest';
import { type Entry, EntryKind, type SnapshotMeta } from '@flotilla/raft';
import type { Store } from '../port.ts';
import { MemoryDatabase } from '../testing/memory-store.ts';
import { batchesFrom } from './reader.ts';
import { encodeBatch, logKey, membershipOf } from './records.ts';
import { createLog, readSnapshot, writeSnapshot } from './snapshots.ts';

const metaAt = (index: number): SnapshotMeta => ({
  index,
  term: 1,
  conf: membershipOf(['n1#1']),
  digest: '',
  sizeBytes: 5,
});

async function* chunks(text = 'state'): AsyncGenerator<Uint8Array> {
  yield Buffer.from(text);
}

async function textOf(store: Store, cluster: string): Promise<string> {
  const found = await readSnapshot(store, cluster);
  let text = '';
  for await (const chunk of found?.chunks(0) ?? []) text += Buffer.from(chunk).toString();
  return text;
}

function batch(first: number, last = first): Uint8Array {
  const head = { cluster: 'c', name: 'test', first, last, term: 1, leader: '', members: [] };
  const entries = Array.from(
    { length: last - first + 1 },
    (_, at): Entry => ({
      index: first + at,
      term: 1,
      kind: EntryKind.noop,
      stampMs: 0,
      origin: '',
      seq: 0,
      data: new Uint8Array(0),
    }),
  );
  return encodeBatch({ head, prevTerm: 1, entries });
}

it('keeps its own snapshot when another cluster has left one with a higher index', async () => {
  const store = new MemoryDatabase().client();
  await writeSnapshot(store, { cluster: 'previous', meta: metaAt(9_000), chunks: chunks('previous'), trailing: 0 });
  await writeSnapshot(store, { cluster: 'ours', meta: metaAt(100), chunks: chunks(), trailing: 0 });
  expect(await textOf(store, 'ours')).toBe('state');
});

it('does not compact a log that another node created concurrently', async () => {
  const database = new MemoryDatabase();
  const store = database.client();
  const own = { name: 'test', replica: 'n1#1', chunks: () => chunks() };
  await createLog(store, { ...own, cluster: 'quicker', snapshot: null });
  database.write(logKey(1), batch(1));
  expect(await createLog(store, { ...own, cluster: 'late', snapshot: metaAt(5_000) })).toBeNull();
  expect(database.values.has(logKey(1))).toBe(true);
});

it("keeps the winner's snapshot when two restored nodes bootstrap concurrently", async () => {
  const store = new MemoryDatabase().client();
  const own = { name: 'test', replica: 'n1#1', snapshot: metaAt(5_000) };
  await createLog(store, { ...own, cluster: 'quicker', chunks: () => chunks() });
  expect(await createLog(store, { ...own, cluster: 'late', chunks: () => chunks('other') })).toBeNull();
  expect(await textOf(store, 'quicker')).toBe('state');
});

it('stops reading at the gap before a batch that was written late', async () => {
  const database = new MemoryDatabase();
  database.write(logKey(1), batch(1, 3));
  database.write(logKey(900), batch(900));
  const batches = await batchesFrom(database.client(), 1, 1_000);
  expect(batches.map(({ head }) => head.first)).toEqual([1]);
});
