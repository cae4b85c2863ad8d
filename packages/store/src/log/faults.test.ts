/** What callers are told while the store is away, full, or loses its answers; and that everything goes on afterwards. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { LevelStorage } from '@flotilla/raft';
import { waitFor } from '@flotilla/shared/testing';
import { MemoryDatabase, type MemoryFaults } from '../testing/memory-store.ts';
import { StoreCluster } from '../testing/store-cluster.ts';
import { SILENCE_MAX_MS } from './limits.ts';

const TIMEOUT = { timeoutMs: 1_500 };
let faults: MemoryFaults;
let cluster: StoreCluster;

beforeEach(async () => {
  faults = {};
  const database = new MemoryDatabase();
  cluster = await StoreCluster.start({ open: () => Promise.resolve(database.client(faults)), names: ['n1', 'n2'] });
  await write('n1', 'first');
});
afterEach(async () => {
  Object.assign(faults, { away: false, full: false, lostAnswers: 0 });
  await cluster.close();
});

const write = (name: string, text: string): Promise<unknown> =>
  cluster.member(name).log.propose(Buffer.from(text), TIMEOUT);

async function goesOn(commands: readonly string[]): Promise<void> {
  await waitFor('a write', () => write('n2', 'last').then(() => true));
  for (const name of ['n1', 'n2']) {
    const { log, machine } = cluster.member(name);
    await log.readIndex();
    expect(machine.commands).toEqual([...commands, 'last']);
  }
}

it('says that nothing was changed where it was away all the time', async () => {
  faults.away = true;
  const { log } = cluster.member('n1');
  await waitFor('it to be noticed', () => !log.status().quorum);
  expect(log.status()).toMatchObject({ leader: null, role: 'follower', store: { fault: 'the memory is away' } });
  const expected = { code: 'NO_QUORUM', message: 'memory cannot be used: the memory is away. Nothing was changed' };
  await expect(write('n1', 'in vain')).rejects.toMatchObject(expected);
  await expect(log.readIndex(TIMEOUT)).rejects.toMatchObject(expected);
  faults.away = false;
  await goesOn(['first']);
});

it('says that there is no space, and that nothing was changed', async () => {
  faults.full = true;
  const refused = cluster.member('n1').log.propose(Buffer.from('in vain'), { timeoutMs: 4_000 });
  await expect(refused).rejects.toMatchObject({
    code: 'DISK_FULL',
    message: expect.stringMatching(/the memory is full\. Nothing was changed/),
  });
  faults.full = false;
  await goesOn(['first']);
});

it('leaves open what became of a change whose answer was lost, and makes it once at most', async () => {
  faults.lostAnswers = 1;
  const asked = write('n1', 'perhaps');
  await waitFor('the write', () => cluster.member('n1').log.status().pendingProposals > 0);
  faults.away = true;
  await expect(asked).rejects.toMatchObject({ code: 'UNKNOWN_OUTCOME' });
  Object.assign(faults, { away: false, lostAnswers: 0 });
  await waitFor('a write', () => write('n2', 'last').then(() => true));
  const { log, machine } = cluster.member('n1');
  await log.readIndex();
  expect(machine.commands.filter((text) => text === 'perhaps').length).toBeLessThan(2);
  expect(machine.commands.at(-1)).toBe('last');
});

it('says that there is no space for a large change, and does not keep the others waiting', async () => {
  faults.full = true;
  const refused = cluster.member('n1').log.propose(Buffer.alloc(200_000, 'x'), { timeoutMs: 4_000 });
  await expect(refused).rejects.toMatchObject({ code: 'DISK_FULL' });
  faults.full = false;
  await goesOn(['first']);
});

it('goes on after the process stood still, though nobody writes', async () => {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, SILENCE_MAX_MS + 200);
  await waitFor('it to be noticed', () => !cluster.member('n1').log.status().quorum);
  await waitFor('the store', () => cluster.member('n1').log.status().quorum);
  await goesOn(['first']);
});

it('has its last change after a crash, also while the store is away', async () => {
  await write('n1', 'second');
  await cluster.kill('n1');
  const storage = new LevelStorage({ directory: cluster.directoryOf('n1') });
  const { hard } = await storage.open();
  // What is committed reaches the disk later than the entries.
  await storage.persist({ hard: { ...hard, commit: 1 }, truncateFrom: null, append: [], installSnapshot: null });
  await storage.close();
  faults.away = true;
  await cluster.restart('n1');
  await waitFor('the state', () => cluster.member('n1').machine.commands.length === 2);
  faults.away = false;
});

it('finds out by itself what became of changes where it only loses answers', async () => {
  faults.lostAnswers = 0.5;
  const texts = Array.from({ length: 20 }, (_, i) => `change ${i}`);
  for (const text of texts) await cluster.member('n1').log.propose(Buffer.from(text));
  faults.lostAnswers = 0;
  await goesOn(['first', ...texts]);
});
