/** Tests the normalization of client addresses. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { addressText, canonicalAddress, clientNetwork } from './address.ts';
import { unmappedBytes } from './cidr.ts';

test.each([
  ['192.0.2.1', '192.0.2.1'],
  ['::ffff:192.0.2.1', '192.0.2.1'],
  ['::FFFF:c000:201', '192.0.2.1'],
  ['0:0:0:0:0:ffff:192.0.2.1', '192.0.2.1'],
  ['2001:DB8:0:0:0:0:0:1', '2001:db8::1'],
  ['fe80::1%eth0', 'fe80::1'],
  ['::1', '::1'],
  ['::', '::'],
  ['not:an:address', 'not:an:address'],
  ['', ''],
])('normalizes %j to %j', (given, expected) => {
  expect(canonicalAddress(given)).toBe(expected);
});

test('normalizes all notations of an IPv6 address to the same string', () => {
  fc.assert(
    fc.property(fc.ipV6(), (ip) => {
      const text = canonicalAddress(ip);
      expect(canonicalAddress(text)).toBe(text);
      expect(unmappedBytes(text)).toEqual(unmappedBytes(ip));
      expect(text).toBe(addressText(unmappedBytes(ip) ?? new Uint8Array()));
    }),
  );
});

test.each([
  ['192.0.2.1', '192.0.2.1'],
  ['::ffff:192.0.2.1', '192.0.2.1'],
  ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2::/64'],
  ['2001:db8:1:2::1', '2001:db8:1:2::/64'],
  ['2001:db8:1:3::1', '2001:db8:1:3::/64'],
  ['::1', '0:0:0:0::/64'],
])('counts client %j as %j', (ip, network) => {
  expect(clientNetwork(ip)).toBe(network);
});
