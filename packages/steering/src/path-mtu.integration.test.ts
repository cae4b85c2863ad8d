/** Tests that large responses pass a link with a small MTU, even if the router's ICMP errors go to another machine. */
import { describe, expect, it } from 'vitest';
import { isPossible, poll, TestLan, TestMachine } from './testing/machine.ts';
import { testService } from './testing/service.ts';
import { held, SteeringProcess } from './testing/steering-process.ts';

const FORWARD = 'echo 1 > /proc/sys/net/ipv4/ip_forward; echo 1 > /proc/sys/net/ipv6/conf/all/forwarding';
const VIA_ROUTER = 'ip route add 10.0.9.0/24 via 10.0.0.3; ip route add fd09::/64 via fd00::3';

/**
 * Builds a network whose third machine is a router. The client's own MTU is 1,500,
 * so its MSS does not reveal the path MTU.
 */
function network() {
  const lan = new TestLan();
  const [first, second, router] = [lan.add(), lan.add(), lan.add()];
  const far = new TestMachine();
  far.sh('echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad');
  router.sh(`${FORWARD}; ip link del eth1; ip link add far up mtu 1400 type veth peer name eth0 netns ${far.namespace}
    ip addr add 10.0.9.1/24 dev far; ip addr add fd09::1/64 dev far`);
  far.sh(`ip link set eth0 up mtu 1500; ip addr add 10.0.9.2/24 dev eth0; ip addr add fd09::2/64 dev eth0
    ip route add default via 10.0.9.1; ip route add default via fd09::1`);
  return { first, second, router, client: far.python() };
}

describe.skipIf(!isPossible)('path MTU discovery', () => {
  it.each(['gateway', 'direct server return'])(
    'discovers the path MTU through the kernel engine in %s mode',
    async (mode) => {
      const { first: machine, second: backend, client } = network();
      const isRouted = mode === 'gateway';
      const port = isRouted ? 9000 : 80;
      machine.sh(`${FORWARD}; ${VIA_ROUTER}`);
      const asBackend = `echo 1 > /proc/sys/net/ipv4/conf/all/arp_ignore
      echo 2 > /proc/sys/net/ipv4/conf/all/arp_announce
      ip addr add 10.0.0.100/32 dev lo; ip addr add fd00::100/128 dev lo; ${VIA_ROUTER}`;
      backend.sh(
        isRouted ? 'ip route add default via 10.0.1.1; ip route add default via fd01::1; ip link del eth0' : asBackend,
      );
      await backend.python()(`serve('b1', ${port})`);
      const steering = new SteeringProcess(machine);
      const services = [['10.0.0.100', '10.0.1.2'] as const, ['fd00::100', 'fd01::2'] as const].map(([address, ip]) => {
        const backends = [{ id: 'b1', ip, port, slot: 1, weight: 1, priority: 0, takesNew: true, keepsOpen: true }];
        return testService({ port: 80, addresses: [address], isV6: ip.includes(':'), isRouted, backends });
      });
      steering.view = { ...steering.view, services };
      await steering.hold(held('10.0.0.100/24'), held('fd00::100/64', { token: 101 }));
      for (const ip of ['10.0.0.100', 'fd00::100']) expect(await client(`download(dial('${ip}'))`), ip).toBe('300000');
    },
  );

  it('discovers the path MTU for dual-stack anycast, and keeps connections when ECMP paths change', async () => {
    const { first, second, router, client } = network();
    const addresses = ['10.99.0.1/32', 'fd99::1/128'].map((address) => held(address, { mode: 'anycast', token: 0 }));
    for (const [at, machine] of [first, second].entries()) {
      machine.sh(VIA_ROUTER);
      await machine.python()(`serve('n${at + 1}')`);
      const steering = new SteeringProcess(machine, { node: `n${at + 1}` });
      steering.update({ peers: [{ id: `n${2 - at}`, url: `http://10.0.0.${2 - at}:7400` }] });
      await steering.hold(...addresses);
      await poll('the rules of both families', () => machine.sh('nft list tables').match(/_strays/g)?.length === 2);
    }
    const routeTo = (host: number, table: string): string =>
      `ip route replace 10.99.0.1 via 10.0.0.${host} table ${table}; ip route replace fd99::1 via fd00::${host} table ${table}`;
    // The router's own packets, and so its ICMP errors, go to the other node.
    router.sh(`${routeTo(1, 'main')}; ${routeTo(2, '9')}; ip rule add iif lo table 9; ip -6 rule add iif lo table 9`);
    expect(await client("list(map(download, open := [dial('10.99.0.1'), dial('fd99::1')]))")).toBe('[300000, 300000]');
    router.sh(routeTo(2, 'main'));
    expect(await client('list(map(ask, open))')).toBe("['n1', 'n1']");
  });
});
