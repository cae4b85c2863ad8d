/**
 * Compares the CPU time per request of the kernel engine with HAProxy, IPVS and the proxy engine.
 *
 *   ./scripts/with-node node bench/kernel-cost.ts [--seconds 1] [--rounds 60]
 *
 * Each machine is a network namespace. Forwarded packets belong to no process, so the cost is the CPU time of the
 * whole host minus that of the same requests without a balancer. Needs root, nginx, wrk and haproxy. IPVS also needs
 * ipvsadm and its kernel module, which `scripts/with-kernel` can provide.
 */
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Cluster } from '../test/harness/cluster.ts';
import { type Machine, run } from '../test/harness/lan.ts';
import { flotilla } from '../test/harness/process.ts';
import { median } from './harness/testbed.ts';

const VIRTUAL = '10.77.0.100';
/** The virtual address used by IPVS. */
const IPVS_ADDRESS = '10.77.0.110';
const PORTS = { kernel: 80, proxy: 81, haproxy: 82 };
const TICK_US = 10_000;
const [DIRECT, HAPROXY] = ['no balancer', 'HAProxy, mode tcp'];
/** On an emulated machine, a node takes minutes to start and seconds to commit. */
const START_MAX_MS = 600_000;
const LEASE_MS = 60_000;

const { values } = parseArgs({
  options: { seconds: { type: 'string', default: '1' }, rounds: { type: 'string', default: '60' } },
});
const SECONDS = Number(values.seconds);

const folder = mkdtempSync(join(tmpdir(), 'flotilla-kernel-'));
// Further nodes would only add noise.
const cluster = await Cluster.prepare({ network: 'lan', nodes: 1, addresses: [VIRTUAL], machines: ['b1'] });
const machine = (name: string): Machine => cluster.lan.machine(name);
const ORIGIN = machine('b1').address;

function start({ within: [program = '', ...args] }: Machine, ...command: readonly string[]): void {
  spawn(program, [...args, ...command], { stdio: ['ignore', 'ignore', 'inherit'] });
}

async function startOrigin(): Promise<void> {
  const { within } = machine('b1');
  const { code, stderr } = await flotilla(['backend-setup', '--apply', VIRTUAL, IPVS_ADDRESS], { within });
  if (code !== 0) throw new Error(stderr);
  const config = join(folder, 'nginx.conf');
  const ports = Object.values(PORTS).map((port) => `listen ${port};`);
  writeFileSync(
    config,
    `daemon off; worker_processes 1; pid ${folder}/nginx.pid; error_log ${folder}/nginx.log; events { worker_connections 4096; }
      http { access_log off; keepalive_requests 1000000000; server { ${ports.join(' ')} location / { return 200 "hello world\\n"; } } }`,
  );
  start(machine('b1'), 'nginx', '-c', config);
}

async function startNode(): Promise<void> {
  const engines = ['kernel', 'proxy'] as const;
  cluster.node('n1').process.start();
  await cluster.node('n1').process.waitForOutput('node started', START_MAX_MS);
  await cluster.configure({
    steering: { addresses: [{ name: 'web', address: `${VIRTUAL}/24` }], leaseMs: LEASE_MS },
    listeners: engines.map((name) => ({
      name,
      engine: name,
      port: PORTS[name],
      protocol: 'tcp',
      routes: [{ pool: name }],
    })),
    pools: engines.map((name) => ({
      name,
      health: { protocol: 'none' },
      backends: [{ id: 'b1', address: `${ORIGIN}:${PORTS[name]}` }],
    })),
  });
  await cluster.watch.holder(VIRTUAL);
}

/** Returns the total non-idle CPU time of the host, in microseconds. */
function busyUs(): number {
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0] = (
    readFileSync('/proc/stat', 'utf8').split('\n')[0] ?? ''
  )
    .split(/\s+/)
    .slice(1)
    .map(Number);
  return (user + nice + system + irq + softirq) * TICK_US;
}

