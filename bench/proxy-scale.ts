/**
 * Measures memory use and the duration of changes with many connections, requests and backends.
 *
 *   ./scripts/with-node node bench/proxy-scale.ts [--connections 10000] [--requests 100000] [--changes 100] [--cores 0]
 *
 * - Idle: the memory added by idle connections that have each completed one request.
 * - Growth: the memory added by further requests to a warm node.
 * - Changes: with 10,000 backends in 1,000 pools, the time until a weight change is active in the proxy thread, and the
 *   latency of sequential requests with and without changes. The node runs on `--cores` for this, because on a single
 *   core its control thread competes with its proxy thread.
 *
 * Otherwise the node runs on CPU 0 and everything else on CPU 1. Needs nginx, wrk, ports 8110, 17410, 17510 and
 * 9001-9023 of 127.0.0.1, and a `ulimit -n` above the number of connections.
 */
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import { setPriority } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { LAUNCHER, ORIGIN_PORTS, residentMiB, Testbed, wrk } from './harness/testbed.ts';
import type { Contestant } from './harness/testbed.ts';

const { values } = parseArgs({
  options: {
    connections: { type: 'string', default: '10000' },
    requests: { type: 'string', default: '100000' },
    changes: { type: 'string', default: '100' },
    cores: { type: 'string', default: '0' },
  },
});
const PORT = 8110;
const API = 17_410;
const POOLS_COUNT = 1_000;
const BACKENDS_PER_POOL = 10;
const SETTLE_MS = 3_000;
/** Set on this process only when it starts measuring, because child processes would inherit it. */
const NICENESS = -15;
const testbed = new Testbed();

function node(name: string, poolCount: number): Contestant {
  const pools = Array.from({ length: poolCount }, (_, pool) => ({
    name: `p${pool}`,
    health: { protocol: 'none' },
    backends: Array.from({ length: BACKENDS_PER_POOL }, (_backend, at) => ({
      id: `b${at}`,
      address: `127.0.0.1:${ORIGIN_PORTS[at % ORIGIN_PORTS.length]}`,
    })),
  }));
  const listeners = [{ name: 'web', port: PORT, protocol: 'http', routes: [{ match: {}, pool: 'p0' }] }];
  const config = testbed.file(`${name}.yaml`, JSON.stringify({ listeners, pools }));
  const command = `${LAUNCHER} node --node-id bench --data-dir ${testbed.folder}/${name} --initial-config ${config}`;
  const bound = `--api-listen 127.0.0.1:${API} --raft-listen 127.0.0.1:17510 --bind-address 127.0.0.1`;
  return { name, port: PORT, command: `${command} ${bound} --proxy-threads 1 --log-level warn` };
}

async function idleConnections(pid: number): Promise<void> {
  const url = `http://127.0.0.1:${PORT}/`;
  wrk(url, { seconds: 2, connections: 64 });
  await sleep(SETTLE_MS);
  const before = residentMiB(pid);
  const sockets: Socket[] = [];
  for (let count = 0; count < Number(values.connections); count += 1) {
    const socket = connect(PORT, '127.0.0.1');
    await once(socket, 'connect');
    socket.write('GET / HTTP/1.1\r\nHost: idle.test\r\n\r\n');
    await once(socket, 'data');
    sockets.push(socket);
  }
  await sleep(SETTLE_MS);
  const after = residentMiB(pid);
  console.log(
    `${sockets.length} idle connections: ${Math.round(before)} MiB before, ${Math.round(after)} MiB with them`,
  );
  for (const socket of sockets) socket.destroy();
  await sleep(SETTLE_MS);
}

async function growth(pid: number): Promise<void> {
  const url = `http://127.0.0.1:${PORT}/`;
  const sizes: number[] = [];
  let done = 0;
  for (let round = 0; round < 4; round += 1) {
    for (done = 0; done < Number(values.requests); ) done += wrk(url, { seconds: 1, connections: 64 }).requests;
    await sleep(SETTLE_MS);
    sizes.push(Math.round(residentMiB(pid)));
  }
  console.log(`memory after each of four times ${values.requests} requests or more: ${sizes.join(', ')} MiB`);
}

