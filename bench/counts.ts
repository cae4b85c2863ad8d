/**
 * Counts system calls, wake-ups and allocated bytes per request, beside HAProxy and nginx. Takes about two minutes.
 *
 *   ./scripts/with-node node bench/counts.ts [--nodes flotilla,flotilla:epoll] [--seconds 2] [--add 'COMMAND $PORT']
 *
 * A wake-up is a voluntary context switch of any thread. Bytes are those of the JavaScript heaps of a node's worker
 * threads. --add names another proxy for plain HTTP/1.1. On a busy machine, more requests share a call or a wake-up.
 *
 * Needs everything that compare.ts needs, and perf with access to tracepoints.
 */
import { execFile } from 'node:child_process';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { paced, saturate } from './harness/load.ts';
import { flotilla, haproxy, nginx, TLS_OFFSET } from './harness/peers.ts';
import { replaying } from './harness/replay.ts';
import { joinLoadCpu, originRequests, processes, serves, withTestbed } from './harness/testbed.ts';
import { BROWSERS } from './harness/traffic.ts';
import { sum } from './harness/verdict.ts';

const NGINX = fileURLToPath(new URL('../.tools/peers/bin/nginx', import.meta.url));
const PRELOAD = new URL('harness/allocations.ts', import.meta.url).href;
const CONNECTIONS = 64;
const FIRST_ADDED_PORT = 8120;
const WARM_UP_SECONDS = { node: 4, peer: 0.2 };

const browsers = replaying(BROWSERS);
const WORKLOADS: Readonly<Record<string, (port: number, seconds: number) => Promise<unknown>>> = {
  get: (port, seconds) => saturate(`http://127.0.0.1:${port}/`, seconds, CONNECTIONS),
  close: (port, seconds) => saturate(`http://127.0.0.1:${port}/`, seconds, CONNECTIONS, ['Connection: close']),
  paced: (port, seconds) => paced(`http://127.0.0.1:${port}/`, seconds, CONNECTIONS, 2_000),
  h2: (port, seconds) => browsers(`https://localhost:${port + TLS_OFFSET}`, seconds, CONNECTIONS),
};

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: 'flotilla,flotilla:epoll' },
    seconds: { type: 'string', default: '2' },
    add: { type: 'string', multiple: true, default: [] },
  },
});

function wakeUps(pids: readonly number[]): number {
  const threads = globSync(pids.map((pid) => `/proc/${pid}/task/*/status`));
  return sum(threads.map((path) => Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(readFileSync(path, 'utf8'))?.[1])));
}

async function allocatedBytes(folder: string, pids: readonly number[]): Promise<number> {
  const path = pids.map((pid) => `${folder}/${pid}.sock`).find(existsSync);
  return path === undefined ? NaN : Number(await text(connect(path)));
}

async function systemCalls(pids: readonly number[], during: () => Promise<unknown>): Promise<number> {
  // perf starts `cat` once its counters are attached, and counts until that command ends.
  const perf = promisify(execFile)('perf', ['stat', '-x,', '-e', 'raw_syscalls:sys_enter', '-p', pids.join(), 'cat']);
  const { stdin, stdout } = perf.child;
  stdin?.write('\n');
  await Promise.race([perf, new Promise((resolve) => stdout?.once('data', resolve))]);
  await during().finally(() => stdin?.end());
  return Number(/^\d+(?=,)/m.exec((await perf).stderr)?.[0]);
}

async function measure(folder: string, pids: readonly number[], load: () => Promise<unknown>): Promise<string[]> {
  const before = {
    bytes: await allocatedBytes(folder, pids),
    requests: await originRequests(),
    wakeUps: wakeUps(pids),
  };
  const calls = await systemCalls(pids, load);
  const requests = (await originRequests()) - before.requests;
  const counts = [calls, wakeUps(pids) - before.wakeUps].map((count) => (count / requests).toFixed(2));
  const bytes = (await allocatedBytes(folder, pids)) - before.bytes;
  return [...counts, Number.isNaN(bytes) ? '' : (bytes / requests).toFixed(0)];
}

joinLoadCpu();
await withTestbed(async (testbed) => {
  const tls = testbed.certificate();
  const env = { NODE_OPTIONS: `--import=${PRELOAD}`, ALLOCATIONS_FOLDER: testbed.folder };
  const nodes = values.nodes.split(',').map((name, slot) => flotilla(name, slot));
  const added = values.add.map((name, at) => {
    const port = FIRST_ADDED_PORT + at;
    return { name, port, command: name, env: { PORT: String(port) } };
  });
  const all = [
    ...nodes.map((node) => ({ ...node, env: { ...node.env, ...env } })),
    haproxy(testbed, tls),
    nginx(testbed, tls, {}, NGINX),
    ...added,
  ];
  await testbed.startOrigin();
  console.log('| proxy | workload | system calls | wake-ups | bytes |\n|---|---|--:|--:|--:|');
  for (const contestant of all)
    await testbed.during(contestant, '0', async (pid) => {
      const { name, port } = contestant;
      if (!values.add.includes(name)) await waitFor(`a response from ${name}`, () => serves(port));
      for (const [workload, load] of Object.entries(WORKLOADS)) {
        if (workload === 'h2' && values.add.includes(name)) continue;
        await load(port, name.startsWith('flotilla') ? WARM_UP_SECONDS.node : WARM_UP_SECONDS.peer);
        const cells = await measure(testbed.folder, processes(pid), () => load(port, Number(values.seconds)));
        console.log(`| ${[name, workload, ...cells].join(' | ')} |`);
      }
    });
});
