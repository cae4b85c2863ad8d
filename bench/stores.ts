/**
 * Compares the built-in Raft log with etcd and DynamoDB as the store of a three-node cluster: startup time, writes per
 * second and API latency.
 *
 *   ./scripts/with-node node bench/stores.ts [--rounds 3] [--seconds 4] [--connections 1,64]
 *
 * Needs wrk and etcd (etcd-server). DynamoDB is emulated in memory by dynalite, so its figures show the overhead of
 * the nodes and not the performance of AWS.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';
import { EtcdCluster } from '@flotilla/store/testing';
import { median, wrk } from './harness/testbed.ts';
import type { TimedLoad } from './harness/testbed.ts';
import { api, leaderNumber, startDemo, stopDemo } from './harness/demo-run.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '4' },
    connections: { type: 'string', default: '1,64' },
  },
});
const WARM_UP_SECONDS = 6;
const rounds = Number(values.rounds);
const connections = values.connections.split(',').map(Number);
const folder = mkdtempSync(join(tmpdir(), 'flotilla-stores-'));
const script = join(folder, 'weights.lua');
writeFileSync(
  script,
  `local n = 0
request = function()
  n = n % 1000 + 1
  return wrk.format("PATCH", "/v1/pools/api/backends/b1", {["Content-Type"] = "application/json"}, '{"weight":' .. n .. '}')
end
`,
);

const etcd = new EtcdCluster();
await etcd.start();
const credentials = { AWS_ACCESS_KEY_ID: 'bench', AWS_SECRET_ACCESS_KEY: 'bench', AWS_EC2_METADATA_DISABLED: 'true' };
Object.assign(process.env, credentials);
const dynalite = new Worker(new URL('harness/dynalite-thread.ts', import.meta.url));
const endpoint = await new Promise<string>((resolve) => dynalite.once('message', resolve));
const hosts = etcd.members.map(({ port }) => `127.0.0.1:${port}`).join(',');

/** Each round uses its own key prefix, so that it starts with an empty log. */
const stores: Readonly<Record<string, (round: number) => Record<string, string>>> = {
  'own log': () => ({}),
  etcd: (round) => ({ FLOTILLA_STORE: `etcd://${hosts}/bench-${round}` }),
  'DynamoDB (dynalite)': (round) => ({
    FLOTILLA_STORE: `dynamodb://flotilla?region=eu-west-1&endpoint=${endpoint}&prefix=bench-${round}`,
  }),
};

const table: Record<string, Record<string, number>> = {};
try {
  for (const [name, settings] of Object.entries(stores)) {
    const starts: number[] = [];
    const loads = new Map<number, TimedLoad[]>(connections.map((count) => [count, []]));
    for (let round = 0; round < rounds; round++) {
      const demo = await startDemo(join(folder, `${starts.length}-${name}`), settings(round));
      starts.push(demo.readyMs);
      try {
        const url = api(await leaderNumber());
        wrk(url, { seconds: WARM_UP_SECONDS, connections: 64, script });
        for (const [count, measured] of loads)
          measured.push(wrk(url, { seconds: Number(values.seconds), connections: count, script }));
      } finally {
        await stopDemo(demo);
      }
    }
    table[name] = { 'ready after s': Number((median(starts) / 1_000).toFixed(1)) };
    for (const [count, measured] of loads) {
      const medianOf = (field: keyof TimedLoad): number => median(measured.map((load) => load[field]));
      Object.assign(table[name], {
        [`writes/s (${count})`]: Math.round(medianOf('perSecond')),
        [`p50 ms (${count})`]: medianOf('p50Ms'),
      });
    }
  }
} finally {
  await dynalite.terminate();
  await etcd.stop();
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}
console.table(table);
