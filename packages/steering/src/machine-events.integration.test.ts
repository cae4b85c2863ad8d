/**
 * Tests that the steering agent restores its own state after changes to the machine,
 * and never damages the machine's state.
 */
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { ANNOUNCE_AFTER_MS } from './addresses/limits.ts';
import { isPossible, poll, TestLan } from './testing/machine.ts';
import { held, SteeringProcess } from './testing/steering-process.ts';

const BOTH = [held('10.0.0.100/24'), held('fd00::101/64')];
const IPS = ['10.0.0.100', 'fd00::101'];

async function start() {
  const lan = new TestLan();
  const [machine, neighbor] = [lan.add(), lan.add()];
  const client = neighbor.python();
  await machine.python()("serve('n1')");
  const served = async (ips = IPS): Promise<void> => {
    for (const ip of ips)
      await waitFor(`a reply from ${ip}`, async () => (await client(`ask(dial('${ip}', timeout=1))`)) === 'n1');
  };
  return { lan, machine, neighbor, served, steering: new SteeringProcess(machine) };
}

describe.skipIf(!isPossible)('virtual addresses on a changing machine', () => {
  it('announces addresses after a MAC change, and restores them on a recreated interface', async () => {
    const { lan, machine, neighbor, steering, served } = await start();
    const counts = IPS.map((ip) => neighbor.countAnnouncements(ip));
    await steering.hold(...BOTH);
    await served();
    await poll('the first announcements', () => counts.every((count) => count() >= ANNOUNCE_AFTER_MS.length));
    const isCached = (): boolean => IPS.every((ip) => neighbor.sh(`ip neighbor show ${ip}`).includes(machine.mac()));
    // Without traffic, only an announcement can change the neighbor's cache. The routine one comes after 30 s.
    // It must not need a free file descriptor.
    machine.sh(`prlimit -p ${steering.child.pid} --nofile=3:; ip link set eth0 address 02:00:00:00:00:77`);
    await poll('the new MAC address', isCached, { timeoutMs: 20_000 });
    machine.sh(`prlimit -p ${steering.child.pid} --nofile=1024:; ip link del eth0`);
    await waitFor('the report', () =>
      steering.status?.addresses.every((address) => address.interface === null && !address.held),
    );
    lan.connect(machine, 1, 0);
    await poll('the MAC address of the new interface', isCached, { timeoutMs: 20_000 });
    await served();
    expect(steering.status?.addresses).toMatchObject([
      { interface: 'eth0', fault: '' },
      { interface: 'eth0', fault: '' },
    ]);
  });

  it('restores addresses after a flush, and leaves the addresses and routes of the machine unchanged', async () => {
    const { machine, steering, served } = await start();
    const own = (): string =>
      machine.sh('ip route; ip -6 route; ip -o addr show dev eth0 scope global').replace(/\d+sec/g, '');
    const apply = `ip addr add 10.0.0.1/24 dev eth0 valid_lft 3600 preferred_lft 3600; ip addr add 10.0.0.9/24 dev eth0
      ip addr add fd00::1/64 dev eth0 valid_lft 3600 preferred_lft 3600; ip route add default via 10.0.0.2`;
    // A wider network on another interface must not attract the addresses meanwhile.
    machine.sh(`ip addr add 10.9.9.9/8 dev eth1; ip addr flush dev eth0 scope global; ${apply}`);
    const before = own();
    await steering.hold(...BOTH);
    machine.sh('ip addr flush dev eth0 scope global');
    await poll('the addresses again', () => IPS.every((ip) => machine.has(ip)));
    await served();
    machine.sh(apply);
    await poll('the temporary routes to go', () => machine.temporaryObjects().length === 0);
    expect(machine.sh('ip route get 10.0.0.2; ip route get fd00::2').match(/src \S+/g)).toEqual([
      'src 10.0.0.1',
      'src fd00::1',
    ]);
    expect(machine.sh('ip -6 route show fd00::/64'), 'the route has the lifetime of its own address').toMatch(
      /expires 3\d{3}sec/,
    );
    await steering.stop();
    expect(own()).toBe(before);
  });

  it('serves addresses on an unnumbered interface, and moves them when the configured interface changes', async () => {
    const { machine, neighbor, steering, served } = await start();
    await steering.hold(...BOTH);
    machine.sh('ip addr flush dev eth1');
    const named = ['10.0.1.100/24', 'fd01::101/64'].map((address) => held(address, { interface: 'eth1' }));
    await steering.hold(...named);
    await served(['10.0.1.100', 'fd01::101']);
    steering.want(...named.map((address) => ({ ...address, interface: 'lo' })));
    await poll('the move', () => machine.has('10.0.1.100', 'lo') && machine.has('fd01::101', 'lo'));
    await poll('the routes to go', () => machine.temporaryObjects().length === 0);
    expect(machine.addresses('eth1')).toEqual([]);
    const route = machine.sh('ip route add 10.0.1.0/24 dev eth1; ip route get 10.0.1.2');
    expect(route, 'an address on lo is not the source of outgoing connections').toContain('src 10.0.0.1 ');
    machine.sh('echo 3 > /proc/sys/net/ipv4/conf/all/arp_ignore');
    neighbor.sh('ip neighbor flush all');
    await served(['10.0.1.100']);
  });

  it('reports an address error only while its interface is down, has IPv6 disabled or has a failed duplicate', async () => {
    const { machine, steering } = await start();
    machine.sh('echo 1 > /proc/sys/net/ipv6/conf/eth1/disable_ipv6');
    steering.want(held('10.0.0.100/24'), held('fd01::101/64', { interface: 'eth1' }));
    const states = () =>
      steering.status?.addresses.map((address) => `${address.interface} ${address.held} ${address.fault}`).join('; ');
    await waitFor(
      'the report',
      () => states() === 'eth0 true ; null false IPv6 is disabled on eth1 (sysctl disable_ipv6)',
    );
    machine.sh('echo 0 > /proc/sys/net/ipv6/conf/eth1/disable_ipv6; ip link set eth0 down');
    await waitFor('the next report', () => states() === 'null true interface eth0 is down; eth1 true ');
    expect(machine.has('fd01::101', 'eth1')).toBe(true);

    // The neighbor has this address. A conflict would make all nodes give it up, although this copy serves no client.
    machine.sh('echo 1 > /proc/sys/net/ipv6/conf/eth1/accept_dad; ip addr add fd01::2/64 dev eth1');
    await poll('the duplicate to be detected', () => machine.sh('ip addr').includes('dadfailed'));
    steering.want(held('fd01::2/64', { task: 'none', token: 0 }));
    await waitFor('the last report', () => steering.status?.addresses.length === 1);
    expect(steering.status?.addresses).toMatchObject([
      { foreign: false, interface: null, fault: expect.stringContaining('dadfailed') },
    ]);
  });

  it('leaves an address to another program that has it, and takes it once that program removes it', async () => {
    const { machine, steering } = await start();
    const lifetimes = (ip: string) =>
      machine
        .sh(`ip -o addr show to ${ip}`)
        .match(/valid_lft \S+/g)
        ?.join();
    machine.sh(`ip addr add 10.0.0.100/24 dev eth0; ip addr add 10.0.0.102/24 dev eth0 valid_lft 9999 preferred_lft 9999
      ip addr add 10.99.0.103/32 dev lo`);
    const anycast = held('10.99.0.103/32', { mode: 'anycast', token: 0 });
    steering.want(held('10.0.0.100/24'), held('10.0.0.102/24'), anycast, held('10.0.0.104/24'));
    await waitFor('the last address', () => steering.status?.addresses[3]?.held);
    expect(steering.status?.addresses.map(({ foreign }) => foreign)).toEqual([true, true, false, false]);
    machine.sh('ip addr del 10.0.0.100/24 dev eth0; ip addr add 10.0.0.104/24 dev eth0');
    await poll('the contested address to be given up', () => lifetimes('10.0.0.104') === 'valid_lft forever');
    await poll('the free address', () => /^valid_lft \d\dsec$/.test(lifetimes('10.0.0.100') ?? ''));
    await steering.stop();
    expect(['10.0.0.100', '10.0.0.102', '10.99.0.103'].map(lifetimes)).toEqual([
      undefined,
      expect.stringMatching(/ 9\d{3}sec$/),
      'valid_lft forever',
    ]);
  });

  it('reports addresses as unreachable while the switch port forwards nothing', async () => {
    const lan = new TestLan();
    const machines = [lan.add(), lan.add()];
    const [first, second] = machines.map((machine, at) => new SteeringProcess(machine, { node: `n${at + 1}` })) as [
      SteeringProcess,
      SteeringProcess,
    ];
    // Each family is on its own link, so that ARP proves nothing about the IPv6 address.
    const addresses = [held('10.0.0.100/24'), held('fd01::101/64')];
    const counter = 'type filter hook ingress device eth0 priority 0; ether type 0x88b5 counter';
    for (const machine of machines) machine.sh(`nft 'table netdev beacons { chain in { ${counter}; }; }'`);
    second.want(...addresses.map(({ address }) => held(address, { task: 'none', token: 0 })));
    await first.hold(...addresses);
    await poll('beacons', () =>
      machines.every((machine) => Number(/packets (\d+)/.exec(machine.sh('nft list table netdev beacons'))?.[1]) > 2),
    );
    const client = lan.add().python();
    lan.switch.sh('ip link set p1-0 nomaster; ip link set p1-1 nomaster');
    const unreachable = () =>
      [first, second].map(({ status }) => status?.addresses.map((address) => address.isUnreachable).join()).join(' ');
    await waitFor('only the node with the dead port to report it', async () => {
      await client("dial('10.0.0.100', timeout=0.3)");
      await client("dial('fd01::101', timeout=0.3)");
      return unreachable() === 'true,true false,false';
    });
    expect(first.status?.addresses[0]?.fault).toContain('check its switch port');
    lan.switch.sh('ip link set p1-0 master lan0; ip link set p1-1 master lan1');
    await waitFor('the recovery', () => unreachable() === 'false,false false,false');
  });
});
