/** The rules by which connections outlive the move of their address, as text, and as the kernel takes them. */
import { spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { ruleset } from './handover.ts';

const links = { link: '02:00:00:00:00:01', formerLink: '02:00:00:00:00:02' };
const moves = {
  left: [
    { address: '10.0.0.100/24', own: '10.0.0.1' },
    { address: 'fd00::100/64', own: '0.0.0.0' },
  ],
  adopted: [
    { address: '10.0.0.101/24', device: 'lo', ...links },
    { address: 'fd00::101/64', device: 'lo', ...links },
  ],
  isClosing: false,
};
const NOTHING = { left: [], adopted: [], isClosing: false };

/** In a network of its own, where rules of a test harm nobody. */
function load(rules: string, then = 'true'): ReturnType<typeof spawnSync> {
  return spawnSync('unshare', ['-n', 'sh', '-ec', `nft -f -; ${then}`], { input: rules, encoding: 'utf8' });
}
const isPossible = load('').status === 0;
if (!isPossible) console.log('no root or no nftables here: the rules are not loaded');

describe('rules of a handover', () => {
  it('answer no question for an address that was given back, and pass on what is not ours', () => {
    const rules = ruleset('flotilla_n1', moves);
    expect(rules).toContain('arp daddr ip 10.0.0.100 drop');
    expect(rules).not.toContain('ip fd00');
    expect(rules).toContain('arp saddr ip 10.0.0.100 arp saddr ip set 10.0.0.1');
    expect(rules).toContain(`ip daddr 10.0.0.101 meta l4proto tcp ether saddr set ${links.link}`);
    // Each packet keeps its connection known, not only the first one.
    const flow = 'ip saddr . tcp sport';
    expect(rules).toContain(`${flow} @own_10_0_0_101_24 update @own_10_0_0_101_24 { ${flow} } accept`);
    expect(rules).toContain('ip6 daddr fd00::101 tcp flags & (syn | ack) == syn update @own_fd00__101_64');
  });

  it('are gone when nothing moves', () => {
    expect(ruleset('flotilla_n1', NOTHING)).not.toContain('{');
  });

  it.runIf(isPossible)('are what the kernel takes, again and again', () => {
    const once = ruleset('flotilla_n1', moves);
    expect(load(`${once}${once}${ruleset('flotilla_n1', NOTHING)}`)).toMatchObject({
      status: 0,
      stderr: '',
    });
  });

  it.runIf(isPossible)('let clients try again that reach a node which has closed its listeners', () => {
    const connect = `ip link set lo up; ip addr add fd00::100/64 dev lo nodad; ip addr add 10.0.0.100/24 dev lo
      try() { timeout 0.8 bash -c "exec 3<>/dev/tcp/$1/80" 2>&1 | grep -q refused && echo refused || echo silent; }
      try 10.0.0.100; try fd00::100`;
    expect(load(ruleset('flotilla_n1', moves), connect).stdout).toBe('refused\nrefused\n');
    expect(load(ruleset('flotilla_n1', { ...moves, isClosing: true }), connect).stdout).toBe('silent\nsilent\n');
    const opened = ruleset('flotilla_n1', { ...moves, isClosing: true }) + ruleset('flotilla_n1', moves);
    expect(load(opened, connect).stdout).toBe('refused\nrefused\n');
  });

  it.runIf(isPossible)('forget no connection when another address moves, and all when the same one comes again', () => {
    const connection = 'add element netdev flotilla_n1 own_10_0_0_101_24 { 192.0.2.1 . 4000 }\n';
    const first = `${ruleset('flotilla_n1', moves)}${connection}`;
    const after = (fresh: string) =>
      load(`${first}${ruleset('flotilla_n1', moves, [fresh])}`, 'nft list ruleset').stdout;
    expect(after('fd00::101/64')).toContain('192.0.2.1 . 4000');
    expect(after('10.0.0.101/24')).not.toContain('192.0.2.1 . 4000');
  });

  it.runIf(isPossible)('let the former holder ask its neighbours without drawing them back', () => {
    const send = `const socket = require('node:dgram').createSocket('udp4');
      socket.bind(0, '10.0.0.100', () => socket.send('hello', 9, '10.0.0.2', () => socket.close()));`;
    const neighbour = `
      unshare -n sleep 20 & other=$!
      until [ "$(readlink /proc/$other/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do :; done
      on() { nsenter --target $other --net "$@"; }
      ip link add eth0 type veth peer name eth0 netns $other
      ip addr add 10.0.0.1/24 dev eth0; on ip addr add 10.0.0.2/24 dev eth0
      ip link set eth0 up; on ip link set eth0 up
      on ip neigh add 10.0.0.100 lladdr ${links.formerLink} dev eth0 nud stale
      ip route add local 10.0.0.100 dev lo table local
      '${process.execPath}' -e "${send}"
      for try in $(seq 300); do ip neigh show 10.0.0.2 | grep lladdr && break; sleep 0.01; done
      on ip neigh show 10.0.0.100; kill $other`;
    const { stdout, stderr } = load(ruleset('flotilla_n1', moves), neighbour);
    expect(stdout, 'the ARP request was answered').toContain('10.0.0.2 dev eth0 lladdr');
    expect(stdout, String(stderr)).toContain(`10.0.0.100 dev eth0 lladdr ${links.formerLink}`);
  });
});
