/** How nodes come to a log in a store: with an empty disk, with a name that is taken, with the state of another cluster. */
import { afterEach, expect, it } from 'vitest';
import { LevelStorage, STORE_REPLICA } from '@flotilla/raft';
import { RecordingMachine, TestCluster } from '@flotilla/raft/testing';
import { waitFor } from '@flotilla/shared/testing';
import { MemoryDatabase } from '../testing/memory-store.ts';
import { StoreCluster } from '../testing/store-cluster.ts';

let cluster: StoreCluster;
afterEach(() => cluster.close());

it('brings everything back to nodes that all lost their disks at once, under their names', async () => {
  const database = new MemoryDatabase();
  cluster = await StoreCluster.start({ open: () => Promise.resolve(database.client({ delayMs: 3 })) });
  const names = ['n1', 'n2', 'n3'];
  await Promise.all(names.map((name) => cluster.member(name).log.propose(Buffer.from(name))));
  await Promise.all(names.map((name) => cluster.kill(name)));
  for (const name of names) cluster.wipe(name);
  await Promise.all(names.map((name) => cluster.restart(name)));
  for (const name of names) {
    const { log, machine } = cluster.member(name);
    await log.readIndex();
    expect(machine.commands.toSorted()).toEqual(names);
    expect(log.status().conf.voters).toHaveLength(3);
  }
});

it('takes a node with an empty disk back while the others write all the time', async () => {
  const database = new MemoryDatabase();
  cluster = await StoreCluster.start({ open: () => Promise.resolve(database.client({ delayMs: 3 })) });
  const { log } = cluster.member('n1');
  let isOver = false;
  const writing = (async () => {
    for (let i = 0; !isOver; i++) await log.propose(Buffer.from(`busy ${i}`));
  })();
  // As a machine that lost power: its last sign of life stays.
  const beat = [...database.values].find(([key]) => key.startsWith('nodes/n3'));
  await cluster.kill('n3');
  database.write(beat?.[0] ?? '', beat?.[1].value ?? new Uint8Array(0));
  cluster.wipe('n3');
  await cluster.restart('n3');
  await cluster.member('n3').log.readIndex();
  isOver = true;
  await writing;
  expect(log.status().conf.voters).toHaveLength(3);
});

it('hands leadership over as soon as there is somebody who leads', async () => {
  const database = new MemoryDatabase();
  cluster = await StoreCluster.start({ open: () => Promise.resolve(database.client({ delayMs: 3 })) });
  const logs = ['n1', 'n2', 'n3'].map((name) => cluster.member(name).log);
  const leader = await waitFor('a leader', () => logs.find((log) => log.status().role === 'leader'));
  const [heir] = logs.filter((log) => log !== leader);
  expect(await leader.transferLeadership(heir?.replica)).toBe(heir?.replica);
  await waitFor('the heir to know', () => heir?.status().role === 'leader');
});

it('refuses a second node of the same name while the first one lives', async () => {
  const database = new MemoryDatabase();
  const open = () => Promise.resolve(database.client());
  cluster = await StoreCluster.start({ open, names: ['n1'] });
  const reasons: string[] = [];
  let closed = 0;
  const openSecond = async () => {
    const store = await open();
    return Object.assign(store, { close: () => Promise.resolve(void closed++) });
  };
  const abort = new AbortController();
  const outcome = StoreCluster.start({
    open: openSecond,
    names: ['n1'],
    signal: abort.signal,
    onProgress: (text) => reasons.push(text),
  }).catch((error: unknown) => String(error));
  await waitFor('the reason', () => reasons.some((text) => text.includes('another node with the id n1 is running')));
  abort.abort();
  expect(await outcome).toContain('stopped');
  expect(closed).toBe(1);
});

it('writes nothing to the log of a cluster that has another secret', async () => {
  const database = new MemoryDatabase();
  const open = () => Promise.resolve(database.client());
  cluster = await StoreCluster.start({ open, names: ['n1'], secretOf: () => 'ours' });
  const reasons: string[] = [];
  const abort = new AbortController();
  const outcome = StoreCluster.start({
    open,
    names: ['foreign'],
    secretOf: () => 'theirs',
    signal: abort.signal,
    onProgress: (text) => reasons.push(text),
  }).catch((error: unknown) => String(error));
  await waitFor('the reason', () => reasons.some((text) => text.includes('a cluster with another secret')));
  abort.abort();
  expect(await outcome).toContain('stopped');
  const stored = [...database.values].map(([key, { value }]) => `${key} ${Buffer.from(value).toString()}`).join();
  expect(stored).not.toMatch(/foreign|ours/);
  await cluster.restart('n2');
  await cluster.member('n2').log.propose(Buffer.from('with the same secret'));
});

it('continues in a store with what a backup of another cluster held, and never again without it', async () => {
  const database = new MemoryDatabase();
  const open = () => Promise.resolve(database.client());
  const former = await TestCluster.start({ names: ['n1'], machine: () => new RecordingMachine() });
  await former.member('n1').node.propose(Buffer.from('before'));
  await former.member('n1').node.saveSnapshot();
  const { directory } = former.member('n1');
  await former.kill('n1');
  cluster = await StoreCluster.start({ open, names: [] });
  await restoreFrom(directory, cluster.directoryOf('n1'));
  await former.close();
  await cluster.restart('n1');
  await cluster.member('n1').log.propose(Buffer.from('after'));
  await waitFor('a snapshot with the new membership', () => cluster.member('n1').log.status().snapshotIndex > 2);
  const bringBack = database.backup();
  database.values.clear();
  await expect(cluster.member('n1').log.propose(Buffer.from('lost'), { timeoutMs: 500 })).rejects.toThrow();
  expect(database.values.has('tail')).toBe(false);
  bringBack();
  await cluster.kill('n1');
  const storage = new LevelStorage({ directory: cluster.directoryOf('n1') });
  expect((await storage.open()).snapshot?.conf.voters).toEqual([STORE_REPLICA]);
  await storage.close();
  await cluster.restart('n1');
  await cluster.restart('n2');
  await cluster.member('n2').log.readIndex();
  expect(cluster.member('n2').machine.commands).toEqual(['before', 'after']);
});

/** As `flotilla restore` does it: a snapshot as the state of a new cluster of one, and nothing behind it. */
async function restoreFrom(from: string, to: string): Promise<void> {
  const former = new LevelStorage({ directory: from });
  const { snapshot } = await former.open();
  if (snapshot === null) throw new Error('no snapshot');
  const parts: Uint8Array[] = [];
  for await (const part of former.readSnapshot(snapshot)) parts.push(Uint8Array.from(part));
  await former.close();
  const fresh = new LevelStorage({ directory: to });
  await fresh.open();
  const meta = { ...snapshot, conf: { ...snapshot.conf, voters: ['n1#0123'] } };
  await fresh.initialise({ clusterId: 'c', replica: 'n1#0123', format: 1, createdMs: 0 }, meta.conf);
  const sink = await fresh.receiveSnapshot(meta);
  for (const part of parts) await sink.write(part);
  await sink.finish();
  const hard = { term: snapshot.term, vote: null, commit: snapshot.index };
  await fresh.persist({ hard, truncateFrom: null, append: [], installSnapshot: meta });
  await fresh.close();
}
