/**
 * Measures how fast a weight change, a health verdict and the fencing of a diverged node take effect on three nodes.
 *
 *   ./scripts/with-node node bench/live.ts [--weights 300] [--verdicts 20] [--fences 2]
 *
 * - Weight, through each node in turn: the duration of a PATCH with `wait=commit`, the time from then until the proxy
 *   threads of all nodes have applied it, and the duration of a PATCH with `wait=all`.
 * - Verdict: a backend starts failing its health checks but keeps serving. Measured from the deciding observation (the
 *   second of three) until the last node sends requests elsewhere. Each node is polled every 2 ms.
 * - Fence: from corrupting one value in a node's state until that node reports that it is fenced.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { Agent, createServer, get, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { api, leaderNumber, NUMBERS, pidOf, startDemo, stopDemo, webPort } from './harness/demo-run.ts';

const { values } = parseArgs({
  options: {
    weights: { type: 'string', default: '300' },
    verdicts: { type: 'string', default: '20' },
    fences: { type: 'string', default: '2' },
  },
});
const POLL_MS = 2;

/** A backend that responds with its name. Its health checks pass until `failing` is set. */
class Backend {
  failing = false;
  readonly #server: Server;

  constructor(name: string) {
    this.#server = createServer({ keepAliveTimeout: 60_000 }, (request, response) => {
      const status = request.url === '/ready' && this.failing ? 503 : 200;
      response.writeHead(status, { 'content-length': name.length }).end(name);
    });
  }

  async start(): Promise<string> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}

const agents = new Map(NUMBERS.map((number) => [number, new Agent({ keepAlive: true, maxSockets: 1 })]));

/** Sends a request through a node and returns the name of the backend that served it. */
function served(number: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const agent = agents.get(number);
    get(
      { host: '127.0.0.1', port: webPort(number), path: '/', ...(agent === undefined ? {} : { agent }) },
      (response) => {
        let text = '';
        response.setEncoding('utf8');
        response.on('data', (chunk: string) => (text += chunk));
        response.on('end', () => resolve(text));
      },
    ).on('error', reject);
  });
}

/** Polls a node until backend `name` serves the request, and returns the wall clock time. */
async function servedBy(number: number, name: string): Promise<number> {
  for (;;) {
    if ((await served(number)) === name) return performance.timeOrigin + performance.now();
    await sleep(POLL_MS);
  }
}

const apiAgent = new Agent({ keepAlive: true });

async function callApi(number: number, method: string, path: string, body?: object): Promise<unknown> {
  const payload = body === undefined ? '' : JSON.stringify(body);
  const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(payload) };
  const result = await new Promise<{ readonly status: number; readonly text: string }>((resolve, reject) => {
    const sent = request(
      api(number) + path,
      { method, agent: apiAgent, ...(payload === '' ? {} : { headers }) },
      (response) => {
        let text = '';
        response.setEncoding('utf8');
        response.on('data', (chunk: string) => (text += chunk));
        response.on('end', () => resolve({ status: response.statusCode ?? 0, text }));
      },
    );
    sent.on('error', reject);
    sent.end(payload);
  });
  if (result.status !== 200) throw new Error(`${method} ${path}: ${result.status} ${result.text}`);
  return JSON.parse(result.text);
}

const patch = (round: number, wait: 'all' | 'commit') =>
  callApi(1 + (round % 3), 'PATCH', `/v1/pools/api/backends/b1?wait=${wait}`, { weight: 1 + (round % 900) });

/** Drops the first samples, which include connection setup and JIT compilation. */
const settled = (times: readonly number[]): readonly number[] => times.slice(Math.min(100, times.length >> 1));

