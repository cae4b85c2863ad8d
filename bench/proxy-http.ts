/**
 * Compares HTTP/1.1 through one node and one proxy thread with HAProxy, nginx and Caddy: requests per second, 99th
 * percentile, CPU time per request, memory, and the ratio to HAProxy.
 *
 *   ./scripts/with-node node bench/proxy-http.ts [--rounds 3] [--seconds 4] [--connections 64] [--only flotilla,haproxy]
 *                                                [--path /64k] [--tls] [--close]
 *
 * --path selects the response size: `/`, `/64k` or `/1m`. --close uses a new connection for each request. The proxy
 * runs on core 0, the origins and the load generator on core 1.
 * Needs wrk, nginx, haproxy, caddy, openssl and ports 8101-8310, 9001-9013, 17410, 17510 of 127.0.0.1.
 */
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { cpuUs, median, residentMiB, Testbed, wrk } from './harness/testbed.ts';
import type { Contestant } from './harness/testbed.ts';
import { caddy, haproxy, nginx } from './harness/peers.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '4' },
    connections: { type: 'string', default: '64' },
    only: { type: 'string', default: 'flotilla,haproxy,nginx,caddy' },
    path: { type: 'string', default: '/' },
    tls: { type: 'boolean', default: false },
    close: { type: 'boolean', default: false },
  },
});
/** Unmeasured load before each run, to let the JIT compiler warm up. */
const WARM_UP_SECONDS = 2;
const NODE = fileURLToPath(new URL('single-node.sh', import.meta.url));
const connections = Number(values.connections);

interface Measured {
  readonly perSecond: number[];
  readonly p99Ms: number[];
  readonly usPerRequest: number[];
  readonly memoryMiB: number[];
}

async function measure(contestant: Contestant, into: Measured): Promise<void> {
  const port = contestant.port + (values.tls ? 100 : 0);
  const url = `${values.tls ? 'https' : 'http'}://localhost:${port}${values.path}`;
  const fields = values.close ? ['Connection: close'] : [];
  await testbed.during(contestant, '0', async (pid) => {
    wrk(url, { seconds: WARM_UP_SECONDS, connections, fields });
    const before = cpuUs(pid);
    const { requests, perSecond, p99Ms } = wrk(url, { seconds: Number(values.seconds), connections, fields });
    into.perSecond.push(perSecond);
    into.p99Ms.push(p99Ms);
    into.usPerRequest.push((cpuUs(pid) - before) / requests);
    into.memoryMiB.push(residentMiB(pid));
  });
}

const testbed = new Testbed();
const table: Record<string, Record<string, number>> = {};
try {
  await testbed.startOrigin();
  const certificate = testbed.certificate();
  const all: Contestant[] = [
    haproxy(testbed, certificate),
    nginx(testbed, certificate),
    caddy(testbed, certificate),
    { name: 'flotilla', port: 8110, command: NODE },
  ];
  const chosen = all.filter(({ name }) => values.only.split(',').includes(name));
  const results = new Map(
    chosen.map((item) => [item, { perSecond: [], p99Ms: [], usPerRequest: [], memoryMiB: [] } as Measured]),
  );
  for (let round = 0; round < Number(values.rounds); round += 1)
    for (const [contestant, into] of results) await measure(contestant, into);
  const reference = results.get(chosen[0] as Contestant) as Measured;
  for (const [{ name }, item] of results)
    table[name] = {
      'requests/s': Math.round(median(item.perSecond)),
      'p99 ms': median(item.p99Ms),
      'CPU µs/request': Number(median(item.usPerRequest).toFixed(1)),
      'memory MiB': Math.round(median(item.memoryMiB)),
      [`requests relative to ${chosen[0]?.name}`]: Number(
        (median(item.perSecond) / median(reference.perSecond)).toFixed(2),
      ),
      [`CPU relative to ${chosen[0]?.name}`]: Number(
        (median(item.usPerRequest) / median(reference.usPerRequest)).toFixed(2),
      ),
    };
} finally {
  await testbed.close();
}
console.table(table);
