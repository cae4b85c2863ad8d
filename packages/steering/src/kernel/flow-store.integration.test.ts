/** Tests that nftables sends a recorded connection to its backend, also on a peer that has copied the record. */
import { spawnSync } from 'node:child_process';
import { beforeEach, expect, it } from 'vitest';
import { skipWithoutNftables } from '../testing/nftables.ts';

const NETWORK = `
  ip link add front address 02:00:00:00:00:01 up type veth peer name client; ip link set client up
  exec "$NODE" --input-type=module -e "$SCENARIO"`;

/** Sends segments from one client port. Each argument is the last byte of a virtual address, and the TCP flags. */
const SENDER = `
import socket, struct, sys
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
link.bind(('client', 0))
for host, flags in (map(int, each.split(',')) for each in sys.argv[2:]):
    v4 = '0800 45000028 00010000 40060000 0a010002 0a0000'
    v6 = '86dd 60000000 00140640 fd01' + '02' * 14 + 'fd' + '00' * 14
    head = bytes.fromhex('020000000001 020000000099' + (v6 if sys.argv[1] == 'true' else v4))
    link.send(head + struct.pack('!BHHIIBBHHH', host, 4000, 5432, 1, 0, 0x50, flags, 1000, 0, 0))`;

const SCENARIO = `
  import { execFileSync } from 'node:child_process';
  import { served } from '../testing/served-service.ts';
  import { Counters } from './counters.ts';
  import { listFlows, putFlows } from './flow-store.ts';
  import { decodeFlowTable, encodeFlowTable } from './flow-table.ts';
  import { flowsName } from './rule-names.ts';
  import { rulesetOf, transaction } from './ruleset.ts';
  const [SYN, ACK, FIN] = [2, 16, 17];
  for (const isV6 of [false, true]) {
    const { service, paths, buckets } = served({ isV6, addresses: isV6 ? ['fd00::8', 'fd00::9'] : ['10.0.0.8', '10.0.0.9'] });
    const map = { table: 'test', name: flowsName(service), isV6, idleMs: service.idleMs };
    const all = (slot) => buckets.fresh.map(() => slot);
    const rules = (slot) =>
      rulesetOf(['front'], [{ service, paths, buckets: { fresh: all(slot), open: all(3), previous: all(3) } }], 'alive');
    const load = (next, previous) => execFileSync('sh', ['-c', 'cat | nft -f -'], { input: transaction('test', next, previous) });
    const send = async (label, ...segments) => {
      execFileSync('python3', ['-Sc', process.env.SENDER, isV6, ...segments].map(String));
      const counters = new Counters('test');
      await counters.read();
      console.log(label, ...counters.of([service]).flatMap(({ backend, bytes }) => (bytes > 0 ? [backend] : [])));
    };
    const save = async () =>
      encodeFlowTable({ fresh: all(3), previous: all(3), wasBySource: false, unchangedMs: 0, followedMs: 0 }, await listFlows(map));
    const restart = (table) => (load(rules(3), null), putFlows(map, decodeFlowTable(table).flows, new Map()));

    load(rules(1), null);
    await send('first', [8, SYN]);
    const wildcard = { ...(await save()), destinations: Buffer.alloc(4).toString('base64') };
    load(rules(2), rules(1));
    await send('second', [9, SYN], [9, ACK]);
    await send('first', [8, ACK]);
    await restart(await save());
    await send('synced first', [8, ACK]);
    await send('synced second', [9, FIN]);
    const flows = await listFlows(map);
    await putFlows(map, new Map([...flows].map(([key, { slot }]) => [key, { slot, life: 2_000 }])), flows);
    await send('half-closed', [9, ACK]);
    console.log('renewed', [...(await listFlows(map)).values()].filter(({ life }) => life > 2_100).length);
    await restart(wildcard);
    await restart(await save());
    await send('upgraded first', [8, ACK]);
    await send('third', [9, SYN], [9, ACK]);
    await send('upgraded first', [8, ACK]);
  }`;

beforeEach(skipWithoutNftables);

it('keeps connections from one port to two addresses on their backends through a sync, a half-close and an upgrade', () => {
  const { stdout, stderr } = spawnSync('unshare', ['-n', 'sh', '-ec', NETWORK], {
    cwd: import.meta.dirname,
    env: { ...process.env, NODE: process.execPath, SCENARIO, SENDER },
    encoding: 'utf8',
  });
  const steps = [
    ['first b1', 'second b2', 'first b1'],
    ['synced first b1', 'synced second b2', 'half-closed b2', 'renewed 1'],
    ['upgraded first b1', 'third b3', 'upgraded first b1'],
  ].flat();
  expect(stdout.trim().split('\n'), stderr).toEqual([...steps, ...steps]);
});
