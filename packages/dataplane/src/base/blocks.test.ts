/** Tests that a proxy thread recognizes a blocked client in each form in which sockets and proxies report it. */
import { expect, it } from 'vitest';
import { BlockTable, parseNetwork } from '@flotilla/shared';
import { Blocks } from './blocks.ts';

it('matches plain, mapped and scoped addresses, except those of nodes', () => {
  const table = BlockTable.allocate(3, 1);
  for (const text of ['203.0.113.0/24', '2001:db8::/64', 'fe80::7']) table.set(parseNetwork(text)!, 4e12);
  const blocks = new Blocks(table.memory, ['203.0.113.1', '2001:db8::1']);
  const blocked = ['203.0.113.255', '::ffff:203.0.113.7', '::ffff:cb00:7107', '2001:db8::2', 'fe80::7%eth0.1'];
  const allowed = ['203.0.114.0', '203.0.113.1', '::ffff:203.0.113.1', '2001:db8:0::1', '::ffff:1:203.0.113.7'];
  expect([...blocked, ...allowed].filter((ip) => blocks.has(ip))).toEqual(blocked);
});
