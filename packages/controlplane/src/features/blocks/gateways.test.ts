/** Finds the gateway of a container in the files of the kernel, and demands `force` to block it. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type Network, networkText } from '@flotilla/shared';
import { TestLog } from '../../state-machine/testing/log.ts';
import { parseNetworks, refuseRisky } from './checks.ts';
import { containerGateways, withGateway } from './gateways.ts';

const ANY = '0'.repeat(32);
const IN_CONTAINER = {
  '.dockerenv': '',
  'proc/net/route': `Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask
eth0\t00000000\t010012AC\t0003\t0\t0\t0\t00000000
eth0\t000012AC\t00000000\t0001\t0\t0\t0\t0000FFFF
`,
  'proc/net/ipv6_route': `${ANY} 00 ${ANY} 00 fd000000000000000000000000000001 00000400 00000001 00000000 00000003     eth0
${ANY} 00 ${ANY} 00 ${ANY} ffffffff 00000001 00000000 00200200       lo
`,
  'sys/class/net/eth0/ifindex': '7\n',
  'sys/class/net/eth0/iflink': '8\n',
};

function gatewaysWith(changes: Record<string, string | null> = {}): Network[] {
  const root = mkdtempSync(join(tmpdir(), 'flotilla-gateways-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries<string | null>({ ...IN_CONTAINER, ...changes })) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    if (text !== null) writeFileSync(join(root, path), text);
  }
  return containerGateways(root);
}

it.each([
  ['in a container', {}, ['172.18.0.1', 'fd00::1']],
  ['without IPv6', { 'proc/net/ipv6_route': null }, ['172.18.0.1']],
  ['outside a container', { '.dockerenv': null }, []],
  ['in the network of the host', { 'sys/class/net/eth0/iflink': '7\n' }, []],
])('finds the gateways of a node %s', (_, changes, expected) => {
  expect(gatewaysWith(changes).map(networkText)).toEqual(expected);
});

it('recognizes the gateway among clients, and demands force to block it or its network', () => {
  const [gateways, { state }] = [gatewaysWith(), new TestLog()];
  const hiding = ['172.18.0.1', '172.18.0.0/24', 'fd00::/64'];
  expect(withGateway([...hiding, '172.18.0.5'], gateways)).toEqual(hiding);
  for (const text of hiding)
    expect(() => refuseRisky(state, parseNetworks([text]), gateways), text).toThrow('would lock out many clients');
  expect(() => refuseRisky(state, parseNetworks(['172.18.0.5']), gateways)).not.toThrow();
});
