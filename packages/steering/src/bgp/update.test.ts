/** Compares UPDATE messages byte for byte with the RFC formats. The long tests send them to real routers. */
import { addressBytes } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { MESSAGE_MAX_BYTES } from './limits.ts';
import { readMessages } from './messages.ts';
import { markForRefresh, routeChanges } from './routes.ts';
import { announce, endOfRib, familyOfIp, withdraw } from './update.ts';

const attrs = {
  asn: 65_010,
  internal: false,
  fourByteAsn: true,
  communities: [],
  med: null,
  localPreference: 100,
  prependCount: 0,
};

function bodies(messages: readonly Buffer[]): string[] {
  return messages.map((bytes) => bytes.subarray(19).toString('hex'));
}

test('encodes IPv4 announcements, withdrawals and End-of-RIB', () => {
  const origin = '40010100';
  const path = '400206' + '0201' + '0000fdf2';
  const hop = '400304' + '0a000001';
  expect(bodies(announce(['10.9.0.1'], '10.0.0.1', attrs))).toEqual([
    '0000' + '0014' + origin + path + hop + '20' + '0a090001',
  ]);
  expect(bodies(withdraw(['10.9.0.1'], 'ipv4'))).toEqual(['0005' + '20' + '0a090001' + '0000']);
  expect(bodies([endOfRib('ipv4')])).toEqual(['00000000']);
});

test('encodes IPv6 routes in multiprotocol attributes', () => {
  const [body = ''] = bodies(announce(['fd00::9'], 'fd00::1', attrs));
  const hop = 'fd000000000000000000000000000001';
  expect(body).toContain('800e26' + '000201' + '10' + hop + '00' + '80' + 'fd000000000000000000000000000009');
  expect(bodies(withdraw(['fd00::9'], 'ipv6'))).toEqual([
    '0000' + '0017' + '800f14' + '000201' + '80' + 'fd000000000000000000000000000009',
  ]);
  expect(bodies([endOfRib('ipv6')])).toEqual(['0000' + '0006' + '800f03' + '000201']);
});

test('encodes communities, and a local preference of 0 for graceful shutdown over iBGP', () => {
  const [body = ''] = bodies(
    announce(['10.9.0.1'], '10.0.0.1', { ...attrs, internal: true, communities: ['65535:0', '65010:1:4294967295'] }),
  );
  expect(body).toContain('400200');
  expect(body).toContain('400504' + '00000000');
  expect(body).toContain('c00804' + 'ffff0000');
  expect(body).toContain('c0200c' + '0000fdf2' + '00000001' + 'ffffffff');
});

test('sends AS_TRANS and AS4_PATH to a neighbor without 4-byte AS numbers', () => {
  const [body = ''] = bodies(announce(['10.9.0.1'], '10.0.0.1', { ...attrs, asn: 4_200_000_001, fourByteAsn: false }));
  expect(body).toContain('400204' + '0201' + '5ba0');
  expect(body).toContain('c01106' + '0201' + 'fa56ea01');
});

test('splits many prefixes into UPDATE messages within the size limit', () => {
  const ips = Array.from({ length: 256 }, (_, at) => `fd00::${at.toString(16)}`);
  const communities = Array.from({ length: 32 }, (_, at) => `65010:1:${at}`);
  const groups = [announce(ips, 'fd00::1', { ...attrs, communities }), withdraw(ips, 'ipv6')];
  for (const group of groups) {
    const all = Buffer.concat(group);
    expect(
      ips.filter((ip) => !all.includes(Buffer.from([128, ...addressBytes(ip)]))),
      'missing prefixes',
    ).toEqual([]);
  }
  for (const bytes of groups.flat()) {
    expect(bytes.length).toBeLessThanOrEqual(MESSAGE_MAX_BYTES);
    expect(readMessages(bytes)).toMatchObject({ messages: [{ type: 'update' }], error: null });
  }
});

test('converts compressed, full and IPv4-embedded IPv6 addresses to bytes', () => {
  const hex = (ip: string): string => Buffer.from(addressBytes(ip)).toString('hex');
  expect(hex('::')).toBe('0'.repeat(32));
  expect(hex('fd00::')).toBe('fd00'.padEnd(32, '0'));
  expect(hex('64:ff9b::10.0.0.1')).toBe('0064ff9b00000000000000000a000001');
  expect(hex('1:2:3:4:5:6:7:8')).toBe('00010002000300040005000600070008');
});

test('encodes MED, local preference and a prepended path', () => {
  const tuned = { ...attrs, med: 0, localPreference: 200, prependCount: 2 };
  const [origin, hop, med, network] = ['40010100', '4003040a000001', '80040400000000', '200a090001'];
  expect(bodies(announce(['10.9.0.1'], '10.0.0.1', tuned))).toEqual([
    '00000023' + origin + '40020e0203' + '0000fdf2'.repeat(3) + hop + med + network,
  ]);
  expect(bodies(announce(['10.9.0.1'], '10.0.0.1', { ...tuned, internal: true }))).toEqual([
    '0000001c' + origin + '400200' + hop + med + '400504000000c8' + network,
  ]);
});

test('encodes an IPv4 route with a link-local next hop (RFC 8950)', () => {
  const [body = ''] = bodies(announce(['10.9.0.1'], 'fe80::1', attrs));
  expect(body).toContain('800e2a' + '000101' + '20' + 'fe800000000000000000000000000001'.repeat(2) + '00200a090001');
  expect(body).not.toContain('400304');
});

const route = (ip: string, leaving = false) => ({ ip, family: familyOfIp(ip), leaving });

test('sends only the routes that have changed', () => {
  const hops = { ipv4: '10.0.0.1', ipv6: null };
  const first = routeChanges(new Map(), [route('10.9.0.1'), route('10.9.0.2'), route('fd00::1')], hops, attrs);
  expect([...first.sent.keys()]).toEqual(['10.9.0.1', '10.9.0.2']);
  expect(first.messages).toEqual(announce(['10.9.0.1', '10.9.0.2'], '10.0.0.1', attrs));
  expect(routeChanges(first.sent, [route('10.9.0.1'), route('10.9.0.2')], hops, attrs).messages).toEqual([]);
  const last = routeChanges(first.sent, [route('10.9.0.2', true)], hops, attrs);
  const leaving = { ...attrs, communities: ['65535:0'] };
  expect(last.messages).toEqual([...withdraw(['10.9.0.1'], 'ipv4'), ...announce(['10.9.0.2'], '10.0.0.1', leaving)]);
});

test('announces a route again if its next hop changes, and withdraws it if there is none', () => {
  const routes = [route('10.9.0.1'), route('fd99::1')];
  const { sent } = routeChanges(new Map(), routes, { ipv4: '10.0.0.1', ipv6: 'fd00::1' }, attrs);
  const withHop = (ipv6: string | null) => routeChanges(sent, routes, { ipv4: '10.0.0.1', ipv6 }, attrs).messages;
  expect(withHop('fd00::2')).toEqual(announce(['fd99::1'], 'fd00::2', attrs));
  expect(withHop(null)).toEqual(withdraw(['fd99::1'], 'ipv6'));
  const refreshed = routeChanges(markForRefresh(sent, ['ipv4']), routes, { ipv4: '10.0.0.1', ipv6: 'fd00::1' }, attrs);
  expect(refreshed.messages).toEqual(announce(['10.9.0.1'], '10.0.0.1', attrs));
});
