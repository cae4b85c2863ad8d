/** What one node learns from the copies of packets that another one passes on, each with a kernel and rules of its own. */
import { spawnSync } from 'node:child_process';
import type { KernelBackend } from '@flotilla/shared';
import { describe, expect, it } from 'vitest';
import { testService } from '../testing/service.ts';
import { rulesetOf, transaction } from './ruleset.ts';
import { Transition } from './transition.ts';

/** With bytes that differ, and the highest one. */
const SLOTS = [0, 0x1234, 0xffff];
const CLIENTS_COUNT = 60;

/** One network holds all: clients send into `client`, the carrier has `front` and `back`, and the other node hears on `hearer`. */
const NETWORK = `
  ip link add front address 02:00:00:00:00:01 up type veth peer name client; ip link set client up
  ip link add back address 02:00:00:00:00:02 up type veth peer name hearer; ip link set hearer up; ip addr add 10.2.0.99/24 dev back
  echo "$HEARER" | nft -f -
  round() {
    echo "$1" | nft -f -
    python3 -c "$SENDER" $2
    for table in carrier hearer; do nft -j list map netdev $table l_db_v4_flows; done
  }`;

/** Its last copy is handled before the process has ended: veth delivers in the sender's time. */
const SENDER = `
import socket, struct, sys
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
link.bind(('client', 0))
ip = struct.pack('!BBHHHBBH4s4s', 0x45, 0, 40, 1, 0, 64, 6, 0, bytes([10, 1, 0, 2]), bytes([10, 0, 0, 100]))
for flags in sys.argv[1:]:
    for port in range(4000, 4000 + ${CLIENTS_COUNT}):
        tcp = struct.pack('!HHIIBBHHH', port, 5432, 1, 0, 0x50, int(flags), 1000, 0, 0)
        link.send(bytes.fromhex('0200000000010200000000990800') + ip + tcp)`;
const [SYN, FIN] = ['2', '17'];

/** After a change by which these backends take no new connections. */
function rulesOf(table: 'carrier' | 'hearer', drained: readonly number[]): (former?: readonly number[]) => string {
  const rulesetWithout = (slots: readonly number[]) => {
    const backends = SLOTS.map((slot, at): KernelBackend => {
      const place = { id: `b${at}`, ip: `10.2.0.${at + 1}`, port: 5432, slot };
      return { ...place, weight: 1, priority: 0, takesNew: !slots.includes(slot), keepsOpen: true };
    });
    const service = testService({ backends });
    const ways = backends.map((one) => ({ ...one, device: { name: 'back', mac: '02:00:00:00:00:02' } }));
    const buckets = new Transition(service, 0).follow(service, 0);
    return rulesetOf([table === 'carrier' ? 'front' : 'hearer'], [{ service, buckets, ways }], 'alive');
  };
  return (former) => transaction(table, rulesetWithout(drained), former === undefined ? null : rulesetWithout(former));
}

type Listing = { nftables: [unknown, { map: { elem?: [{ elem: { val: { concat: [string, number] } } }, number][] } }] };

/** Slots by client port: of the carrier and of the hearer, after each round. */
function play(rounds: string, rules: Readonly<Record<string, string>>): Record<number, number>[] {
  const { stdout, stderr } = spawnSync('unshare', ['-n', 'sh', '-ec', `${NETWORK}\n${rounds}`], {
    env: { ...process.env, ...rules, SENDER },
    encoding: 'utf8',
  });
  expect(stderr).toBe('');
  return stdout
    .trim()
    .split('\n')
    .map((line) => {
      const { elem = [] } = (JSON.parse(line) as Listing).nftables[1].map;
      return Object.fromEntries(elem.map(([key, slot]) => [key.elem.val.concat[1], slot]));
    });
}

const isPossible = spawnSync('unshare', ['-n', 'nft', 'list', 'ruleset']).status === 0;
if (!isPossible) console.log('no root or no nftables here: copies of packets are left out');

describe.runIf(isPossible)('a node that hears of connections', () => {
  it.each([
    ['has the same rules', [0]],
    ['has not loaded the change yet', []],
    ['has already loaded the next change', [0xffff]],
  ])('knows their backends when it %s', (_, drained) => {
    const rules = { CARRIER: rulesOf('carrier', [0])(), HEARER: rulesOf('hearer', drained)() };
    const [carried = {}, heard] = play(`round "$CARRIER" ${SYN}`, rules);
    expect(new Set(Object.values(carried))).toEqual(new Set([0x1234, 0xffff]));
    expect(heard).toEqual(carried);
  });

  it('knows the new backend when a port is used again', () => {
    const rules = {
      FIRST: rulesOf('carrier', [0xffff])(),
      SECOND: rulesOf('carrier', [0xffff, 0])([0xffff]),
      HEARER: rulesOf('hearer', [])(),
    };
    const [, , carried = {}, heard] = play(`round "$FIRST" '${SYN} ${FIN}'; round "$SECOND" ${SYN}`, rules);
    expect(new Set(Object.values(carried))).toEqual(new Set([0x1234]));
    expect(heard).toEqual(carried);
  });

  it('forgets them when their ports are used again for connections that the hash finds', () => {
    const rules = {
      DRAINED: rulesOf('carrier', [0xffff])(),
      ENABLED: rulesOf('carrier', [])([0xffff]),
      HEARER: rulesOf('hearer', [])(),
    };
    const [, before = {}, ...after] = play(`round "$DRAINED" '${SYN} ${FIN}'; round "$ENABLED" ${SYN}`, rules);
    expect(new Set(Object.values(before))).toEqual(new Set([0, 0x1234]));
    expect(after).toEqual([{}, {}]);
  });
});
