/** Tests that the kernel accepts the rules of the kernel engine, and how they treat packets. */
import { spawnSync } from 'node:child_process';
import { beforeEach, describe, expect, it } from 'vitest';
import { skipWithoutNftables } from '../testing/nftables.ts';
import { ALL_KINDS, served } from '../testing/served-service.ts';
import { returnRules } from './return-rules.ts';
import { removal, rulesetOf, transaction } from './ruleset.ts';

const TABLE = 'flotilla_n1_kernel';

/** Loads rules in a new network namespace, where they cannot affect the host. */
function load(rules: string, then = 'true'): ReturnType<typeof spawnSync> {
  return spawnSync('unshare', ['-n', 'sh', '-ec', `ip link set lo up; nft -f -; ${then}`], {
    input: rules,
    encoding: 'utf8',
  });
}

beforeEach(skipWithoutNftables);

describe('the rules of the kernel engine', () => {
  it('loads, replaces and removes the rules for every kind of listener', () => {
    const all = rulesetOf(['lo'], ALL_KINDS, 'alive');
    const none = rulesetOf(['lo'], [served({ backends: [] })], 'alive');
    const first = transaction(TABLE, all, null);
    const steps = [
      first,
      transaction(TABLE, all, all),
      transaction(TABLE, none, all),
      transaction(TABLE, all, none),
      first,
    ];
    expect(load(steps.join(''))).toMatchObject({ status: 0, stderr: '' });
    expect(load(returnRules(TABLE, ALL_KINDS) + returnRules(TABLE, []), 'nft list ruleset')).toMatchObject({
      status: 0,
      stderr: '',
      stdout: '',
    });
    expect(
      load(`${first}${transaction(TABLE, none, all)}${removal(TABLE).join('\n')}\n`, 'nft list ruleset'),
    ).toMatchObject({ status: 0, stdout: '' });
  });

  it("lets a gateway's stateful firewall accept the responses to its own health checks", () => {
    const firewall = `table ip firewall { chain in { type filter hook input priority 0; policy drop;
      ct state established accept; }; }\n`;
    const check = `
      unshare -n sleep 120 & other=$!
      trap 'kill $other' EXIT
      until [ "$(readlink /proc/$other/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do :; done
      ip link add back up type veth peer name eth0 netns $other; ip addr add 10.0.0.9/24 dev back
      nsenter --target $other --net sh -ec 'ip addr add 10.0.0.1/24 dev eth0; ip link set eth0 up'
      timeout 20 bash -c 'exec 3<>/dev/tcp/10.0.0.1/5432'`;
    expect(load(returnRules(TABLE, [served({ isRouted: true })]) + firewall, check).stderr).toContain('refused');
  });

  it('leaves VLAN-tagged packets to the VLAN interface', () => {
    const send = `
import socket, struct, sys
mac = bytes.fromhex(sys.argv[1].replace(':', ''))
def send(tag):
    ip = struct.pack('!BBHHHBBH4s4s', 0x45, 0, 40, 1, 0, 64, 6, 0, bytes([10, 0, 0, 2]), bytes([10, 0, 0, 100]))
    total = sum(struct.unpack('!10H', ip))
    ip = ip[:10] + struct.pack('!H', ~(total + (total >> 16)) & 0xffff) + ip[12:]
    tcp = struct.pack('!HHIIBBHHH', 4000, 5432, 1, 0, 0x50, 2, 1000, 0, 0)
    link.send(mac + mac[::-1] + tag + struct.pack('!H', 0x800) + ip + tcp)
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
link.bind(('near', 0))
for id in [0, 7]: send(struct.pack('!HH', 0x8100, id))
send(b'')`;
    const script = `
      ip link add far address 02:00:00:00:00:10 type veth peer name near; ip link set far up; ip link set near up
      nft -f -
      python3 -c "${send}" 02:00:00:00:00:10
      sleep 0.2; nft list counters | grep -c 'packets 2'`;
    const text = transaction(TABLE, rulesetOf(['far'], [served()], 'alive'), null);
    const { stdout, stderr } = spawnSync('unshare', ['-n', 'sh', '-ec', script], { input: text, encoding: 'utf8' });
    // Two counters must match: the backend's packets and its new connections.
    expect(stdout, stderr).toBe('2\n');
  });

  it('forwards established connections that arrive on a bridge while all backends are draining', () => {
    const send = `
import socket
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
link.bind(('near', 0))
ip, ack = '45000028 00010000 4006666a 0a000002 0a000064', '0fa01538 00000001 00000001 501003e8 00000000'
link.send(bytes.fromhex('020000000010 020000000099 0800' + ip + ack))`;
    const script = `
      ip link add lan address 02:00:00:00:00:10 up type bridge
      ip link add far master lan up type veth peer name near; ip link set near up
      until bridge link | grep -q forwarding; do sleep 0.05; done
      nft -f -
      python3 -c "${send}"
      nft list counters | grep -c 'packets 1'`;
    const backends = served().service.backends.map((backend) => ({ ...backend, takesNew: false }));
    const input = transaction(TABLE, rulesetOf(['lan'], [served({ backends })], 'alive'), null);
    const { stdout, stderr } = spawnSync('unshare', ['-n', 'sh', '-ec', script], { input, encoding: 'utf8' });
    expect(stdout, stderr).toBe('1\n');
  });

  it('resets connections if no backend is available, instead of dropping them', () => {
    const rules = (['10.0.0.100', 'fd00::100'] as const).map((ip) =>
      served({ addresses: [ip], isV6: ip[0] === 'f', backends: [] }),
    );
    const client = `
      unshare -n sleep 120 & other=$!
      until [ "$(readlink /proc/$other/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do :; done
      on() { nsenter --target $other --net "$@"; }
      ip link set eth0 netns $other
      on ip addr add 10.0.0.2/24 dev eth0; on ip addr add fd00::2/64 dev eth0 nodad; on ip link set eth0 up
      try() { on timeout 30 bash -c "exec 3<>/dev/tcp/$1/5432" 2>&1 | grep -q refused && echo refused || echo silent; }
      try 10.0.0.100; try fd00::100; kill $other`;
    const own = `ip link add far type veth peer name eth0; ip link set far up
      ip addr add 10.0.0.100/24 dev far; ip addr add fd00::100/64 dev far nodad`;
    // A local listener on the same port, which clients must not reach while there are no backends.
    const listen = `'${process.execPath}' -e "require('node:net').createServer().listen(5432)" & server=$!
      trap 'kill $server' EXIT; until ss -Hltn | grep -q 5432; do sleep 0.05; done`;
    const loaded = `${own}; ${listen}; nft -f -; ${client}`;
    const text = transaction(TABLE, rulesetOf(['far'], rules, 'alive'), null);
    const { stdout, stderr } = spawnSync('unshare', ['-n', 'sh', '-ec', loaded], { input: text, encoding: 'utf8' });
    expect(stdout, stderr).toBe('refused\nrefused\n');
  });
});
