/**
 * Virtual addresses whose leases are in etcd, on a machine of its own: they move from a node that dies, is paused or is cut off from it,
 * and never stand on two interfaces.
 */
import { spawnSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { canMakeNetworks } from '../harness/lan.ts';
import { SteeredCluster } from '../harness/steered-cluster.ts';

const WEB = '10.77.0.100';
const isPossible = canMakeNetworks() && spawnSync('etcd', ['--version']).status === 0;
if (!isPossible) console.log('no root, no nftables or no etcd here: addresses with a log in etcd are left out');

describe.skipIf(!isPossible)('virtual addresses with a log in etcd', () => {
  let cluster: SteeredCluster;
  beforeAll(async () => {
    // The client is the fourth machine.
    cluster = new SteeredCluster([WEB], () => ({ FLOTILLA_STORE: 'etcd://10.77.0.5' }), ['store']);
    cluster.startEtcd('store');
    await cluster.start({ addresses: [{ name: 'web', address: `${WEB}/24` }] });
  });
  afterAll(() => cluster?.remove());

  const faults: Readonly<Record<string, (holder: string) => Promise<() => void>>> = {
    killed: async (holder) => {
      await cluster.node(holder).end('SIGKILL');
      return () => cluster.node(holder).start();
    },
    paused: (holder) => {
      cluster.node(holder).signal('SIGSTOP');
      return Promise.resolve(() => cluster.node(holder).signal('SIGCONT'));
    },
    'cut off from etcd': (holder) => {
      cluster.lan.separate([[holder, 'store']]);
      return Promise.resolve(() => cluster.lan.separate([]));
    },
  };

  it.each(Object.keys(faults))('move from a node that is %s', async (name) => {
    const holder = await cluster.holder(WEB);
    const startedMs = performance.now();
    const undo = await faults[name]?.(holder);
    await waitFor('another holder', () => cluster.watch.holders(WEB).some((other) => other !== holder));
    console.log(`${name}: moved after ${Math.round(performance.now() - startedMs)} ms`);
    undo?.();
    await cluster.settled();
    expect(cluster.watch.overlaps, cluster.watch.events.join('\n')).toEqual([]);
  });
});
