/** Tests that a cluster forms exactly once, and that nodes can join it. */
import { afterEach, expect, test } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import type { RaftLogger, Recovered } from '../driver/ports.ts';
import { silentLogger } from '../driver/system.ts';
import { MemoryDisk, MemoryStorage } from '../testing/memory-storage.ts';
import { clusterIdOf, formCluster, replicaOf } from './formation.ts';
import type { SeedAddress } from './formation.ts';
import { TcpTransport } from './tcp-transport.ts';

const opened: TcpTransport[] = [];
const aborts = new AbortController();

afterEach(async () => {
  await Promise.all(opened.splice(0).map((transport) => transport.close()));
});

interface Seed {
  readonly result: Promise<Recovered>;
  readonly transport: TcpTransport;
  readonly replica: string;
  readonly abort: AbortController;
  readonly log: string[];
}

async function seed(
  name: string,
  peers: readonly SeedAddress[],
  options: { readonly disk?: MemoryDisk; readonly join?: boolean; readonly port?: number } = {},
): Promise<Seed> {
  const storage = new MemoryStorage(options.disk ?? new MemoryDisk());
  const recovered = await storage.open();
  const replica = await replicaOf({ storage, recovered, name });
  const port = options.port ?? peers.find((peer) => peer.name === name)?.port ?? 0;
  const log: string[] = [];
  const logger: RaftLogger = { ...silentLogger, info: (_fields, message) => void log.push(message) };
  const transport = new TcpTransport({
    listen: { host: '127.0.0.1', port },
    clusterName: 'test',
    clusterId: recovered.identity?.clusterId ?? '',
    replica,
    secret: 'secret',
  });
  opened.push(transport);
  await transport.listen();
  const abort = new AbortController();
  const result = formCluster({
    storage,
    recovered,
    transport,
    clusterName: 'test',
    peers,
    logger,
    signal: AbortSignal.any([abort.signal, aborts.signal]),
    ...(options.join ? { join: true } : {}),
  });
  result.catch(() => undefined);
  return { result, transport, replica, abort, log };
}

async function addresses(...names: string[]): Promise<SeedAddress[]> {
  const ports = await freePorts(names.length);
  return names.map((name, i) => ({ name, host: '127.0.0.1', port: ports[i] ?? 0 }));
}

test('forms one cluster from three new nodes', async () => {
  const peers = await addresses('n1', 'n2', 'n3');
  const seeds = await Promise.all(['n1', 'n2', 'n3'].map((name) => seed(name, peers)));
  const stores = await Promise.all(seeds.map(({ result }) => result));
  const replicas = seeds.map(({ replica }) => replica).sort();
  for (const store of stores) {
    expect(store.identity?.clusterId).toBe(clusterIdOf('test', replicas));
    expect(store.initialConf.voters).toEqual(replicas);
  }
});

test('forms a single-node cluster immediately', async () => {
  const peers = await addresses('n1');
  const { result, replica } = await seed('n1', peers);
  expect((await result).initialConf.voters).toEqual([replica]);
});

test('waits for a missing initial member and logs its name', async () => {
  const peers = await addresses('n1', 'n2', 'n3');
  const [n1, n2] = [await seed('n1', peers), await seed('n2', peers)];
  await waitFor('the log', () => n1.log.some((line) => line.startsWith('waiting for n3 at 127.0.0.1:')));
  const n3 = await seed('n3', peers);
  const stores = await Promise.all([n1, n2, n3].map(({ result }) => result));
  expect(new Set(stores.map((store) => store.identity?.clusterId)).size).toBe(1);
  for (const store of stores) expect(store.initialConf.voters).toHaveLength(3);
});

test('keeps the replica id of a node that restarts before the cluster is formed', async () => {
  const peers = await addresses('n1', 'n2');
  const disk = new MemoryDisk();
  const first = await seed('n1', peers, { disk });
  first.abort.abort();
  await expect(first.result).rejects.toMatchObject({ code: 'STOPPED' });
  await first.transport.close();
  const again = await seed('n1', peers, { disk });
  expect(again.replica).toBe(first.replica);
  const n2 = await seed('n2', peers);
  expect((await again.result).identity).toMatchObject({ replica: first.replica });
  await n2.result;
});

test('lets an initial member find the cluster that formed while it was down', async () => {
  const peers = await addresses('n1', 'n2', 'n3');
  const disk = new MemoryDisk();
  const seeds = [await seed('n1', peers), await seed('n2', peers), await seed('n3', peers, { disk })];
  // Simulate that n3 agreed to the formation but crashed before persisting its identity.
  const stores = await Promise.all(seeds.map(({ result }) => result));
  await seeds[2]?.transport.close();
  disk.identity = null;
  disk.reserved = seeds[2]?.replica ?? null;
  const again = await seed('n3', peers, { disk });
  const found = await again.result;
  expect(found.identity?.clusterId).toBe(stores[0]?.identity?.clusterId);
  expect(found.initialConf).toEqual(stores[0]?.initialConf);
});

test('does not form a second cluster from nodes with wiped disks', async () => {
  const peers = await addresses('n1', 'n2', 'n3');
  const seeds = await Promise.all(['n1', 'n2', 'n3'].map((name) => seed(name, peers)));
  await Promise.all(seeds.map(({ result }) => result));
  await seeds[1]?.transport.close();
  await seeds[2]?.transport.close();
  // Two of the three nodes lost their disks. By name alone they would be a majority.
  const [n2, n3] = [await seed('n2', peers), await seed('n3', peers)];
  await expect(n2.result).rejects.toMatchObject({ code: 'NOT_MEMBER' });
  await expect(n3.result).rejects.toMatchObject({ code: 'NOT_MEMBER' });
});

test('makes a joining node wait until a member lists it', async () => {
  const peers = await addresses('n1');
  const n1 = await seed('n1', peers);
  const store = await n1.result;
  const n4 = await seed('n4', peers, { join: true });
  await waitFor('the log', () => n4.log.some((line) => line.startsWith('waiting for n1')));
  n1.transport.setPeers([{ replica: n4.replica, host: '127.0.0.1', port: n4.transport.port }]);
  const joined = await n4.result;
  expect(joined.identity).toMatchObject({ clusterId: store.identity?.clusterId, replica: n4.replica });
  expect(joined.initialConf).toEqual(store.initialConf);
});

test('joins if one member lists the node, even if another does not yet', async () => {
  const peers = await addresses('n1', 'n2', 'n4');
  const [n1, n2] = [await seed('n1', peers.slice(0, 2)), await seed('n2', peers.slice(0, 2))];
  const [store] = await Promise.all([n1.result, n2.result]);
  const disk = new MemoryDisk();
  disk.reserved = 'n4#added';
  n2.transport.setPeers([{ replica: disk.reserved, host: '127.0.0.1', port: peers[2]?.port ?? 0 }]);
  const n4 = await seed('n4', peers, { disk });
  expect((await n4.result).identity).toMatchObject({ clusterId: store.identity?.clusterId, replica: 'n4#added' });
});

test('rejects a list of initial members that does not include this node', async () => {
  const peers = await addresses('n1');
  const { result } = await seed('n9', peers);
  await expect(result).rejects.toMatchObject({ code: 'CONF_INVALID' });
});
