/** The kernel engine with backends that answer through the nodes, on machines of their own (network namespaces). */
import { once } from 'node:events';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { canMakeNetworks, holdStreams, run, streamAgent } from '../harness/lan.ts';
import { SteeredCluster } from '../harness/steered-cluster.ts';
import { expectUnbroken } from './expect-unbroken.ts';

const PORT = 5432;
const BACKENDS = ['b1', 'b2', 'b3'] as const;
const STREAMS = 30;

const isPossible = canMakeNetworks();
if (!isPossible) console.log('no root or no nftables here: the kernel engine is left out');

describe.skipIf(!isPossible)('connections whose answers pass a gateway', () => {
  /** By family: what clients ask for, in a network that backends reach through the nodes only, and what their answers pass. */
  const PLACES = [
    { name: 'db', outer: '10.78.0.100/24', inner: '10.77.0.101/24', port: PORT },
    { name: 'db-v6', outer: 'fd78::100/64', inner: 'fd77::101/64', port: PORT + 1 },
  ];
  const BACKEND_PORT = 9000;
  const hostOf = (address: string): string => address.split('/')[0] ?? '';
  let cluster: SteeredCluster;

  beforeAll(async () => {
    cluster = new SteeredCluster(
      PLACES.flatMap(({ outer, inner }) => [hostOf(outer), hostOf(inner)]),
      () => ({}),
      BACKENDS,
    );
    const on = (name: string, command: string): string => {
      const [program, ...args] = [...cluster.lan.machine(name).within, 'sh', '-ec', command];
      return run(program, args);
    };
    const numberOf = (name: string): string => cluster.lan.machine(name).address.split('.')[3] ?? '';
    for (const name of ['client', ...cluster.nodes.keys()]) {
      const last = numberOf(name);
      on(name, `ip addr add 10.78.0.${last}/24 dev eth0; ip addr add fd78::${last}/64 dev eth0 nodad`);
    }
    for (const name of cluster.nodes.keys())
      on(
        name,
        'sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0',
      );
    for (const name of BACKENDS) {
      // Both networks are on one cable, which nodes tell; their IPv6 cannot be told not to.
      on(name, 'sysctl -qw net.ipv6.conf.eth0.accept_redirects=0');
      on(
        name,
        PLACES.map(({ outer, inner }) => `ip route add ${outer.replace('100', '0')} via ${hostOf(inner)}`).join(';'),
      );
      await once(streamAgent(cluster.lan.machine(name), ['serve', String(BACKEND_PORT)]), 'message');
    }
    const backends = BACKENDS.flatMap((id) => [
      { id, address: `${cluster.lan.machine(id).address}:${BACKEND_PORT}` },
      { id: `${id}-v6`, address: `[fd77::${numberOf(id)}]:${BACKEND_PORT}` },
    ]);
    await cluster.start(
      {
        leaseMs: 2_000,
        addresses: PLACES.flatMap(({ name, outer, inner }) => [
          { name, address: outer },
          { name: `${name}-inner`, address: inner },
        ]),
      },
      {
        listeners: PLACES.map(({ name, port }) => ({
          name,
          port,
          protocol: 'tcp',
          engine: 'kernel',
          gateway: `${name}-inner`,
          routes: [{ pool: 'db' }],
        })),
        pools: [{ name: 'db', health: { protocol: 'tcp' }, backends }],
      },
    );
  });
  afterAll(() => cluster?.remove());

  it('go on when the nodes of either address are killed', async () => {
    const client = cluster.lan.machine('client');
    const ends = await Promise.all(
      PLACES.map(({ outer, port }) => holdStreams(client, { host: hostOf(outer), port, count: STREAMS })),
    );
    for (const address of ['10.78.0.100', 'fd77::101']) {
      const holder = await cluster.holder(address);
      await cluster.node(holder).end('SIGKILL');
      const isElsewhere = (): boolean => cluster.watch.holders(address).some((name) => name !== holder);
      await waitFor(`${address} on another node`, isElsewhere, { timeoutMs: 20_000 });
      cluster.node(holder).start();
      await cluster.settled();
    }
    for (const end of ends) {
      const report = await end();
      console.log(`through a gateway: longest silence ${report.silenceMs} ms`);
      expectUnbroken(report, STREAMS);
    }
  });
});
