/** Tests packets that are traversing the rules at the moment when a reload replaces them. */
import { spawnSync } from 'node:child_process';
import type { KernelBackend } from '@flotilla/shared';
import { beforeEach, expect, it } from 'vitest';
import { skipWithoutNftables } from '../testing/nftables.ts';
import { testService } from '../testing/service.ts';
import { returnRules } from './return-rules.ts';
import { rulesetOf, transaction } from './ruleset.ts';
import type { ServedService } from './service-rules.ts';
import { Transition } from './transition.ts';

const CHANGES_COUNT = 40;

/**
 * Counts the packets that would cause a reset: requests delivered to this machine,
 * and responses that are not rewritten.
 */
const NETWORK = `
  ip link add front address 02:00:00:00:00:01 up type veth peer name client; ip link set client up
  ip link add back address 02:00:00:00:00:02 up type veth peer name backend; ip link set backend up
  ip addr add 10.0.0.100/24 dev front; ip addr add 10.2.0.99/24 dev back
  for neighbor in '10.0.0.2 dev front' '10.2.0.1 dev back' '10.2.0.2 dev back'; do
    ip neigh add $neighbor lladdr 02:00:00:00:00:99
  done
  echo 1 > /proc/sys/net/ipv4/ip_forward
  nft -f -
  nft 'add table ip seen; add chain ip seen in { type filter hook input priority 0; }
    add chain ip seen out { type filter hook postrouting priority 999; }
    add rule ip seen in ip daddr 10.0.0.100 counter; add rule ip seen out ip saddr 10.2.0.1 counter
    add rule ip seen out ip saddr 10.0.0.100 counter'
  python3 -c "$FLOOD" & flood=$!
  trap 'kill $flood' EXIT
  until nft list counters | grep -q 'packets [1-9]'; do sleep 0.05; done
  for _ in $(seq ${CHANGES_COUNT / 2}); do echo "$LOWERED" | nft -f -; echo "$RESTORED" | nft -f -; done
  nft list table ip seen`;

const FLOOD = `
import socket, struct
def frame(to, source, target, ports):
    ip = struct.pack('!BBHHHBBH4s4s', 0x45, 0, 40, 1, 0, 64, 6, 0, socket.inet_aton(source), socket.inet_aton(target))
    total = sum(struct.unpack('!10H', ip))
    ip = ip[:10] + struct.pack('!H', ~(total + (total >> 16)) & 0xffff) + ip[12:]
    return bytes.fromhex(to + '0200000000990800') + ip + struct.pack('!HHIIBBHHH', *ports, 1, 1, 0x50, 16, 1000, 0, 0)
client, backend = [socket.socket(socket.AF_PACKET, socket.SOCK_RAW) for _ in range(2)]
client.bind(('client', 0)); backend.bind(('backend', 0))
request = frame('020000000001', '10.0.0.2', '10.0.0.100', (4000, 5432))
answer = frame('020000000002', '10.2.0.1', '10.0.0.2', (9000, 4000))
while True: client.send(request); backend.send(answer)`;

function served(weight: number): ServedService[] {
  const backends = [1, 2].map((slot): KernelBackend => {
    const identity = { id: `b${slot}`, ip: `10.2.0.${slot}`, port: 9000, slot };
    return { ...identity, weight: slot === 1 ? weight : 100, priority: 0, takesNew: true, keepsOpen: true };
  });
  const service = testService({ backends, isRouted: true });
  const paths = backends.map((backend) => ({ ...backend, device: { name: 'back', mac: '02:00:00:00:00:02' } }));
  return [{ service, buckets: new Transition(service, 0).update(service, 0), paths }];
}

function change(weight: number, previous: number | null): string {
  const rulesetWith = (value: number) => rulesetOf(['front', 'back'], served(value), 'alive');
  return (
    transaction('test', rulesetWith(weight), previous === null ? null : rulesetWith(previous)) +
    returnRules('test', served(weight))
  );
}

beforeEach(skipWithoutNftables);

it('lets no packet bypass the rules while they are reloaded', () => {
  const { stdout, stderr } = spawnSync('unshare', ['-n', 'sh', '-ec', NETWORK], {
    input: change(100, null),
    env: { ...process.env, FLOOD, LOWERED: change(10, 100), RESTORED: change(100, 10) },
    encoding: 'utf8',
  });
  expect(stderr).toBe('');
  const [requests, unchanged, changed] = [...stdout.matchAll(/packets (\d+)/g)].map(([, count]) => Number(count));
  expect({ requests, unchanged }).toEqual({ requests: 0, unchanged: 0 });
  expect(changed).toBeGreaterThan(CHANGES_COUNT);
});
