/** Compares the backend that `explain` predicts for a client with the one that the kernel chooses. */
import { spawnSync } from 'node:child_process';
import type { KernelBackend, KernelService } from '@flotilla/shared';
import { beforeEach, expect, it } from 'vitest';
import { skipWithoutNftables } from '../testing/nftables.ts';
import { bucketsOf } from './buckets.ts';
import { kernelChoice } from './choice.ts';
import { rulesetOf, transaction } from './ruleset.ts';

const BACKENDS_COUNT = 20;
const CLIENTS_COUNT = 12;

/** Clients and the virtual address are on the loopback interface, where the rules see their packets, too. */
const NETWORK = `
  ip link set lo up; ip link add back up type veth peer name unused
  for address in $TO $CLIENTS; do ip addr add $address dev lo $FLAGS; done
  nft -f -
  "$NODE" -e "$SENDER"
  nft list counters`;

/** Client N sends 2^N datagrams, so the bits of a backend's packet counter show which clients it received. */
const SENDER = `
  const { TO, CLIENTS } = process.env;
  for (const [at, address] of CLIENTS.split(' ').entries()) {
    const socket = dgram.createSocket(TO.includes(':') ? 'udp6' : 'udp4');
    const send = (left) => (left === 0 ? socket.close() : socket.send('x', 53, TO, () => send(left - 1)));
    socket.bind(0, address, () => send(2 ** at));
  }`;

function serviceOf(isV6: boolean): KernelService {
  const backends = Array.from({ length: BACKENDS_COUNT }, (_, at): KernelBackend => {
    const ip = isV6 ? `fd02::${at + 1}` : `10.2.0.${at + 1}`;
    return {
      id: `b${at}`,
      ip,
      port: 53,
      slot: at,
      weight: 1 + at,
      priority: 0,
      takesNew: at % 3 > 0,
      keepsOpen: at % 3 > 0,
    };
  });
  return {
    listener: 'names',
    engine: 'kernel',
    protocol: 'udp',
    port: 53,
    isV6,
    addresses: [isV6 ? 'fd00::100' : '10.0.0.100'],
    isRouted: false,
    isBySource: true,
    idleMs: 30_000,
    maxConnections: 0,
    maxPerBackend: 0,
    backends,
  };
}

beforeEach(skipWithoutNftables);

it.each([false, true])('predicts the backend that the kernel chooses for a client (IPv6: %s)', (isV6) => {
  const service = serviceOf(isV6);
  const clients = Array.from({ length: CLIENTS_COUNT }, (_, at) =>
    isV6 ? `fd01:f${at}:${at}:ff:${at}:fff::f${at}` : `10.${at}.200.${at * 20 + 1}`,
  );
  const paths = service.backends.map((backend) => ({
    ...backend,
    device: { name: 'back', mac: '02:00:00:00:00:01' },
  }));
  const served = { service, buckets: bucketsOf(service.backends, null), paths };
  const own = { TO: service.addresses.join(), CLIENTS: clients.join(' '), FLAGS: isV6 ? 'nodad' : '' };
  const { stdout, stderr } = spawnSync('unshare', ['-n', 'sh', '-ec', NETWORK], {
    input: transaction('test', rulesetOf(['lo'], [served], 'alive'), null),
    env: { ...process.env, ...own, NODE: process.execPath, SENDER },
    encoding: 'utf8',
  });
  expect(stderr).toBe('');
  const counts = [...stdout.matchAll(/counter l_names_v\d_(\d+) {\s+packets (\d+)/g)];
  const chosen = clients.map((_, at) => `b${counts.find(([, , count]) => (Number(count) >> at) % 2 === 1)?.[1]}`);
  expect(clients.map((client) => kernelChoice(service, client))).toEqual(chosen);
});
