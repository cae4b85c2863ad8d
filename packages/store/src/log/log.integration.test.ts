/**
 * Runs the log scenario against the embedded Raft log, and against in-memory stores that are slow or lose responses.
 */
import { afterAll, beforeAll, describe, it } from 'vitest';
import { RecordingMachine, TestCluster } from '@flotilla/raft/testing';
import { type LogCluster, runLogScenario } from '../testing/log-suite.ts';
import { MemoryDatabase } from '../testing/memory-store.ts';
import { StoreCluster } from '../testing/store-cluster.ts';

async function embedded(): Promise<LogCluster> {
  const cluster = await TestCluster.start({
    names: ['n1', 'n2', 'n3'],
    machine: () => new RecordingMachine(),
    snapshots: { everyEntries: 300, trailingEntries: 100 },
  });
  return {
    member: (name) => ({ log: cluster.member(name).node, machine: cluster.member(name).machine }),
    kill: (name) => cluster.kill(name),
    restart: async (name) => void (await cluster.startMember(name)),
    close: () => cluster.close(),
  };
}

const database = new MemoryDatabase();
const kinds = {
  'in embedded Raft': embedded,
  'in a store': () => StoreCluster.start({ open: () => Promise.resolve(database.client({ delayMs: 3 })) }),
  'in a store that loses responses': () => {
    const lossy = new MemoryDatabase();
    return StoreCluster.start({ open: () => Promise.resolve(lossy.client({ delayMs: 3, lostResponses: 0.1 })) });
  },
};

describe.each(Object.entries(kinds))('the log %s', (_kind, start) => {
  let cluster: LogCluster;
  beforeAll(async () => {
    cluster = await start();
  });
  afterAll(() => cluster.close());

  it('replicates commands through crashes, compaction and a membership change', () => runLogScenario(cluster));
});
