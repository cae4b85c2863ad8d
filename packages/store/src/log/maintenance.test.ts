/** Tests log compaction in the store, and the reporting of a full store. */
import { afterEach, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { MemoryDatabase, type MemoryFaults } from '../testing/memory-store.ts';
import { StoreCluster } from '../testing/store-cluster.ts';

const MIB = 1024 * 1024;

let cluster: StoreCluster;
afterEach(() => cluster.close());

it('limits the size of the log that is retained before a snapshot', async () => {
  const database = new MemoryDatabase();
  const snapshots = { everyEntries: 1_000, trailingEntries: 1_000, trailingBytes: MIB };
  cluster = await StoreCluster.start({ open: () => Promise.resolve(database.client()), names: ['n1'], snapshots });
  const { log } = cluster.member('n1');
  await waitFor('a leader', () => log.status().role === 'leader');
  for (let count = 0; count < 30; count++) await log.propose(Buffer.alloc(MIB / 2, 'x'));
  const storedBytes = (): number =>
    [...database.values].reduce((sum, [key, { value }]) => sum + (key.startsWith('snapshot') ? 0 : value.length), 0);
  expect(storedBytes()).toBeGreaterThan(15 * MIB);
  await log.saveSnapshot();
  await waitFor('old entries to be removed', () => storedBytes() < 5 * MIB);
  await cluster.restart('n2');
  await waitFor('a new node to have everything', () => cluster.member('n2').machine.commands.length === 30);
});

it('detects a full store and its recovery without a user write', async () => {
  const faults: MemoryFaults = {};
  cluster = await StoreCluster.start({
    open: () => Promise.resolve(new MemoryDatabase().client(faults)),
    names: ['n1'],
  });
  const storeError = () => cluster.member('n1').log.status().store?.fault;
  await waitFor('a usable store', () => storeError() === null);
  faults.full = true;
  expect(await waitFor('the report', storeError)).toMatch(/full|space/);
  faults.full = false;
  await waitFor('a usable store', () => storeError() === null);
});