async function weights(count: number): Promise<Record<string, object>> {
  const committed: number[] = [];
  const live: number[] = [];
  const all: number[] = [];
  for (let round = 0; round < count; round += 1) {
    const startedMs = performance.now();
    const { revision } = (await patch(round, 'commit')) as { readonly revision: number };
    const committedMs = performance.now();
    await Promise.all(
      NUMBERS.map((number) => callApi(number, 'GET', `/v1/served?revision=${revision}&timeoutMs=5000`)),
    );
    live.push(performance.now() - committedMs);
    committed.push(committedMs - startedMs);
    await sleep(10);
    const sentMs = performance.now();
    await patch(round + 1, 'all');
    all.push(performance.now() - sentMs);
    await sleep(10);
  }
  return {
    'weight, sent to committed': row(settled(committed)),
    'weight, committed to live in all threads of all nodes': row(settled(live)),
    'weight, sent to live everywhere (wait=all)': row(settled(all)),
  };
}

interface Health {
  readonly items: readonly {
    readonly backend: string;
    readonly observers: readonly { readonly ok: boolean; readonly at: number }[];
  }[];
}

/** Measures one failover from a primary backend, new in each round, to a standby backend. */
async function verdict(round: number, spare: string): Promise<number> {
  const id = `first-${round}`;
  const backend = new Backend(id);
  const address = await backend.start();
  const health = { path: '/ready', intervalMs: 100, timeoutMs: 100, unhealthyAfter: 2, healthyAfter: 1 };
  const backends = [
    { id, address },
    { id: 'spare', address: spare, priority: 1 },
  ];
  await callApi(1, 'PUT', '/v1/pools/api?wait=all', { name: 'api', health, backends });
  await Promise.all(NUMBERS.map((number) => servedBy(number, id)));
  await sleep(300);
  backend.failing = true;
  const seen = Math.max(...(await Promise.all(NUMBERS.map((number) => servedBy(number, 'spare')))));
  const { items } = (await callApi(1, 'GET', '/v1/health')) as Health;
  const times = (items.find((item) => item.backend === id)?.observers ?? [])
    .filter(({ ok }) => !ok)
    .map(({ at }) => at)
    .sort((a, b) => a - b);
  backend.stop();
  // Observation times are whole milliseconds, so the result can be up to 1 ms too high.
  return seen - (times[1] ?? Number.NaN);
}

async function fence(): Promise<number> {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-bench-'));
  const run = await startDemo(data, { FLOTILLA_DEBUG: 'diverge' });
  try {
    const leader = await leaderNumber();
    const odd = NUMBERS.find((number) => number !== leader) ?? 1;
    const startedMs = performance.now();
    process.kill(pidOf(run, odd), 'SIGUSR2');
    const isFenced = async (): Promise<boolean> =>
      (await (await fetch(`${api(odd)}/ready`)).text()).includes('quarantined');
    await waitFor('the fence', isFenced, { timeoutMs: 30_000, everyMs: 5 });
    return performance.now() - startedMs;
  } finally {
    await stopDemo(run);
    rmSync(data, { recursive: true, force: true });
  }
}

function row(times: readonly number[]): object {
  const sorted = [...times].sort((a, b) => a - b);
  const at = (ratio: number) =>
    `${(sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * ratio))] ?? NaN).toFixed(1)} ms`;
  return { p50: at(0.5), p99: at(0.99), worst: at(1), runs: sorted.length };
}

const data = mkdtempSync(join(tmpdir(), 'flotilla-bench-'));
const run = await startDemo(data);
const table: Record<string, object> = {};
const spare = new Backend('spare');
try {
  Object.assign(table, await weights(Number(values.weights)));
  const address = await spare.start();
  const verdicts: number[] = [];
  for (let round = 0; round < Number(values.verdicts); round += 1) verdicts.push(await verdict(round, address));
  table['verdict, from the deciding observation to live everywhere'] = row(verdicts);
} finally {
  spare.stop();
  for (const agent of [...agents.values(), apiAgent]) agent.destroy();
  await stopDemo(run);
  rmSync(data, { recursive: true, force: true });
}
const fences: number[] = [];
for (let round = 0; round < Number(values.fences); round += 1) fences.push(await fence());
table['divergence to fence'] = row(fences);
console.table(table);
