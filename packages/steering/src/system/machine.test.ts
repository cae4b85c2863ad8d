/** Tests the choice of the interface for a virtual address. */
import { expect, it } from 'vitest';
import { parseCidr } from './ip.ts';
import { type Address, linkFor, networksOf } from './machine.ts';

/** Returns the interface chosen for `target`. `own` lists the addresses by interface; a loopback interface is added. */
function find(
  target: string,
  own: Record<string, string[]>,
  { down = '', owner = 'machine' as Address['owner'] } = {},
) {
  const all = Object.entries({ lo: ['127.0.0.1/8'], ...own });
  const links = all.map(([name], at) => ({ index: at + 1, name, mac: '', isUp: name !== down, hasIpv6: true }));
  const addresses = all.flatMap(([, cidrs], at) =>
    cidrs.map((cidr) => ({ ...parseCidr(cidr), linkIndex: at + 1, owner, isTentative: false })),
  );
  return linkFor({ links, networks: networksOf({ links, addresses }) }, parseCidr(target))?.name ?? null;
}

it('chooses the interface whose network contains the address, regardless of its prefix length', () => {
  const own = { eth0: ['10.0.0.1/24', 'fd00::1/64'], eth1: ['192.168.0.1/17'] };
  const targets = [
    '10.0.0.100/24',
    '10.0.0.100/32',
    '192.168.127.1/17',
    'fd00::100/64',
    '192.168.128.1/17',
    '127.0.0.5/8',
  ];
  expect(targets.map((target) => find(target, own))).toEqual(['eth0', 'eth0', 'eth1', 'eth0', null, null]);
});

it('chooses the interface with the most specific network, even if it is down', () => {
  const own = { eth0: ['10.9.0.1/8'], eth1: ['10.82.0.1/24'] };
  expect(find('10.82.0.100/24', own)).toBe('eth1');
  expect(find('10.82.0.100/24', own, { down: 'eth1' })).toBe('eth1');
});

it('prefers the interface that is up if two are in the same network', () => {
  expect(find('10.0.0.100/24', { eth0: ['10.0.0.1/24'], eth1: ['10.0.0.2/24'] }, { down: 'eth0' })).toBe('eth1');
});

it('finds the interface by a DHCPv6 host address, but not by a link-local or virtual address', () => {
  expect(find('fd00::100/64', { eth0: ['fe80::1/64'], eth1: ['fd00::7/128'] })).toBe('eth1');
  expect(find('10.0.0.100/24', { eth0: ['10.0.0.100/32'] }, { owner: 'self' })).toBeNull();
});
