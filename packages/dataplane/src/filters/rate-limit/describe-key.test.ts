/** Tests how limited keys are shown, and that secrets stay hidden. */
import type { FilterConfigOf } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { describeClient, describeHeader } from './describe-key.ts';

it.each([
  ['a', ''],
  ['elevenchars', ''],
  ['twelve-chars', 'twe'],
  [`sk_live_${'x'.repeat(20_000)}`, 'sk_live_'],
  ['\xe9\tx'.repeat(4), '??x'],
])('shows at most a quarter of a header value (%#)', (value, prefix) => {
  expect(describeHeader(value).value).toBe(prefix);
});

it('hashes the bytes of a header value as sha256sum does', () => {
  expect(describeHeader('abc').sha256).toBe('ba7816bf8f01');
  expect(describeHeader(Buffer.from('é').toString('latin1')).sha256).toBe('4a99557e4033');
});

it.each([
  ['10.1.3.4', 32, 64, '10.1.3.4'],
  ['::ffff:10.1.3.4', 23, 64, '10.1.2.0/23'],
  ['10.1.3.4', 0, 64, '0.0.0.0/0'],
  ['FD00:0:0:1:2::3', 32, 64, 'fd00:0:0:1::/64'],
  ['fd00:0:0:1ff::3', 32, 57, 'fd00:0:0:180::/57'],
  ['fd00:0::3', 32, 128, 'fd00::3'],
  ['not an address', 32, 64, 'unknown'],
])('shows the client %s with the prefixes /%i and /%i as %s', (ip, ipv4PrefixBits, ipv6PrefixBits, expected) => {
  const config = { ipv4PrefixBits, ipv6PrefixBits } as FilterConfigOf<'rate-limit'>;
  expect(describeClient(ip, config).value).toBe(expected);
});