function load(url: string): { readonly requests: number; readonly us: number } {
  const beforeUs = busyUs();
  const [program, ...args] = [...machine('client').within, 'wrk', '-t1', '-c64', `-d${SECONDS}`, url];
  const text = run(program, args);
  if (/Non-2xx|Socket errors/.test(text)) throw new Error(`wrk saw failures: ${text}`);
  return { requests: Number(/(\d+) requests in/.exec(text)?.[1]), us: busyUs() - beforeUs };
}

function startHaproxy(): void {
  const limits = ['connect', 'client', 'server'].map((side) => ` timeout ${side} 60s`);
  const lines = [
    'global',
    ' nbthread 1',
    'defaults',
    ' mode tcp',
    ...limits,
    'listen l',
    ` bind :${PORTS.haproxy}`,
    ` server b1 ${ORIGIN}:${PORTS.haproxy}`,
  ];
  writeFileSync(join(folder, 'haproxy.cfg'), `${lines.join('\n')}\n`);
  start(machine('n1'), 'haproxy', '-db', '-q', '-f', join(folder, 'haproxy.cfg'));
}

/** Returns false if IPVS is not available. */
function startIpvs(): boolean {
  const script = [
    `ip addr add ${IPVS_ADDRESS}/24 dev eth0`,
    `ipvsadm -A -t ${IPVS_ADDRESS}:80 -s rr`,
    `ipvsadm -a -t ${IPVS_ADDRESS}:80 -r ${ORIGIN} -g`,
  ].join(' && ');
  const [program, ...args] = [...machine('n1').within, 'sh', '-ec', script];
  return spawnSync(program, args).status === 0;
}

/** Returns a distribution-free 95% confidence interval for the median. */
function interval(all: readonly number[]): string {
  const sorted = all.toSorted((a, b) => a - b);
  const outside = Math.max(0, Math.floor(all.length / 2 - Math.sqrt(all.length)));
  return [sorted[outside], sorted.at(-1 - outside)].map((value) => value?.toFixed(1)).join(' to ');
}

async function compare(): Promise<void> {
  const contestants = new Map([
    [DIRECT, `http://${ORIGIN}/`],
    [HAPROXY, `http://${machine('n1').address}:${PORTS.haproxy}/`],
    ['Flotilla, engine proxy', `http://${VIRTUAL}:${PORTS.proxy}/`],
    ['Flotilla, engine kernel', `http://${VIRTUAL}:${PORTS.kernel}/`],
  ]);
  if (startIpvs()) contestants.set('IPVS', `http://${IPVS_ADDRESS}/`);
  else console.log('IPVS is not available');
  const perSecond = new Map<string, number[]>();
  const usPerRequest = new Map<string, number[]>();
  for (let round = 0; round < Number(values.rounds); round++) {
    if (round % 10 === 0) console.log(`round ${round + 1} of ${values.rounds}`);
    const beforeUs = busyUs();
    await sleep(SECONDS * 1_000);
    const idleUs = busyUs() - beforeUs;
    for (const [name, url] of contestants) {
      const { requests, us } = load(url);
      perSecond.set(name, [...(perSecond.get(name) ?? []), requests / SECONDS]);
      usPerRequest.set(name, [...(usPerRequest.get(name) ?? []), (us - idleUs) / requests]);
    }
  }
  // Subtract the baseline per round, because the machine's speed drifts by more than the kernel engine costs.
  const costsOf = (name: string): number[] =>
    (usPerRequest.get(name) ?? []).map((value, round) => value - (usPerRequest.get(DIRECT)?.[round] ?? NaN));
  const rows = [...contestants.keys()].map((name) => {
    const us = median(costsOf(name));
    const own = {
      'CPU µs/request': Number(us.toFixed(1)),
      '95 %': interval(costsOf(name)),
      'requests/CPU s, HAProxy = 1': Number((median(costsOf(HAPROXY)) / us).toFixed(1)),
    };
    return { name, 'requests/s': Math.round(median(perSecond.get(name) ?? [])), ...(name === DIRECT ? {} : own) };
  });
  console.table(rows);
}

try {
  await startOrigin();
  startHaproxy();
  await startNode();
  await compare();
} finally {
  await cluster[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true, force: true });
}
process.exit();
