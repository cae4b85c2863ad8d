/**
 * Tests the ring along which nodes forward packets of unknown anycast connections.
 * `path-mtu.test.ts` sends real packets.
 */
import { expect, test } from 'vitest';
import { ringOf } from './ecmp-forwarding.ts';

const peer = (id: string, host: string) => ({ id, url: `http://${host}:7400` });
const link = { index: 2, name: 'eth0', mac: '02:00:00:00:00:01', isUp: true, hasIpv6: true };
const machine = {
  links: [link],
  networks: [
    { ip: '10.0.0.9', prefix: 24, linkName: 'eth0' },
    { ip: 'fd00::9', prefix: 64, linkName: 'eth0' },
  ],
};

test('links each node of the ring to the next one, and the last to the first', () => {
  const all = [peer('n1', '10.0.0.1'), peer('n2', '10.0.0.2'), peer('n3', '[fd00::3]')];
  const nextOf = (node: string) => ringOf({ node, peers: all.filter(({ id }) => id !== node) }, machine)?.next;
  expect(['n1', 'n2', 'n3'].map(nextOf)).toEqual(['10.0.0.2', 'fd00::3', '10.0.0.1']);
});

test('excludes peers from the ring if they are on another network or addressed by host name', () => {
  const peers = [peer('n2', '10.9.0.2'), peer('n3', 'node-3.internal')];
  expect(ringOf({ node: 'n1', peers }, machine)).toBeNull();
  expect(ringOf({ node: 'n1', peers: [...peers, peer('n4', '10.0.0.4')] }, machine)).toEqual({
    size: 2,
    next: '10.0.0.4',
    link,
  });
});
