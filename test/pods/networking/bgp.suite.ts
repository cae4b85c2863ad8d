/** Allocated addresses outside the machines' network. Clients reach them only through the routes that BIRD learns. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, type TestContext } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { hasRouters } from '../../harness/routers.ts';
import { readApi, upgradeChart } from '../harness/chart.ts';
import type { Json, PodCluster } from '../harness/cluster.ts';
import { LAN, WORKERS } from '../harness/layout.ts';
import { addressesOf, distinct, DUAL_STACK, hostOf, MACHINES, replies } from './fixture.ts';
import { repliesOfAllPods, service, sharedCluster, WAIT } from './fixture.ts';
import { BGP, VALUES } from './values.ts';

const BIRD = `
router id ${LAN[0]};
protocol device {}
protocol kernel { merge paths on; ipv4 { export all; }; }
protocol kernel { merge paths on; ipv6 { export all; }; }
template bgp nodes {
  local as 65000;
  passive on;
  ipv4 { import all; export none; };
  ipv6 { import all; export none; };
}
${WORKERS.map(({ addresses }) => `protocol bgp from nodes { neighbor ${addresses[0]} as ${BGP.asn}; }`).join('\n')}
`;

const controlSocket = (cluster: PodCluster): string => join(cluster.directory, 'bird.ctl');

/** Runs BIRD on the clients' machine until the test ends. The nodes keep trying to connect to it. */
async function clusterWithRouter(context: TestContext): Promise<PodCluster> {
  context.skip(!hasRouters(), 'needs FRR and BIRD');
  const { cluster } = await sharedCluster(context);
  const file = join(cluster.directory, 'bird.conf');
  writeFileSync(file, BIRD);
  // By default, the ports have no influence on the choice of a next hop.
  await cluster.run(['sysctl', '-qw', 'net.ipv4.fib_multipath_hash_policy=1', 'net.ipv6.fib_multipath_hash_policy=1']);
  const bird = cluster.spawn(['bird', '-f', '-c', file, '-s', controlSocket(cluster)]);
  bird.stderr.pipe(process.stderr, { end: false });
  const exit = once(bird, 'exit');
  context.onTestFinished(async () => {
    bird.kill();
    await exit;
  });
  return cluster;
}

/** Returns the machines that are next hops of the learned route to an address. */
async function nextHops(cluster: PodCluster, address: string): Promise<string[]> {
  const routes = await cluster.run(['ip', address.includes(':') ? '-6' : '-4', 'route', 'show', address]);
  // The next hop of IPv6 may be the link-local address, which ends like the MAC address.
  const isHop = ({ addresses, mac }: (typeof WORKERS)[number]): boolean =>
    [...addresses, `fe80::ff:fe00:${mac.slice(-2)}`].some((hop) => routes.includes(`via ${hop} `));
  return WORKERS.filter(isHop).map(({ name }) => name);
}

async function waitForHops(cluster: PodCluster, address: string, machines: () => Promise<string[]>): Promise<void> {
  const matches = async (): Promise<boolean> => {
    expect(await nextHops(cluster, address)).toEqual(await machines());
    return true;
  };
  await waitFor(`the next hops to ${address}`, matches, WAIT);
}

async function holderOf(cluster: PodCluster, address: string): Promise<string[]> {
  const { addresses } = await readApi(cluster, '/v1/steering');
  const { holders } = addresses.find((entry: Json) => entry.address.startsWith(`${address}/`));
  expect(holders).toHaveLength(1);
  return holders;
}

it('announces the addresses of a Service from their holders, applies a Helm value, and withdraws them', async (context) => {
  const cluster = await clusterWithRouter(context);
  await cluster.apply(service('routed', DUAL_STACK, { 'flotilla.dev/addresses': '10.98.0.5,fd98::5' }));
  const addresses = await addressesOf(cluster, 'service/routed', 2);
  for (const address of addresses) {
    await waitForHops(cluster, address, () => holderOf(cluster, address));
    await repliesOfAllPods(cluster, `http://${hostOf(address)}`);
  }
  await upgradeChart(cluster, { ...VALUES, bgp: { ...BGP, communities: ['65010:7'] } });
  const show = ['birdc', '-s', controlSocket(cluster), 'show', 'route', 'all', `${addresses[0]}/32`];
  await waitFor('the community', async () => (await cluster.run(show)).includes('(65010,7)'), WAIT);
  await cluster.kubectl('delete', 'service/routed', '--timeout=90s');
  for (const address of addresses) await waitForHops(cluster, address, async () => []);
});

it('announces allocated anycast addresses from all nodes, and serves clients on each', async (context) => {
  const cluster = await clusterWithRouter(context);
  await cluster.apply(
    service('anycast', {}, { 'flotilla.dev/address-range': 'anycast' }),
    service('anycast6', { ipFamilies: ['IPv6'] }, { 'flotilla.dev/address-range': 'anycast6' }),
  );
  for (const [name, address] of Object.entries({ anycast: '10.98.1.1', anycast6: 'fd98:1::1' })) {
    expect(await addressesOf(cluster, `service/${name}`)).toEqual([address]);
    await waitForHops(cluster, address, async () => MACHINES);
    await repliesOfAllPods(cluster, `http://${hostOf(address)}`);
  }
  // A pod sees the address of the proxy's machine, or that of its bridge if the proxy is on the same machine.
  const machineOf = (client: string): string =>
    WORKERS.find(({ addresses, podNetworks }) =>
      [addresses[0], podNetworks[0].replace('0/24', '1')].includes(client.replace('::ffff:', '')),
    )?.name ?? client;
  const all = [...(await replies(cluster, 'http://10.98.1.1')), ...(await replies(cluster, 'http://10.98.1.1'))];
  expect(distinct(all.map(({ client }) => machineOf(client)))).toEqual(MACHINES);
});
