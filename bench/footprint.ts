/**
 * Measures the memory of one node under small GETs, and its memory and CPU time without traffic, beside HAProxy.
 *
 *   ./scripts/with-node node bench/footprint.ts [--settle 10] [--idle 10]
 *
 * `--settle` is the time in seconds between the load and the idle period, in which the node finishes compiling. Private
 * memory excludes the pages of program files, which processes share and the kernel can reclaim. Takes about 40 s.
 * Needs nginx, haproxy, wrk, openssl and ports 8102, 8110, 8210, 8310, 9001-9013, 17410, 17510.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { haproxy } from './harness/peers.ts';
import { type Contestant, processes, Testbed, wrk } from './harness/testbed.ts';

const { values } = parseArgs({
  options: { settle: { type: 'string', default: '10' }, idle: { type: 'string', default: '10' } },
});
const NODE: Contestant = { name: 'flotilla', port: 8110, command: `${import.meta.dirname}/single-node.sh` };
const LOAD = { seconds: 3, connections: 64 };

const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0);

function statusField(folder: string, name: string): number {
  return Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(readFileSync(`${folder}/status`, 'utf8'))?.[1]);
}

function memoryMiB(root: number, field: string): number {
  return Math.round(sum(processes(root).map((pid) => statusField(`/proc/${pid}`, field))) / 1024);
}

/** Reads `schedstat`, because the hundredths of a second in `stat` are too coarse for an idle process. */
function activity(root: number): { readonly cpuNs: number; readonly wakeUps: number } {
  const threads = processes(root).flatMap((pid) =>
    readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}`),
  );
  return {
    cpuNs: sum(threads.map((thread) => Number.parseInt(readFileSync(`${thread}/schedstat`, 'utf8'), 10))),
    wakeUps: sum(threads.map((thread) => statusField(thread, 'voluntary_ctxt_switches'))),
  };
}

async function measure({ port }: Contestant, pid: number, settleSeconds: number): Promise<Record<string, number>> {
  wrk(`http://127.0.0.1:${port}/`, LOAD);
  const loaded = { 'peak MiB': memoryMiB(pid, 'VmHWM'), 'private under load': memoryMiB(pid, 'RssAnon') };
  await pause(settleSeconds * 1_000);
  const seconds = Number(values.idle);
  const before = activity(pid);
  await pause(seconds * 1_000);
  const after = activity(pid);
  return {
    ...loaded,
    'idle MiB': memoryMiB(pid, 'VmRSS'),
    'idle CPU, %': Number(((after.cpuNs - before.cpuNs) / seconds / 1e7).toFixed(2)),
    'wake-ups/s': Math.round((after.wakeUps - before.wakeUps) / seconds),
  };
}

const testbed = new Testbed();
try {
  await testbed.startOrigin();
  // The first start of a clone fills the compile cache, which takes more memory than any later start.
  await testbed.during(NODE, '0', () => Promise.resolve());
  const peer = haproxy(testbed);
  console.table({
    [NODE.name]: await testbed.during(NODE, '0', (pid) => measure(NODE, pid, Number(values.settle))),
    [peer.name]: await testbed.during(peer, '0', (pid) => measure(peer, pid, 0)),
  });
} finally {
  await testbed.close();
}
