/** Compares the table of blocks and the canonical form of networks with naive versions. */
import { BlockList } from 'node:net';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { canonicalIp, networksOverlap, networkText, parseNetwork } from '../net/index.ts';
import { freshSeed, rounds } from '../testing/index.ts';
import { BlockTable } from './block-table.ts';

// Few different parts make networks nest, and include the sign bit of a word.
const byte = fc.constantFrom(0, 1, 127, 128, 255);
const group = fc.constantFrom('0', '0', '1', '8000', 'FFFE');
const ipv4 = fc.tuple(byte, byte, byte, byte).map((parts) => parts.join('.'));
const ipv6 = fc.array(group, { minLength: 8, maxLength: 8 }).map((parts) => parts.join(':'));
const cidr = fc.oneof(
  fc.tuple(ipv4, fc.integer({ min: 0, max: 32 })),
  fc.tuple(ipv6, fc.integer({ min: 0, max: 128 })),
);
const familyOf = (ip: string) => (ip.includes(':') ? 'ipv6' : 'ipv4');

function contains([network, bits]: readonly [string, number], ip: string): boolean {
  const list = new BlockList();
  list.addSubnet(network, bits, familyOf(network));
  return familyOf(network) === familyOf(ip) && list.check(ip, familyOf(ip));
}

const bitsOf = (ip: string): string =>
  ip.includes(':')
    ? `6${ip
        .split(':')
        .map((part) => Number.parseInt(part, 16).toString(2).padStart(16, '0'))
        .join('')}`
    : `4${ip
        .split('.')
        .map((part) => Number(part).toString(2).padStart(8, '0'))
        .join('')}`;

it('finds the same blocks as a scan, while they are set, lifted, copied and expire', () => {
  const seen = { blocked: 0, allowed: 0, ended: 0, copies: 0 };
  const step = fc.record({ network: cidr, forS: fc.constantFrom(0, 2, 50, 500), client: fc.oneof(ipv4, ipv6) });
  const steps = fc.array(step, { minLength: 400, maxLength: 600, size: 'max' });
  const property = fc.property(steps, fc.integer(), (list, seed) => {
    let table = BlockTable.allocate(0, seed);
    // These times are beyond 2038, and the shared clock is far from them.
    const startMs = 2 ** 31 * 1_000;
    table.clockOffsetMs = startMs;
    const ends = new Map<string, number>();
    for (const [atS, { network, forS, client }] of list.entries()) {
      const nowMs = startMs + atS * 1_000;
      const untilMs = forS === 0 ? 0 : nowMs + forS * 1_000;
      while (!table.set(parseNetwork(network.join('/'))!, untilMs)) {
        table = table.copy(nowMs);
        seen.copies++;
      }
      ends.set(bitsOf(network[0]).slice(0, 1 + network[1]), untilMs);
      const reader = new BlockTable(table.memory);
      for (const ip of [client, network[0]]) {
        const bits = bitsOf(ip);
        const matches = [...ends].filter(([prefix]) => bits.startsWith(prefix));
        const live = matches.flatMap(([prefix, endMs]) => (endMs > nowMs ? prefix.length - 1 : []));
        expect(live.length === 0 ? [-1] : live, ip).toContain(reader.covering(parseNetwork(ip)!, () => atS * 1_000));
        seen[live.length > 0 ? 'blocked' : matches.length > 0 ? 'ended' : 'allowed']++;
      }
    }
  });
  fc.assert(property, { seed: freshSeed(), numRuns: rounds(6, 200), endOnFailure: true });
  for (const [name, count] of Object.entries(seen)) expect(count, name).toBeGreaterThan(0);
});

it('does not take a narrower block for one that covers a network', () => {
  const table = BlockTable.allocate(1, 1);
  table.set(parseNetwork('10.0.0.0/24')!, 1_000);
  const covering = (text: string) => table.covering(parseNetwork(text)!, () => 0);
  expect(['10.0.0.0/16', '10.0.0.0/24', '10.0.0.128/25'].map(covering)).toEqual([-1, 24, 24]);
});

it('formats addresses as the URL parser does, and finds the overlaps that Node.js finds', () => {
  let overlapsCount = 0;
  const property = fc.property(cidr, fc.oneof(ipv4, ipv6), (network, ip) => {
    expect(networkText(parseNetwork(ip)!)).toBe(canonicalIp(ip));
    const overlaps = networksOverlap(parseNetwork(network.join('/'))!, parseNetwork(ip)!);
    expect(overlaps).toBe(contains(network, ip));
    if (overlaps) overlapsCount++;
  });
  fc.assert(property, { seed: freshSeed(), numRuns: rounds(1_000, 20_000) });
  expect(overlapsCount).toBeGreaterThan(0);
});

it.each([
  ['10.1.2.3/32', '10.1.2.3'],
  ['10.1.2.3/16', '10.1.0.0/16'],
  ['::ffff:10.1.2.3', '10.1.2.3'],
  ['::FFFF:a01:203/120', '10.1.2.0/24'],
  ['::ffff:10.1.2.3/95', '::fffe:0:0/95'],
  ['2001:DB8:0:0:1::7/64', '2001:db8::/64'],
  ...['', '10.1.2', '010.1.2.3', '10.1.2.3/33', '10.1.2.3:80', 'fe80::1%eth0', 'a.test'].map((text) => [text, null]),
])('gives %j the canonical form %j', (text, expected) => {
  const network = parseNetwork(text ?? '');
  expect(network && networkText(network)).toBe(expected);
});
