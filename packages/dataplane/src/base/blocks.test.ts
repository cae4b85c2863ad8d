/** Tests that a proxy thread recognizes a blocked client in each form in which sockets and proxies report it. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { BlockTable, parseNetwork } from '@flotilla/shared';
import { freshSeed, rounds } from '@flotilla/shared/testing';
import { Blocks } from './blocks.ts';

it('matches plain, mapped and scoped addresses, except those of nodes', () => {
  const table = BlockTable.allocate(3, 1);
  for (const text of ['203.0.113.0/24', '2001:db8::/64', 'fe80::7']) table.set(parseNetwork(text)!, 4e12);
  const blocks = new Blocks(table.memory, ['203.0.113.1', '2001:db8::1']);
  const blocked = ['203.0.113.255', '::ffff:203.0.113.7', '::ffff:cb00:7107', '2001:db8::2', 'fe80::7%eth0.1'];
  const allowed = ['203.0.114.0', '203.0.113.1', '::ffff:203.0.113.1', '2001:db8:0::1', '::ffff:1:203.0.113.7'];
  expect([...blocked, ...allowed].filter((ip) => blocks.has(ip))).toEqual(blocked);
});

it('reads each spelling of an address as the control thread does', () => {
  const spellings = { gap: 0, suffix: 0 };
  const property = fc.property(fc.oneof(fc.ipV4(), fc.ipV6()), fc.boolean(), (text, isUpperCase) => {
    const ip = isUpperCase ? text.toUpperCase() : text;
    const table = BlockTable.allocate(1, 1);
    table.set(parseNetwork(ip)!, 4e12);
    expect(new Blocks(table.memory, []).has(ip)).toBe(true);
    if (ip.includes('::')) spellings.gap++;
    if (ip.includes(':') && ip.includes('.')) spellings.suffix++;
  });
  const examples = ['::', '::1', '1::', '1:2:3:4:5:6:7::'].map((ip): [string, boolean] => [ip, false]);
  fc.assert(property, { seed: freshSeed(), numRuns: rounds(500, 10_000), examples });
  expect(Math.min(spellings.gap, spellings.suffix)).toBeGreaterThan(10);
});
