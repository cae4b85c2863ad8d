/** UPDATE messages byte for byte, as the RFCs write them down. Real routers read them in the long tests. */
import { expect, test } from 'vitest';
import { MESSAGE_MAX_BYTES } from './limits.ts';
import { readMessages } from './messages.ts';
import { routeChanges } from './routes.ts';
import { announce, endOfRoutes, familyOfIp, ipBytes, withdraw } from './update.ts';

const terms = { asn: 65_010, internal: false, wide: true, communities: [] };

function bodies(messages: readonly Buffer[]): string[] {
  return messages.map((bytes) => bytes.subarray(19).toString('hex'));
}

test('IPv4 addresses', () => {
  const origin = '40010100';
  const path = '400206' + '0201' + '0000fdf2';
  const hop = '400304' + '0a000001';
  expect(bodies(announce(['10.9.0.1'], '10.0.0.1', terms))).toEqual([
    '0000' + '0014' + origin + path + hop + '20' + '0a090001',
  ]);
  expect(bodies(withdraw(['10.9.0.1'], 'ipv4'))).toEqual(['0005' + '20' + '0a090001' + '0000']);
  expect(bodies([endOfRoutes('ipv4')])).toEqual(['00000000']);
});

test('IPv6 addresses stand in attributes of their own', () => {
  const [body = ''] = bodies(announce(['fd00::9'], 'fd00::1', terms));
  const hop = 'fd000000000000000000000000000001';
  expect(body).toContain('800e26' + '000201' + '10' + hop + '00' + '80' + 'fd000000000000000000000000000009');
  expect(bodies(withdraw(['fd00::9'], 'ipv6'))).toEqual([
    '0000' + '0017' + '800f14' + '000201' + '80' + 'fd000000000000000000000000000009',
  ]);
  expect(bodies([endOfRoutes('ipv6')])).toEqual(['0000' + '0006' + '800f03' + '000201']);
});

test('communities, and the preference within an AS', () => {
  const [body = ''] = bodies(
    announce(['10.9.0.1'], '10.0.0.1', { ...terms, internal: true, communities: ['65535:0', '65010:1:4294967295'] }),
  );
  expect(body).toContain('400200');
  expect(body).toContain('400504' + '00000000');
  expect(body).toContain('c00804' + 'ffff0000');
  expect(body).toContain('c0200c' + '0000fdf2' + '00000001' + 'ffffffff');
});

test('a neighbor with 2-byte AS numbers gets the real one beside the path', () => {
  const [body = ''] = bodies(announce(['10.9.0.1'], '10.0.0.1', { ...terms, asn: 4_200_000_001, wide: false }));
  expect(body).toContain('400204' + '0201' + '5ba0');
  expect(body).toContain('c01106' + '0201' + 'fa56ea01');
});

test('many addresses fit into messages of the permitted length', () => {
  const ips = Array.from({ length: 256 }, (_, at) => `fd00::${at.toString(16)}`);
  const communities = Array.from({ length: 32 }, (_, at) => `65010:1:${at}`);
  const groups = [announce(ips, 'fd00::1', { ...terms, communities }), withdraw(ips, 'ipv6')];
  for (const group of groups) {
    const all = Buffer.concat(group);
    expect(
      ips.filter((ip) => !all.includes(Buffer.from([128, ...ipBytes(ip)]))),
      'missing prefixes',
    ).toEqual([]);
  }
  for (const bytes of groups.flat()) {
    expect(bytes.length).toBeLessThanOrEqual(MESSAGE_MAX_BYTES);
    expect(readMessages(bytes)).toMatchObject({ messages: [{ type: 'update' }], fault: null });
  }
});

test('IPv6 addresses in all their forms', () => {
  const hex = (ip: string): string => Buffer.from(ipBytes(ip)).toString('hex');
  expect(hex('::')).toBe('0'.repeat(32));
  expect(hex('fd00::')).toBe('fd00'.padEnd(32, '0'));
  expect(hex('64:ff9b::10.0.0.1')).toBe('0064ff9b00000000000000000a000001');
  expect(hex('1:2:3:4:5:6:7:8')).toBe('00010002000300040005000600070008');
});

test('a neighbor is told what changed and nothing else', () => {
  const route = (ip: string, leaving = false) => ({ ip, family: familyOfIp(ip), leaving });
  const towards = { terms, hops: { ipv4: '10.0.0.1', ipv6: null }, isFirst: false };
  const first = routeChanges(new Map(), [route('10.9.0.1'), route('10.9.0.2'), route('fd00::1')], towards);
  expect([...first.told.keys()]).toEqual(['10.9.0.1', '10.9.0.2']);
  expect(first.messages).toEqual(announce(['10.9.0.1', '10.9.0.2'], '10.0.0.1', terms));
  expect(routeChanges(first.told, [route('10.9.0.1'), route('10.9.0.2')], towards).messages).toEqual([]);
  const last = routeChanges(first.told, [route('10.9.0.2', true)], towards);
  const leaving = { ...terms, communities: ['65535:0'] };
  expect(last.messages).toEqual([...withdraw(['10.9.0.1'], 'ipv4'), ...announce(['10.9.0.2'], '10.0.0.1', leaving)]);
});
