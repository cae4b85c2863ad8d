/** Tests that a reset removes what a test can leave behind. */
import { expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { has } from '../interop/tools.ts';
import { apiOf } from './api.ts';
import { Cluster, steered } from './cluster.ts';
import { canMakeNetworks } from './lan.ts';
import { sharedCluster } from './shared-cluster.ts';

const freshCluster = sharedCluster({ backends: 2, pool: { affinity: { type: 'header', name: 'x-user' } } });

it('restores nodes, backends and the configuration, and ends drains, guards, locks and pins', async () => {
  const cluster = await freshCluster();
  const [n1, n2, n3] = ['n1', 'n2', 'n3'].map((id) => cluster.node(id));
  const list = async (path: string) => (await cluster.request('GET', path)).items;
  const pools = await list('/v1/pools');
  await apiOf(`http://127.0.0.1:${n1!.webPort}`)('GET', '/', { headers: { 'x-user': 'ann' } });
  await waitFor('a pin', async () => (await list('/v1/sessions?pool=api')).length > 0);
  await cluster.request('POST', '/v1/leases/job', { holder: 'test', ttlMs: 600_000 });
  await cluster.request('PUT', '/v1/pools/spare', { backends: [] });
  await cluster.request('DELETE', '/v1/pools/spare?confirmWithinMs=600000');
  await cluster.request('PATCH', '/v1/pools/api/backends/b1', { state: 'maintenance' });
  await cluster.request('PUT', '/v1/members/n1/drain', { propagationMs: 0 });
  await apiOf(`http://127.0.0.1:${cluster.backends[0]!.port}`)('POST', '/fail');
  await cluster.backends[1]!.kill();
  n2!.process.signal('SIGSTOP');
  await n3!.process.end('SIGKILL');

  await freshCluster();

  for (const node of cluster.nodes) expect(await node.isReady()).toBe(true);
  expect(await list('/v1/pools')).toEqual(pools);
  expect(await list('/v1/health')).toMatchObject([{ verdict: 'up' }, { verdict: 'up' }]);
  expect(await list('/v1/guards')).toMatchObject([{ status: 'undone' }]);
  expect(await list('/v1/leases')).toEqual([]);
  expect(await list('/v1/sessions?pool=api')).toEqual([]);
});

it.skipIf(!canMakeNetworks() || !has('cc'))(
  'heals a LAN and its disks, and gives the address a holder again',
  async () => {
    const address = '10.77.0.100';
    const document = steered({ addresses: [{ name: 'web', address: `${address}/24` }] });
    await using cluster = await Cluster.start({
      network: 'lan',
      nodes: 1,
      addresses: [address],
      faults: 'slow-disks',
      document,
    });
    cluster.faults.hangDisk('n1', true);
    cluster.lan.partition([['n1', 'client']]);
    cluster.lan.plug('n1', false);
    cluster.lan.signalAll('n1', 'SIGSTOP');

    await cluster.reset();

    expect(cluster.watch.holders(address)).toEqual(['n1']);
    expect((await cluster.client.call('GET', `http://${address}/`)).headers).toContainEqual([
      'location',
      expect.stringContaining('/there'),
    ]);
  },
);
