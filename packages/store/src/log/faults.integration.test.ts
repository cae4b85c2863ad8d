/**
 * Tests the errors that callers get while the store is unreachable, full or losing responses, and the recovery
 * afterwards.
 */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { LevelStorage } from '@flotilla/raft';
import { waitFor } from '@flotilla/shared/testing';
import { MemoryDatabase, type MemoryFaults } from '../testing/memory-store.ts';
import { StoreCluster } from '../testing/store-cluster.ts';
import { STORE_TIMEOUT_MS } from './limits.ts';

/** For calls that must fail. Those that must succeed get enough time for a stalled machine. */
const TIMEOUT = { timeoutMs: 1_500 };
const LONG_TIMEOUT = { timeoutMs: 45_000 };
let faults: MemoryFaults;
let cluster: StoreCluster;

beforeEach(async () => {
  faults = {};
  const database = new MemoryDatabase();
  cluster = await StoreCluster.start({ open: () => Promise.resolve(database.client(faults)), names: ['n1', 'n2'] });
  await write('n1', 'first');
});
afterEach(async () => {
  Object.assign(faults, { unreachable: false, full: false, lostResponses: 0 });
  await cluster.close();
});

const write = (name: string, text: string, timeout = LONG_TIMEOUT): Promise<unknown> =>
  cluster.member(name).log.propose(Buffer.from(text), timeout);

async function expectRecovery(commands: readonly string[]): Promise<void> {
  await waitFor('a write', () => write('n2', 'last').then(() => true));
  for (const name of ['n1', 'n2']) {
    const { log, machine } = cluster.member(name);
    await log.readIndex(LONG_TIMEOUT);
    expect(machine.commands).toEqual([...commands, 'last']);
  }
}

it('rejects writes with NO_QUORUM while the store is unreachable', async () => {
  faults.unreachable = true;
  const { log } = cluster.member('n1');
  await waitFor('it to be noticed', () => !log.status().quorum);
  expect(log.status()).toMatchObject({ leader: null, role: 'follower', store: { fault: 'the store is unreachable' } });
  const expected = {
    code: 'NO_QUORUM',
    message: 'memory cannot be used: the store is unreachable. Nothing was changed',
  };
  await expect(write('n1', 'in vain', TIMEOUT)).rejects.toMatchObject(expected);
  await expect(log.readIndex(TIMEOUT)).rejects.toMatchObject(expected);
  faults.unreachable = false;
  await expectRecovery(['first']);
});

it('rejects writes with DISK_FULL while the store is full', async () => {
  faults.full = true;
  const refused = cluster.member('n1').log.propose(Buffer.from('in vain'), { timeoutMs: 4_000 });
  await expect(refused).rejects.toMatchObject({
    code: 'DISK_FULL',
    message: expect.stringMatching(/the store is full\. Nothing was changed/),
  });
  faults.full = false;
  await expectRecovery(['first']);
});

it('reports UNKNOWN_OUTCOME after a lost response, and applies the write at most once', async () => {
  faults.lostResponses = 1;
  const proposal = write('n1', 'perhaps', TIMEOUT);
  await waitFor('the write', () => cluster.member('n1').log.status().pendingProposals > 0);
  faults.unreachable = true;
  await expect(proposal).rejects.toMatchObject({ code: 'UNKNOWN_OUTCOME' });
  Object.assign(faults, { unreachable: false, lostResponses: 0 });
  await waitFor('a write', () => write('n2', 'last').then(() => true));
  const { log, machine } = cluster.member('n1');
  await log.readIndex(LONG_TIMEOUT);
  expect(machine.commands.filter((text) => text === 'perhaps').length).toBeLessThan(2);
  expect(machine.commands.at(-1)).toBe('last');
});

it('rejects a large write to a full store without blocking later writes', async () => {
  faults.full = true;
  const refused = cluster.member('n1').log.propose(Buffer.alloc(200_000, 'x'), { timeoutMs: 4_000 });
  await expect(refused).rejects.toMatchObject({ code: 'DISK_FULL' });
  faults.full = false;
  await expectRecovery(['first']);
});

it('reconnects to the store after the process was paused, even without writes', async () => {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STORE_TIMEOUT_MS + 200);
  await waitFor('it to be noticed', () => !cluster.member('n1').log.status().quorum);
  await waitFor('the store', () => cluster.member('n1').log.status().quorum);
  await expectRecovery(['first']);
});

it('restores its last write after a crash while the store is unreachable', async () => {
  await write('n1', 'second');
  await cluster.kill('n1');
  const storage = new LevelStorage({ directory: cluster.directoryOf('n1') });
  const { hard } = await storage.open();
  // Simulate a commit index that was not yet persisted, although the entries were.
  await storage.persist({ hard: { ...hard, commit: 1 }, truncateFrom: null, append: [], installSnapshot: null });
  await storage.close();
  faults.unreachable = true;
  await cluster.restart('n1');
  await waitFor('the state', () => cluster.member('n1').machine.commands.length === 2);
  faults.unreachable = false;
});

it('applies each write exactly once when the store loses responses', async () => {
  faults.lostResponses = 0.5;
  const texts = Array.from({ length: 20 }, (_, i) => `change ${i}`);
  for (const text of texts) await write('n1', text);
  faults.lostResponses = 0;
  await expectRecovery(['first', ...texts]);
});

it('reports a stored command while the local disk hangs, but not one that the store rejects', async () => {
  const { log, machine } = cluster.member('n1');
  const stored: string[] = [];
  const propose = (text: string, timeout: typeof TIMEOUT) =>
    log.propose(Buffer.from(text), { ...timeout, onStored: () => void stored.push(text) });
  const resume = cluster.stallDisk('n1');
  const applied = propose('accepted', LONG_TIMEOUT);
  await waitFor('the write', () => stored.length > 0).finally(resume);
  await applied;
  faults.full = true;
  await expect(propose('rejected', TIMEOUT)).rejects.toBeInstanceOf(Error);
  expect([stored, machine.commands]).toEqual([['accepted'], ['first', 'accepted']]);
});
