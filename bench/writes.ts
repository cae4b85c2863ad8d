/**
 * Compares durable API writes with etcd, on three nodes each: writes per second and latency. A write is acknowledged
 * once a majority has it on disk.
 *
 *   ./scripts/with-node node bench/writes.ts [--rounds 3] [--seconds 4] [--connections 1,64,256] [--at leader|follower]
 *
 * wrk sends HTTP requests to both, using etcd's JSON gateway. The two take turns in each round, and the ratios are those
 * within a round, with their 90 % confidence interval. Needs wrk, etcd (etcd-server) and ports 12379-32380 and
 * 11401-13103 of 127.0.0.1.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { median, wrk } from './harness/testbed.ts';
import type { TimedLoad } from './harness/testbed.ts';
import { api, leaderNumber, NUMBERS, startDemo, stopDemo, WEIGHT_CHANGES } from './harness/demo-run.ts';
import { withInterval } from './harness/verdict.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '4' },
    connections: { type: 'string', default: '1,64,256' },
    at: { type: 'string', default: 'leader' },
  },
});
/**
 * Long enough for the JIT to compile the paths of writes and snapshots, and for the heap to reach its working size.
 * etcd only has to create its keys.
 */
const WARM_UP_SECONDS = { etcd: 2, flotilla: 20 };
const SIDES = ['etcd', 'flotilla'] as const;
const seconds = Number(values.seconds);
const folder = mkdtempSync(join(tmpdir(), 'flotilla-writes-'));

/** Writes 1,000 keys of equal length, with values about the size of a weight change. */
const PUTS = `local n = 0
request = function()
  n = n + 1
  local key = "a2V5MDAwMDAw" .. string.format("%04d", n % 1000)
  return wrk.format("POST", "/v3/kv/put", {["Content-Type"] = "application/json"}, '{"key":"' .. key .. '","value":"eyJ3ZWlnaHQiOjEwMH0="}')
end
`;

function script(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

function startEtcd(): ChildProcess[] {
  const cluster = NUMBERS.map((number) => `n${number}=http://127.0.0.1:${number}2380`).join(',');
  return NUMBERS.map((number) => {
    const [client, peer] = [`http://127.0.0.1:${number}2379`, `http://127.0.0.1:${number}2380`];
    const own = ['--name', `n${number}`, '--data-dir', join(folder, `etcd-${number}`), '--initial-cluster', cluster];
    const clients = ['--listen-client-urls', client, '--advertise-client-urls', client];
    const peers = ['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer];
    return spawn('etcd', [...own, ...clients, ...peers], { stdio: 'ignore' });
  });
}

async function acceptsWrites(url: string): Promise<boolean> {
  const response = await fetch(`${url}/v3/kv/put`, { method: 'POST', body: '{"key":"YQ==","value":"YQ=="}' });
  return response.ok;
}

const etcdUrl = (number: number): string => `http://127.0.0.1:${number}2379`;

async function etcdLeaderNumber(): Promise<number | null> {
  for (const number of NUMBERS) {
    const response = await fetch(`${etcdUrl(number)}/v3/maintenance/status`, { method: 'POST', body: '{}' });
    const { header, leader } = (await response.json()) as { header: { member_id: string }; leader?: string };
    if (header.member_id === leader) return number;
  }
  return null;
}

/** Both products are loaded at a member with the same role, because forwarding costs time. */
const targetFor = (leader: number): number => (values.at === 'leader' ? leader : (leader % NUMBERS.length) + 1);

const etcd = startEtcd();
const table: Record<string, Record<string, number | string>> = {};
try {
  await waitFor('etcd', () => acceptsWrites(etcdUrl(1)), { timeoutMs: 60_000 });
  const demo = await startDemo(join(folder, 'demo'));
  try {
    const etcdLeader = await waitFor('a leader of etcd', etcdLeaderNumber);
    const sides = {
      etcd: { url: etcdUrl(targetFor(etcdLeader)), lua: script('puts.lua', PUTS) },
      flotilla: { url: api(targetFor(await leaderNumber())), lua: script('weights.lua', WEIGHT_CHANGES) },
    };
    const write = (side: keyof typeof sides, connections: number, lastsSeconds: number): TimedLoad =>
      wrk(sides[side].url, { seconds: lastsSeconds, connections, script: sides[side].lua });
    for (const side of SIDES) write(side, 64, WARM_UP_SECONDS[side]);
    for (const connections of values.connections.split(',').map(Number)) {
      const loads: Record<keyof typeof sides, TimedLoad[]> = { etcd: [], flotilla: [] };
      // Reversing the order cancels a steady drift of the machine's speed.
      for (let round = 0; round < Number(values.rounds); round += 1)
        for (const side of round % 2 === 0 ? SIDES : SIDES.toReversed())
          loads[side].push(write(side, connections, seconds));
      const medianOf = (side: keyof typeof sides, field: keyof TimedLoad): number =>
        median(loads[side].map((load) => load[field]));
      const ratioOf = (side: keyof typeof sides, field: keyof TimedLoad): string =>
        withInterval(loads[side].map((load, round) => load[field] / (loads.etcd[round]?.[field] ?? NaN)));
      for (const side of SIDES)
        table[`${connections} connections, ${side}`] = {
          'writes/s': Math.round(medianOf(side, 'perSecond')),
          'p50 ms': medianOf(side, 'p50Ms'),
          'p99 ms': medianOf(side, 'p99Ms'),
          'rate ratio': ratioOf(side, 'perSecond'),
          'p99 ratio': ratioOf(side, 'p99Ms'),
        };
    }
  } finally {
    await stopDemo(demo);
  }
} finally {
  for (const process of etcd) process.kill('SIGKILL');
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}
console.table(table);
