/**
 * Tests that a node builds its flow table from the packet copies of another node, using real nftables rules for both.
 */
import { spawnSync } from 'node:child_process';
import type { KernelBackend } from '@flotilla/shared';
import { beforeEach, describe, expect, it } from 'vitest';
import { skipWithoutNftables } from '../testing/nftables.ts';
import { testService } from '../testing/service.ts';
import { rulesetOf, transaction } from './ruleset.ts';
import { Transition } from './transition.ts';

/** Slots to test: the lowest, one with two different bytes, and the highest. */
const SLOTS = [0, 0x1234, 0xffff];
const CLIENTS_COUNT = 60;

/**
 * All in one namespace: clients send on `client`, the forwarding node has `front` and `back`,
 * and its peer has `receiver`.
 */
const NETWORK = `
  ip link add front address 02:00:00:00:00:01 up type veth peer name client; ip link set client up
  ip link add back address 02:00:00:00:00:02 up type veth peer name receiver; ip link set receiver up
  ip addr add 10.2.0.99/24 dev back
  echo "$RECEIVER" | nft -f -
  round() {
    echo "$1" | nft -f -
    python3 -c "$SENDER" $2
    for table in forwarder receiver; do nft -j list map netdev $table l_db_v4_flows; done
  }`;

/** Sends the clients' packets. veth delivers synchronously, so all copies are processed before the script exits. */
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

/**
 * Returns a function that renders a node's rules with these backends drained,
 * optionally as a change from earlier rules.
 */
function rulesOf(
  table: 'forwarder' | 'receiver',
  drained: readonly number[],
): (previous?: readonly number[]) => string {
  const rulesetWithout = (slots: readonly number[]) => {
    const backends = SLOTS.map((slot, at): KernelBackend => {
      const identity = { id: `b${at}`, ip: `10.2.0.${at + 1}`, port: 5432, slot };
      return { ...identity, weight: 1, priority: 0, takesNew: !slots.includes(slot), keepsOpen: true };
    });
    const service = testService({ backends });
    const paths = backends.map((backend) => ({ ...backend, device: { name: 'back', mac: '02:00:00:00:00:02' } }));
    const buckets = new Transition(service, 0).update(service, 0);
    return rulesetOf([table === 'forwarder' ? 'front' : 'receiver'], [{ service, buckets, paths }], 'alive');
  };
  return (previous) =>
    transaction(table, rulesetWithout(drained), previous === undefined ? null : rulesetWithout(previous));
}

type Listing = { nftables: [unknown, { map: { elem?: [{ elem: { val: { concat: [string, number] } } }, number][] } }] };

/** Runs the rounds. Returns the flow tables (slot by client port) of the forwarder and the receiver after each one. */
function run(rounds: string, rules: Readonly<Record<string, string>>): Record<number, number>[] {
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

beforeEach(skipWithoutNftables);

describe('a node that receives packet copies', () => {
  it.each([
    ['has the same rules', [0]],
    ['has not loaded the change yet', []],
    ['has already loaded the next change', [0xffff]],
  ])("learns the backends of a peer's connections if it %s", (_, drained) => {
    const rules = { FORWARDER: rulesOf('forwarder', [0])(), RECEIVER: rulesOf('receiver', drained)() };
    const [forwarded = {}, learned] = run(`round "$FORWARDER" ${SYN}`, rules);
    expect(new Set(Object.values(forwarded))).toEqual(new Set([0x1234, 0xffff]));
    expect(learned).toEqual(forwarded);
  });

  it('learns the new backend when a client reuses a port', () => {
    const rules = {
      FIRST: rulesOf('forwarder', [0xffff])(),
      SECOND: rulesOf('forwarder', [0xffff, 0])([0xffff]),
      RECEIVER: rulesOf('receiver', [])(),
    };
    const [, , forwarded = {}, learned] = run(`round "$FIRST" '${SYN} ${FIN}'; round "$SECOND" ${SYN}`, rules);
    expect(new Set(Object.values(forwarded))).toEqual(new Set([0x1234]));
    expect(learned).toEqual(forwarded);
  });

  it('deletes flows when their ports are reused for connections that follow the hash', () => {
    const rules = {
      DRAINED: rulesOf('forwarder', [0xffff])(),
      ENABLED: rulesOf('forwarder', [])([0xffff]),
      RECEIVER: rulesOf('receiver', [])(),
    };
    const [, before = {}, ...after] = run(`round "$DRAINED" '${SYN} ${FIN}'; round "$ENABLED" ${SYN}`, rules);
    expect(new Set(Object.values(before))).toEqual(new Set([0, 0x1234]));
    expect(after).toEqual([{}, {}]);
  });
});
