/**
 * Tests a database that is restored from a backup while nodes have newer state, which they keep until an operator
 * intervenes.
 */
import { afterEach, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { MemoryDatabase } from '../testing/memory-store.ts';
import { StoreCluster } from '../testing/store-cluster.ts';
import { read } from './reader.ts';
import { beatKey, encodeBatch, TAIL } from './records.ts';

let cluster: StoreCluster;
afterEach(() => cluster.close());

it('never mixes two histories, even if the new one grows longer', async () => {
  const database = new MemoryDatabase();
  cluster = await StoreCluster.start({ open: () => Promise.resolve(database.client()), names: ['n1', 'n2'] });
  const write = (name: string, text: string, timeoutMs = 45_000): Promise<unknown> =>
    cluster.member(name).log.propose(Buffer.from(text), { timeoutMs });
  const { replica } = cluster.member('n2').log;
  await waitFor('n2 to lead', async () => {
    const leader = ['n1', 'n2'].find((name) => cluster.member(name).log.status().role === 'leader');
    if (leader === 'n1') await cluster.member('n1').log.transferLeadership(replica);
    return leader === 'n2';
  });
  await write('n2', 'kept');
  const restore = database.backup();
  await write('n2', 'newer 1');
  await write('n2', 'newer 2');
  await waitFor('n1 to know', () => cluster.member('n1').machine.commands.length === 3);
  restore();
  await expect(cluster.member('n2').log.readIndex({ timeoutMs: 500 })).rejects.toMatchObject({ code: 'NO_QUORUM' });
  await expect(write('n2', 'refused', 1_000)).rejects.toMatchObject({
    code: 'NO_QUORUM',
    message: expect.stringMatching(/an older log/),
  });

  await cluster.kill('n1');
  cluster.wipe('n1');
  await cluster.restart('n1');
  for (let i = 0; i < 8; i++) await write('n1', `second ${i}`);
  const refuses = async (): Promise<void> => {
    await expect(write('n2', 'refused', 1_000)).rejects.toMatchObject({
      code: 'NO_QUORUM',
      message: expect.stringMatching(/an older log/),
    });
    expect(cluster.member('n2').machine.commands).toEqual(['kept', 'newer 1', 'newer 2']);
  };
  await refuses();
  await cluster.kill('n2');
  await cluster.restart('n2');
  await refuses();

  await cluster.kill('n2');
  cluster.wipe('n2');
  await cluster.restart('n2');
  await write('n2', 'together');
  expect(cluster.member('n2').machine.commands).toHaveLength(10);
  expect(cluster.member('n2').machine.commands.at(-1)).toBe('together');
});

it('loads the log up to a gap on a new node, and explains how to recover', async () => {
  const database = new MemoryDatabase();
  cluster = await StoreCluster.start({ open: () => Promise.resolve(database.client()), names: ['n1'] });
  for (const text of ['kept', 'missing', 'after the gap']) await cluster.member('n1').log.propose(Buffer.from(text));
  await cluster.kill('n1');
  cluster.wipe('n1');
  for (const [key, { value }] of database.values)
    if (key.startsWith('log/') && Buffer.from(value).includes('missing')) database.values.delete(key);
  await cluster.restart('n1');
  const { log, machine } = cluster.member('n1');
  await waitFor('the gap to be reported', () => /has a gap.*flotilla recover/.test(log.status().store?.fault ?? ''));
  await waitFor('the entries before the gap', () => machine.commands.length > 0);
  expect(machine.commands).toEqual(['kept']);
});

it('sends no heartbeats from a node that rejects the log', async () => {
  const database = new MemoryDatabase();
  cluster = await StoreCluster.start({ open: () => Promise.resolve(database.client()), names: ['n1', 'n2'] });
  const restore = database.backup();
  for (const text of ['newer 1', 'newer 2']) await cluster.member('n2').log.propose(Buffer.from(text));
  await cluster.kill('n1');
  cluster.wipe('n1');
  restore();
  const stale = cluster.member('n2').log;
  await expect(stale.propose(Buffer.from('refused'), { timeoutMs: 500 })).rejects.toThrow();
  await waitFor('n2 to reject the log', () => stale.status().store?.fault?.includes('an older log'));
  await cluster.restart('n1');
  const { log } = cluster.member('n1');
  await waitFor('n1 to lead', () => log.status().role === 'leader');
  const heartbeat = (replica: string) => database.values.get(beatKey(replica))?.version;
  const before = heartbeat(stale.replica);
  for (let count = 0; count < 3; count++) {
    const last = heartbeat(log.replica);
    await waitFor('a heartbeat of n1', () => heartbeat(log.replica) !== last);
  }
  expect([before, undefined]).toContain(heartbeat(stale.replica));
  expect(stale.status().role).toBe('follower');
});

it('rejects a different history that is exactly as long as its own', async () => {
  const database = new MemoryDatabase();
  cluster = await StoreCluster.start({ open: () => Promise.resolve(database.client()), names: ['n1'] });
  const { log } = cluster.member('n1');
  await waitFor('n1 to lead', () => log.status().role === 'leader');
  await log.propose(Buffer.from('ours'));
  const batch = read(database.values.get(TAIL)?.value ?? new Uint8Array(0));
  database.write(
    TAIL,
    encodeBatch({ ...batch, entries: batch.entries.map((entry) => ({ ...entry, origin: 'n2#1' })) }),
  );
  expect(await waitFor('an error', () => log.status().store?.fault)).toContain('an older log');
});
