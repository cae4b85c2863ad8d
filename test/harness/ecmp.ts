/**
 * Makes a machine of a LAN an ECMP router, which is the client's only route to the anycast addresses in 10.99.0.0/24.
 * All machines share one network, so responses go directly to the client.
 */
import type { ClusterOptions } from './cluster.ts';
import type { Lan, Machine } from './lan.ts';

/** With three nodes, the router has the address 10.77.0.4. */
export const BEHIND_ROUTER = { network: 'lan', machines: ['router', 'client'] } as const satisfies ClusterOptions;

const IPV4_SETTINGS = [
  'ip_forward=1',
  'fib_multipath_hash_policy=1',
  'conf.all.send_redirects=0',
  'conf.eth0.send_redirects=0',
];

/** Returns the router's machine, on which FRR or BIRD must install the routes to the nodes. */
export function setUpRouter(lan: Lan): Machine {
  const router = lan.machine('router');
  const settings = [...IPV4_SETTINGS.map((setting) => `net.ipv4.${setting}`), 'net.ipv6.conf.all.forwarding=1'];
  lan.shell('router', `sysctl -q ${settings.join(' ')}`);
  lan.shell('client', `ip route add 10.99.0.0/24 via ${router.address}`);
  return router;
}

/** Adds a point-to-point link between a node and the router: `link0` at both ends, with only fe80::a and fe80::b. */
export function addUnnumberedLink(lan: Lan, node: string): void {
  lan.shell(node, `ip link add link0 type veth peer name link0 netns ${lan.machine('router').namespace}`);
  for (const [machine, address] of Object.entries({ [node]: 'fe80::a', router: 'fe80::b' }))
    lan.shell(
      machine,
      `ip link set link0 addrgenmode none; ip addr add ${address}/64 dev link0 nodad; ip link set link0 up`,
    );
}
