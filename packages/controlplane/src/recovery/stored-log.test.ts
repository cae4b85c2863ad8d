/** Tests reading the log and snapshot of a stopped node from disk. */
import { existsSync, mkdtempSync, readdirSync, rmSync, statSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Entry, LevelStorage } from '@flotilla/raft';
import { LEVEL_OF } from '@flotilla/shared';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { sampleDocument, TestLog } from '../state-machine/testing/log.ts';
import { writeNewCluster } from './recover.ts';
import { readStoredLog } from './stored-log.ts';

const ALL = { from: 0, to: Infinity, last: Infinity };
const CONF = { voters: ['n1#1'], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };

let dataDir = '';
beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'flotilla-log-'));
});
afterEach(() => rmSync(dataDir, { recursive: true, force: true }));

async function persist(store: LevelStorage, append: readonly Entry[], commit: number): Promise<void> {
  await store.persist({ hard: { term: 1, vote: null, commit }, truncateFrom: null, append, installSnapshot: null });
}

async function newStore(): Promise<LevelStorage> {
  const store = new LevelStorage({ directory: join(dataDir, 'raft') });
  await store.open();
  await store.initialise({ clusterId: 'c1', replica: 'n1#1', format: 1, createdMs: 1 }, CONF);
  return store;
}

it('lists JSON, MessagePack and unreadable entries, and filters them by range', async () => {
  const log = new TestLog();
  const document = sampleDocument(1);
  log.run({ type: 'config.replace', document, author: 'alice' });
  log.join('n1');
  log.run({ type: 'backend.set', pool: 'api', id: 'b1', weight: 7, author: 'bob', source: '::1' });
  log.run({ type: 'config.replace', document, author: 'carol' });
  log.append(new Uint8Array(), 2);
  log.append(Buffer.from('nonsense'));
  log.append(Buffer.from('nonsense'), 1);
  expect(new Set(log.entries.slice(0, 6).map(({ data }) => data[0] === 0x7b))).toEqual(new Set([true, false]));
  const store = await newStore();
  await persist(store, log.entries, 8);
  await store.close();

  const stored = await readStoredLog(dataDir, ALL);
  expect(stored).toMatchObject({
    replica: 'n1#1',
    clusterId: 'c1',
    firstIndex: 1,
    lastIndex: 9,
    snapshot: null,
    faults: [],
  });
  const entries = [...stored.entries];
  expect(entries.map(({ index }) => index)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
  expect(entries[0]).toMatchObject({ term: 1, origin: 'n1#test', committed: true });
  expect([entries[0], entries[5]]).toMatchObject([
    { type: 'config.replace', content: { document, author: 'alice' } },
    { type: 'config.replace', content: { document, author: 'carol' } },
  ]);
  expect(entries[4]).toMatchObject({ type: 'backend.set', content: { weight: 7, author: 'bob' } });
  expect(entries.slice(6).map(({ type, committed }) => [type, committed])).toEqual([
    ['term', true],
    ['unreadable', true],
    ['unreadable', false],
  ]);
  const part = async (range: object): Promise<number[]> =>
    [...(await readStoredLog(dataDir, { ...ALL, ...range })).entries].map(({ index }) => index);
  expect(await part({ from: 3, to: 5 })).toEqual([3, 4, 5]);
  expect(await part({ last: 2 })).toEqual([8, 9]);
  expect(await part({ to: 5, last: 2 })).toEqual([4, 5]);
  expect(await part({ from: 10 })).toEqual([]);
});

it.each([
  [LEVEL_OF.packedLog - 1, 1],
  [LEVEL_OF.packedLog, 3],
])('describes a snapshot written at level %i in format %i', async (level, format) => {
  const log = new TestLog(level);
  log.run({ type: 'config.replace', document: sampleDocument(5) });
  log.join('n1');
  const cluster = { nodeId: 'n1', removed: [], term: 1, author: 'test' };
  const { replica } = await writeNewCluster(join(dataDir, 'raft'), log.machine, cluster);
  const { snapshot } = await readStoredLog(dataDir, ALL);
  expect(snapshot).toMatchObject({
    index: log.state.meta.index,
    format,
    revision: 1,
    voters: [replica],
    digest: log.machine.digest(),
  });
  expect(snapshot?.rows).toMatchObject({ backends: 5, pools: 1, members: 1 });
});

it('reports damage and lists the entries that precede it', async () => {
  const log = new TestLog();
  for (let at = 0; at < 40; at++) log.run({ type: 'tick' });
  const store = await newStore();
  for (const entry of log.entries) await persist(store, [entry], entry.index);
  await store.close();
  const database = join(dataDir, 'raft', 'db');
  const journal = join(database, readdirSync(database).find((name) => name.endsWith('.log')) ?? '');
  truncateSync(journal, Math.floor(statSync(journal).size / 2));
  const { faults, entries } = await readStoredLog(dataDir, ALL);
  expect(faults.join()).toMatch(/writes are missing/);
  const indexes = [...entries].map(({ index }) => index);
  expect(indexes.length).toBeGreaterThan(10);
  expect(indexes).toEqual(log.entries.slice(0, indexes.length).map(({ index }) => index));
});

it('fails with advice if the store is missing or its node is running', async () => {
  await expect(readStoredLog(dataDir, ALL)).rejects.toThrow(/is not the data directory of a node; use the dataDir/);
  expect(existsSync(join(dataDir, 'raft'))).toBe(false);
  const store = await newStore();
  await expect(readStoredLog(dataDir, ALL)).rejects.toThrow(/in use by a running node; stop the node first/);
  await store.close();
});
