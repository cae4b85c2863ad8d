/** Tests how nodes join a log in a store: with an empty disk, with a name that is in use, and with restored state. */
import { afterEach, expect, it } from 'vitest';
import { LevelStorage, STORE_REPLICA } from '@flotilla/raft';
import { RecordingMachine, TestCluster } from '@flotilla/raft/testing';
import { waitFor } from '@flotilla/shared/testing';
import { MemoryDatabase } from '../testing/memory-store.ts';
import { StoreCluster } from '../testing/store-cluster.ts';

let cluster: StoreCluster;
afterEach(() => cluster.close());

it('restores all nodes from the store after they lose their disks at once', async () => {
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

it('lets a node with an empty disk rejoin during continuous writes', async () => {
  const database = new MemoryDatabase();
  cluster = await StoreCluster.start({ open: () => Promise.resolve(database.client({ delayMs: 3 })) });
  const { log } = cluster.member('n1');
  let isOver = false;
  const writing = (async () => {
    for (let i = 0; !isOver; i++) await log.propose(Buffer.from(`busy ${i}`));
  })();
  // Simulate a power loss, which leaves the node's last heartbeat in the store.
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

it('transfers leadership immediately after the first election', async () => {
  const database = new MemoryDatabase();
  cluster = await StoreCluster.start({ open: () => Promise.resolve(database.client({ delayMs: 3 })) });
  const logs = ['n1', 'n2', 'n3'].map((name) => cluster.member(name).log);
  const leader = await waitFor('a leader', () => logs.find((log) => log.status().role === 'leader'));
  const [successor] = logs.filter((log) => log !== leader);
  expect(await leader.transferLeadership(successor?.replica)).toBe(successor?.replica);
  await waitFor('the successor to become leader', () => successor?.status().role === 'leader');
});

it('rejects a second node with the name of a running node', async () => {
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

it('writes nothing to the log of a cluster with a different secret', async () => {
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

it('admits a node with the new secret as soon as the leader has replaced its own', async () => {
  const database = new MemoryDatabase();
  let secret = 'old';
  cluster = await StoreCluster.start({
    open: () => Promise.resolve(database.client()),
    names: ['n1'],
    secretOf: () => secret,
  });
  const status = () => cluster.member('n1').log.status();
  await waitFor('the first record', () => status().role === 'leader' && status().store?.hasOldSecret === false);
  secret = 'new';
  expect(status().store).toMatchObject({ hasOldSecret: true });
  await waitFor('the next record', () => status().store?.hasOldSecret === false);
  await cluster.restart('n2');
  await cluster.member('n2').log.propose(Buffer.from('with the new secret'));
});

it('seeds an empty store from a restored backup, but only once', async () => {
  const database = new MemoryDatabase();
  const open = () => Promise.resolve(database.client());
  const previous = await TestCluster.start({ names: ['n1'], machine: () => new RecordingMachine() });
  await previous.member('n1').node.propose(Buffer.from('before'));
  await previous.member('n1').node.saveSnapshot();
  const { directory } = previous.member('n1');
  await previous.kill('n1');
  cluster = await StoreCluster.start({ open, names: [] });
  await restoreFrom(directory, cluster.directoryOf('n1'));
  await previous.close();
  await cluster.restart('n1');
  await cluster.member('n1').log.propose(Buffer.from('after'));
  await waitFor('a snapshot with the new membership', () => cluster.member('n1').log.status().snapshotIndex > 2);
  const restore = database.backup();
  database.values.clear();
  await expect(cluster.member('n1').log.propose(Buffer.from('lost'), { timeoutMs: 500 })).rejects.toThrow();
  expect(database.values.has('tail')).toBe(false);
  restore();
  await cluster.kill('n1');
  const storage = new LevelStorage({ directory: cluster.directoryOf('n1') });
  expect((await storage.open()).snapshot?.conf.voters).toEqual([STORE_REPLICA]);
  await storage.close();
  await cluster.restart('n1');
  await cluster.restart('n2');
  await cluster.member('n2').log.readIndex();
  expect(cluster.member('n2').machine.commands).toEqual(['before', 'after']);
});

/**
 * Does what `flotilla restore` does: installs a snapshot as the state of a new single-node cluster with an empty log.
 */
async function restoreFrom(from: string, to: string): Promise<void> {
  const previous = new LevelStorage({ directory: from });
  const { snapshot } = await previous.open();
  if (snapshot === null) throw new Error('no snapshot');
  const parts: Uint8Array[] = [];
  for await (const part of previous.readSnapshot(snapshot)) parts.push(Uint8Array.from(part));
  await previous.close();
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
