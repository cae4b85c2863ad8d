/** Tests the kernel's connection limits with a real client and server in separate network namespaces. */
import { spawnSync } from 'node:child_process';
import type { KernelService } from '@flotilla/shared';
import { beforeEach, describe, expect, it } from 'vitest';
import { skipWithoutNftables } from '../testing/nftables.ts';
import { testService } from '../testing/service.ts';
import { bucketsOf } from './buckets.ts';
import { rulesetOf, transaction } from './ruleset.ts';

/** Sets up the network. The script's own namespace is the balancer, which also routes the backend's responses. */
const NETWORK = `
  machine() {
    unshare -n sleep 50 & pid=$!
    until [ "$(readlink /proc/$pid/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do :; done
    ip link add $1 up type veth peer name eth0 netns $pid; ip addr add $2.1/24 dev $1
    nsenter -t $pid -n sh -ec "ip addr add $2.2/24 dev eth0; ip link set eth0 up; ip route add default via $2.1"
  }
  trap 'kill $client $backend $server' EXIT
  machine front 10.1.0; client=$pid
  machine back 10.2.0; backend=$pid
  echo 1 > /proc/sys/net/ipv4/ip_forward
  for dev in all back; do echo 0 > /proc/sys/net/ipv4/conf/$dev/rp_filter; done
  nsenter -t $backend -n sh -ec 'ip link set lo up; ip addr add 10.0.0.100/32 dev lo'
  nft -f -
  nsenter -t $backend -n "$NODE" -e "$SERVER" & server=$!
  until nsenter -t $backend -n ss -Hltn | grep -q 5432; do sleep 0.05; done
  BALANCER=$$ nsenter -t $client -n "$NODE" --input-type=module -e "$CLIENT"`;

const SERVER = `
  const udp = dgram.createSocket('udp4', (bytes, from) => udp.send(bytes, from.port, from.address));
  udp.bind(5432, '10.0.0.100', () => net.createServer((c) => c.on('error', () => {}).pipe(c)).listen(5432));`;

const HELPERS = `
  import { execSync } from 'node:child_process';
  import { createSocket } from 'node:dgram';
  import { once } from 'node:events';
  import { connect } from 'node:net';
  setTimeout(() => process.exit(1), 30_000);
  const nft = (command) => String(execSync('nsenter -t $BALANCER -n nft ' + command));
  const limited = () => Number(/_limited {\\s+packets (\\d+)/.exec(nft('list counters'))[1]);
  const echo = (socket) => once((socket.write('x'), socket), 'data').then(() => socket);
  const open = () => echo(connect(5432, '10.0.0.100'));
  const attempt = async (begin) => {
    const before = limited();
    let isServed = false;
    const served = begin().finally(() => (isServed = true));
    while (!isServed && limited() === before) await new Promise((resolve) => setTimeout(resolve, 10));
    console.log(isServed ? 'served' : 'waits');
    return { served };
  };`;

function run(more: Partial<KernelService>, client: string): string {
  const backend = { id: 'b1', ip: '10.2.0.2', port: 5432, slot: 1, weight: 1, priority: 0 };
  const service = testService({ backends: [{ ...backend, takesNew: true, keepsOpen: true }], ...more });
  const paths = [{ ...backend, device: { name: 'back', mac: '02:00:00:00:00:01' } }];
  const served = { service, buckets: bucketsOf(service.backends, null), paths };
  const { stdout, stderr } = spawnSync('unshare', ['-n', 'sh', '-ec', NETWORK], {
    input: transaction('test', rulesetOf(['front'], [served], 'alive'), null),
    env: { ...process.env, NODE: process.execPath, SERVER, CLIENT: `${HELPERS}${client}; process.exit()` },
    encoding: 'utf8',
  });
  return (stdout + stderr).trim().replaceAll('\n', ', ');
}

beforeEach(skipWithoutNftables);

describe('kernel connection limits', () => {
  it.each([{ maxConnections: 2 }, { maxPerBackend: 2, maxConnections: 10 }])(
    'delays a new connection until another one closes, with the limits %j',
    (limits) => {
      const client = `
      const [first, second] = [await open(), await open()];
      const third = await attempt(open);
      first.end();
      await third.served;
      const fourth = await attempt(open);
      second.resetAndDestroy();
      await fourth.served;
      console.log('all served')`;
      expect(run(limits, client)).toBe('waits, waits, all served');
    },
  );

  it('keeps connections taken over from another node, and counts them up to the limit', () => {
    const client = `
      const forget = () => nft('flush set netdev test l_db_v4_max_1');
      const first = await open();
      forget();
      const second = await open();
      forget();
      for (const socket of [first, second]) await attempt(() => echo(socket));
      await attempt(open)`;
    expect(run({ maxConnections: 1 }, client)).toBe('served, served, waits');
  });

  it('drops datagrams from new clients at the limit, and passes those from known clients', () => {
    const client = `
      const [first, second] = [createSocket('udp4'), createSocket('udp4')];
      for (const socket of [first, second, first])
        await attempt(() => once((socket.send('x', 5432, '10.0.0.100'), socket), 'message'))`;
    expect(run({ protocol: 'udp', maxPerBackend: 1 }, client)).toBe('served, waits, served');
  });
});
