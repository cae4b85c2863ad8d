/** Tests kernel engine listeners on a machine that cannot run the kernel engine. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { canMakeNetworks, holdStreams, run, streamAgent } from '../harness/lan.ts';
import { SteeredCluster } from '../harness/steered-cluster.ts';
import { expectUnbroken } from './expect-unbroken.ts';

const V4 = '10.77.0.100';
const PORT = 5432;
const STREAMS = 30;

const isPossible = canMakeNetworks();
if (!isPossible) console.log('skipping the kernel fallback test: it requires root and nftables');

describe.skipIf(!isPossible)('a node without nft', () => {
  const tools = mkdtempSync(join(tmpdir(), 'flotilla-tools-'));
  let cluster: SteeredCluster;

  beforeAll(async () => {
    for (const tool of ['ip', 'sh']) symlinkSync(run('which', [tool]).trim(), join(tools, tool));
    cluster = new SteeredCluster([V4], (name) => (name === 'n3' ? { PATH: tools } : {}), ['b1']);
    await once(streamAgent(cluster.lan.machine('b1'), ['serve', String(PORT)]), 'message');
    for (const node of cluster.nodes.values()) node.start();
  });
  afterAll(() => {
    cluster?.remove();
    rmSync(tools, { recursive: true, force: true });
  });

  const configure = (engine: string): Promise<void> => {
    const backends = [{ id: 'b1', address: `${cluster.lan.machine('b1').address}:${PORT}` }];
    return cluster.configure(
      { addresses: [{ name: 'db', address: `${V4}/24`, prefer: ['n3'] }] },
      {
        listeners: [{ name: 'db', port: PORT, protocol: 'tcp', engine, routes: [{ pool: 'db' }] }],
        pools: [{ name: 'db', health: { protocol: 'tcp' }, backends }],
      },
    );
  };
  const reasons = async (): Promise<string> => {
    const { body } = await cluster.client.call('GET', cluster.api('n3', '/ready'));
    return ((body as { reasons?: string[] }).reasons ?? ['no response']).join();
  };

  it('gives a node without nft no address for engine=kernel, and uses its proxy for engine=auto', async () => {
    const missing = 'the program nft is missing (package nftables)';
    await configure('kernel');
    await waitFor('the reason', async () => (await reasons()) === `listener db: ${missing}`, { timeoutMs: 60_000 });
    const isElsewhere = (): boolean => ['n1', 'n2'].includes(cluster.watch.holders(V4).join());
    await waitFor('another holder', isElsewhere, { timeoutMs: 60_000 });
    await configure('auto');
    await waitFor('the preferred node', () => cluster.watch.holders(V4).join() === 'n3', { timeoutMs: 60_000 });
    const end = await holdStreams(cluster.lan.machine('client'), { host: V4, port: PORT, count: STREAMS });
    expectUnbroken(await end(), STREAMS);
    expect(cluster.node('n3').output).toContain(`listener db is served by the proxy, not by the kernel: ${missing}`);
  });
});