const agent = new Agent({ keepAlive: true, maxSockets: 1 });

/** Sends a request and returns the milliseconds until the response is complete. */
async function timedRequest(options: { port: number; path: string; method?: string; body?: string }): Promise<number> {
  const startedMs = performance.now();
  const { port, path, method = 'GET', body } = options;
  const headers = body === undefined ? {} : { 'content-type': 'application/json' };
  const outgoing = request({ host: '127.0.0.1', port, path, method, agent, headers }).end(body);
  const [response] = (await once(outgoing, 'response')) as [NodeJS.ReadableStream & { statusCode: number }];
  response.resume();
  await once(response, 'end');
  if (response.statusCode !== 200) throw new Error(`${method} ${path} returned ${response.statusCode}`);
  return performance.now() - startedMs;
}

const HEAD = Buffer.from('GET / HTTP/1.1\r\nHost: scale.test\r\n\r\n');
const LATENCIES_MAX_COUNT = 1_000_000;

/**
 * Sends sequential requests on one connection until `isOver`, and returns their sorted latencies. Uses a raw socket,
 * because Node's HTTP client causes GC pauses of up to 8 ms that would be blamed on the proxy.
 */
async function latencies(isOver: () => boolean): Promise<number[]> {
  const all = new Float64Array(LATENCIES_MAX_COUNT);
  let count = 0;
  const socket = connect(PORT, '127.0.0.1').setNoDelay();
  await once(socket, 'connect');
  while (!isOver() && count < LATENCIES_MAX_COUNT) {
    const startedMs = performance.now();
    socket.write(HEAD);
    const [response] = (await once(socket, 'data')) as [Buffer];
    all[count] = performance.now() - startedMs;
    if (!response.includes(' 200 ')) throw new Error(`GET / returned ${response.toString()}`);
    count += 1;
    await sleep(1);
  }
  socket.destroy();
  return [...all.subarray(0, count).toSorted()];
}

/** Raises the priority of this process, so that its own scheduling delay does not count as proxy latency. */
function raisePriority(): void {
  try {
    setPriority(NICENESS);
  } catch {
    console.log('not running as root: latencies include the scheduling delay of this process');
  }
}

const text = (sorted: readonly number[]): string => {
  const at = (ratio: number): string =>
    (sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * ratio))] ?? NaN).toFixed(1);
  return `median ${at(0.5)} ms, p90 ${at(0.9)} ms, p99 ${at(0.99)} ms, worst ${at(1)} ms of ${sorted.length}`;
};

async function changes(): Promise<void> {
  raisePriority();
  // Warm up this process too, so that its JIT compilation is not measured.
  for (let count = 0; count < 50; count += 1) await timedRequest({ port: API, path: '/v1/status' });
  await latencies(countdown(2_000));
  console.log(`requests without changes: ${text(await latencies(countdown(5_000)))}`);
  const took: number[] = [];
  let isDone = false;
  const meanwhile = latencies(() => isDone);
  for (let count = 0; count < Number(values.changes); count += 1) {
    const path = `/v1/pools/p${(count * 7) % POOLS_COUNT}/backends/b${count % BACKENDS_PER_POOL}`;
    const body = JSON.stringify({ weight: 1 + (count % 100) });
    took.push(await timedRequest({ port: API, path, method: 'PATCH', body }));
    await sleep(20);
  }
  isDone = true;
  console.log(`requests during changes: ${text(await meanwhile)}`);
  console.log(`PATCH of a weight: ${text(took.toSorted((a, b) => a - b))}`);
}

function countdown(ms: number): () => boolean {
  const endMs = performance.now() + ms;
  return () => performance.now() >= endMs;
}

try {
  await testbed.startOrigin();
  await testbed.during(node('small', 1), '0', async (pid) => {
    await idleConnections(pid);
    await growth(pid);
  });
  await testbed.during(node('large', POOLS_COUNT), values.cores, () => changes());
} finally {
  agent.destroy();
  await testbed.close();
}
