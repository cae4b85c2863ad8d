/**
 * Measures `GET /v1/topology` and `GET /v1/traffic` while every route and backend of a large configuration has traffic.
 *
 *   ./scripts/with-node node bench/topology.ts [--routes 10000] [--backends 5000] [--nodes 1]
 *
 * "Stall" is the highest latency of `GET /live` during a request, which shows how long the control thread was blocked.
 */
import { once } from 'node:events';
import { Agent, createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { CurrentTraffic } from '@flotilla/shared';
import { Cluster } from '../test/harness/cluster.ts';
import { median } from './harness/testbed.ts';

const { values } = parseArgs({
  options: {
    routes: { type: 'string', default: '10000' },
    backends: { type: 'string', default: '5000' },
    nodes: { type: 'string', default: '1' },
  },
});
const [routesCount, backendsCount] = [Number(values.routes), Number(values.backends)];
const ROUNDS_COUNT = 3;
const CLIENTS_COUNT = 16;
/** A node shares the result of `GET /v1/traffic` for up to five seconds. */
const REUSE_MS = 5_000;
const CHANGE = { timeoutMs: 120_000 };

const origin = createServer((_, response) => response.end());
await once(origin.listen(0, '127.0.0.1'), 'listening');
const address = `127.0.0.1:${(origin.address() as AddressInfo).port}`;
const routes = Array.from({ length: routesCount }, (_, at) => ({
  match: { host: `site-${at}.example.com` },
  pool: `pool-${at % backendsCount}`,
}));
const pools = Array.from({ length: backendsCount }, (_, at) => ({
  name: `pool-${at}`,
  health: { protocol: 'none' },
  backends: [{ id: 'b1', address }],
}));
const agent = new Agent({ keepAlive: true });
const cluster = await Cluster.start({ nodes: Number(values.nodes), backends: 1 });
const node = cluster.node('n1');
const samples = new Map<string, { ms: number; stallMs: number; bytes: number }[]>();

async function download(url: string, headers: Record<string, string> = {}) {
  const [response] = await once(get(url, { agent, headers }), 'response');
  return { body: await buffer(response), etag: String(response.headers.etag) };
}

async function measure(name: string, path: string, headers: Record<string, string> = {}) {
  const startMs = performance.now();
  const timing = { ms: 0, stallMs: 0 };
  const pending = download(`http://${node.api}${path}`, headers).finally(
    () => (timing.ms = performance.now() - startMs),
  );
  while (timing.ms === 0) {
    const sentMs = performance.now();
    await download(`http://${node.api}/live`);
    timing.stallMs = Math.max(timing.stallMs, performance.now() - sentMs);
  }
  const response = await pending;
  samples.set(name, [...(samples.get(name) ?? []), { ...timing, bytes: response.body.length }]);
  return response;
}

async function visitAllRoutes(): Promise<void> {
  const visits = routes.flatMap(({ match }) => cluster.nodes.map(({ webPort }) => ({ webPort, match }))).values();
  const client = async (): Promise<void> => {
    for (const { webPort, match } of visits) await download(`http://127.0.0.1:${webPort}/`, match);
  };
  await Promise.all(Array.from({ length: CLIENTS_COUNT }, client));
}

async function change(method: string, path: string, body: object): Promise<void> {
  const response = await node.call(method, `${path}?wait=all&timeoutMs=60000`, { body, ...CHANGE });
  if (response.status !== 200) throw new Error(JSON.stringify(response.body));
}

try {
  await change('PUT', '/v1/config', { listeners: [{ name: 'web', port: 8080, protocol: 'http', routes }], pools });
  const topology = '/v1/topology?consistency=local';
  for (let round = 1; round <= ROUNDS_COUNT; round++) {
    await change('PATCH', '/v1/listeners/web', { maxConnections: 10_000 + round });
    await measure('topology, listener changed', topology);
    await change('PATCH', '/v1/pools/pool-0/backends/b1', { weight: round });
    const { etag } = await measure('topology, backend changed', topology);
    await measure('topology, cached', topology);
    await measure('topology, 304', topology, { 'if-none-match': etag });
    await visitAllRoutes();
    const traffic = JSON.parse(String((await measure('traffic', '/v1/traffic')).body)) as CurrentTraffic;
    console.log(`${traffic.routes.length} routes and ${traffic.backends.length} backends have traffic`, traffic.nodes);
    if (round < ROUNDS_COUNT) await sleep(REUSE_MS);
  }
} finally {
  agent.destroy();
  await cluster[Symbol.asyncDispose]();
  origin.close().closeAllConnections();
}
const rows = [...samples].map(([name, all]) => {
  const medianOf = (field: 'ms' | 'stallMs' | 'bytes'): number =>
    Math.round(median(all.map((sample) => sample[field])));
  return [name, { ms: medianOf('ms'), 'stall (ms)': medianOf('stallMs'), bytes: medianOf('bytes') }];
});
console.table(Object.fromEntries(rows));
