/** Which of the machine's addresses BGP and BFD use while those addresses change. */
import { BgpSchema, complete } from '@flotilla/shared/schema';
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { isPossible, poll, TestLan } from '../testing/machine.ts';
import { held, SteeringProcess } from '../testing/steering-process.ts';
import { message } from './messages.ts';
import { FAMILIES, openBody } from './open.ts';

const OPEN = { asn: 65_000, holdSeconds: 0, routerId: 9, families: FAMILIES, extendedNextHop: false };
const GREETING = Buffer.concat([message('open', openBody(OPEN)), message('keepalive')]).toString('hex');

describe.skipIf(!isPossible)('a BGP session on a changing machine', () => {
  it('avoids duplicate and virtual IPv6 addresses as next hop, and keeps the source address of BFD', async () => {
    const lan = new TestLan();
    const [machine, router] = [lan.add(), lan.add().python()];
    // The router has this address too.
    machine.sh(`ip addr del fd00::1/64 dev eth0; echo 1 > /proc/sys/net/ipv6/conf/eth0/accept_dad
      echo 60 > /proc/sys/net/ipv6/conf/eth0/dad_transmits; ip addr add fd00::2/64 dev eth0`);
    await router("(server := socket.create_server(('', 179)))");
    const steering = new SteeringProcess(machine);
    const bfd = { intervalMs: 250, multiplier: 3 };
    const neighbors = [{ address: '10.0.0.2', asn: 65_000, port: 179, localAddress: null, nodes: [], bfd }];
    steering.update({
      bgp: complete(BgpSchema, { asn: 65_010, neighbors, communities: [], holdMs: 3_000, gracefulShutdownMs: 500 }),
    });
    await steering.hold(held('fd09::1/128', { mode: 'anycast', token: 0 }));
    await router(`(session := server.accept()[0]).sendall(bytes.fromhex('${GREETING}'))`);
    await waitFor('the session', () => steering.status?.neighbors[0]?.state === 'established');
    await poll('the duplicate to be detected', () => machine.sh('ip addr').includes('dadfailed'));
    expect.soft(steering.status?.neighbors).toMatchObject([{ families: ['ipv4'], announced: [] }]);
    machine.sh('ip addr add fd00::1/64 dev eth0 nodad');
    await waitFor('the route', () => steering.status?.neighbors[0]?.announced.includes('fd09::1'));

    machine.sh('ip addr add 10.0.0.9/24 dev eth0; ip route add 10.0.0.2 dev eth0 src 10.0.0.9');
    await router("(bfd := socket.socket(type=socket.SOCK_DGRAM)).bind(('', 3784))");
    expect(await router('bfd.recvfrom(99)[1][0]')).toBe('10.0.0.1');

    await steering.hold(held('fd01::100/64', { interface: 'eth1' }));
    machine.sh('ip addr del fd01::1/64 dev eth1; ip addr del fd00::1/64 dev eth0');
    await router("(server := socket.create_server(('fd01::2', 179), family=socket.AF_INET6)).settimeout(20)");
    const { bgp } = steering.view;
    steering.update({
      bgp: bgp && { ...bgp, neighbors: bgp.neighbors.map((old) => ({ ...old, address: 'fd01::2' })) },
    });
    expect(await router('(peer := server.accept())[1][0]')).toBe('fd01::100');
    await router(`peer[0].recv(99), peer[0].sendall(bytes.fromhex('${GREETING}'))`);
    machine.sh('ip addr add fd01::1/64 dev eth1');
    expect(await router('server.accept()[1][0]')).toBe('fd01::1');
  });
});
