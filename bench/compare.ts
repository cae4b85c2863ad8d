/**
 * Regenerates the proxy table of docs/performance.md: one node with one proxy thread beside HAProxy, nginx, Traefik and
 * Caddy. The default run takes about ten minutes.
 *
 *   ./scripts/with-node node bench/compare.ts --install     once; needs micromamba and the network
 *   ./scripts/with-node node bench/compare.ts [--write] [--rounds 3] [--seconds 1.2] [--rate 2000] [--peers DIR]
 *       [--only flotilla,nginx,traefik,caddy] [--workloads get,paced,...]
 *
 * --install puts nginx, Traefik and Caddy from conda-forge into --peers, by default .tools/peers. HAProxy is the
 * reference and always runs. The contestant `flotilla:VALUE` is a node with FLOTILLA_PROXY_IO=VALUE, and
 * `flotilla@PATH` one with another launcher, for paired runs. `WORKLOADS` lists the workloads. --rate is the
 * requests per second of the workload `paced`. --write also puts the table into docs/performance.md.
 *
 * The proxy runs on core 0, the origins and the load generator on core 1. Contestants take turns within each round,
 * because the machine's speed drifts, and are paused in between, so that their timers do not disturb the others.
 * Needs haproxy, nginx, wrk, h2load (nghttp2), openssl and ports 8101-8519, 9001-9023, 17410-17519 of 127.0.0.1.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, release, totalmem } from 'node:os';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { observeHandshakes } from './harness/handshakes.ts';
import { fullHandshakes, multiplexed, paced, resumedHandshakes, saturate, unaryCalls } from './harness/load.ts';
import {
  BACKEND_TLS_OFFSET,
  caddy,
  flotilla,
  GRPC_OFFSET,
  haproxy,
  nginx,
  TCP_OFFSET,
  TLS_OFFSET,
  traefik,
} from './harness/peers.ts';
import type { Certificate } from './harness/peers.ts';
import { replaying } from './harness/replay.ts';
import {
  joinLoadCpu,
  LAUNCHER,
  originRequests,
  residentMiB,
  serves,
  signalAll,
  spread,
  startCpuClock,
  withTestbed,
} from './harness/testbed.ts';
import type { Contestant, Testbed } from './harness/testbed.ts';
import { BROWSER_FIELDS, BROWSERS, GRPC_CLIENTS } from './harness/traffic.ts';

const PACKAGES = ['nginx=1.31.1', 'traefik=3.7.1', 'caddy=2.11.2'];
const DOCUMENT = fileURLToPath(new URL('../docs/performance.md', import.meta.url));
const MARKED = /(?<=<!-- compare -->)[\s\S]*(?=<!-- \/compare -->)/;
const CONNECTIONS = 64;
/** Unmeasured load before each workload. A node needs longer, for its JIT compiler. */
const WARM_UP_SECONDS = { node: 5, peer: 0.4 };
/** Unmeasured load at the start of each round, while connections are set up and overdue timers run. */
const RAMP_SECONDS = 0.25;
/** The load outlasts the measurement by this time, which keeps the closing of connections out of it. */
const TAIL_SECONDS = 0.05;
const OBSERVE_SECONDS = 0.3;

const { values } = parseArgs({
  options: {
    install: { type: 'boolean', default: false },
    write: { type: 'boolean', default: false },
    peers: { type: 'string', default: fileURLToPath(new URL('../.tools/peers', import.meta.url)) },
    only: { type: 'string', default: 'flotilla,nginx,traefik,caddy' },
    workloads: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '1.2' },
    rate: { type: 'string', default: '2000' },
  },
});

interface Workload {
  readonly title: string;
  /** The listener's distance from the contestant's HTTP port. */
  readonly offset?: number;
  readonly path?: string;
  /** Generates the load. A generator with a fixed rate returns the p99 latency in milliseconds. */
  readonly load: (url: string, seconds: number, connections: number) => Promise<unknown>;
  /** Each request has its own TLS handshake. */
  readonly handshakes?: boolean;
  /** Contestants that are not set up for this workload. */
  readonly without?: readonly string[];
}

const WORKLOADS: Readonly<Record<string, Workload>> = {
  get: { title: 'small GETs, keep-alive', load: saturate },
  tls: { title: 'small GETs over TLS, keep-alive', offset: TLS_OFFSET, load: saturate },
  browser: { title: "small GETs with a browser's headers", load: (...common) => saturate(...common, BROWSER_FIELDS) },
  close: { title: 'a connection per request', load: (...common) => saturate(...common, ['Connection: close']) },
  resumed: {
    title: 'a resumed TLS handshake per request',
    offset: TLS_OFFSET,
    load: resumedHandshakes,
    handshakes: true,
  },
  handshake: { title: 'a full TLS handshake per request', offset: TLS_OFFSET, load: fullHandshakes, handshakes: true },
  '64k': { title: 'bodies of 64 KiB', path: '/64k', load: saturate },
  bulk: {
    title: 'downloads of 1 MiB through a TCP listener',
    offset: TCP_OFFSET,
    path: '/1m',
    load: saturate,
    without: ['caddy'],
  },
  h2: { title: 'browser traffic over HTTP/2 and TLS', offset: TLS_OFFSET, load: replaying(BROWSERS) },
  'h2-small': { title: 'small GETs over HTTP/2 and TLS', offset: TLS_OFFSET, load: multiplexed },
  grpc: {
    title: 'unary gRPC calls',
    offset: GRPC_OFFSET,
    load: replaying(GRPC_CLIENTS),
    without: ['traefik', 'caddy'],
  },
  'grpc-h2load': {
    title: 'identical gRPC calls with a Content-Length',
    offset: GRPC_OFFSET,
    path: '/bench.Echo/Say',
    load: unaryCalls,
    without: ['traefik', 'caddy'],
  },
  'backend-tls': {
    title: 'small GETs with TLS to backends',
    offset: BACKEND_TLS_OFFSET,
    load: saturate,
    without: ['traefik', 'caddy'],
  },
  paced: {
    title: `small GETs at ${Number(values.rate).toLocaleString('en')} per second`,
    load: (url, seconds, connections) => paced(url, seconds, connections, Number(values.rate)),
  },
};

interface Entrant extends Contestant {
  /** The product's name and version. */
  readonly title: string;
}

interface Running extends Entrant {
  readonly pid: number;
}

function version(program: string, flag: string): string {
  const { stdout, stderr, error } = spawnSync(program, [flag], { encoding: 'utf8' });
  if (error !== undefined) throw error;
  return /\d+\.\d+\.\d+/.exec(stdout + stderr)?.[0] ?? '(unknown version)';
}

function installed(name: string): string {
  const path = resolve(values.peers, 'bin', name);
  if (!existsSync(path)) throw new Error(`${path} does not exist. Run this command with --install first.`);
  return path;
}

function entrant(testbed: Testbed, tls: Certificate, name: string, slot: number): Entrant {
  if (name === 'haproxy') return { ...haproxy(testbed, tls), title: `HAProxy ${version(name, '-v')}` };
  if (name === 'nginx')
    return { ...nginx(testbed, tls, {}, installed(name)), title: `nginx ${version(installed(name), '-v')}` };
  if (name === 'traefik')
    return { ...traefik(testbed, tls, installed(name)), title: `Traefik ${version(installed(name), 'version')}` };
  if (name === 'caddy')
    return { ...caddy(testbed, tls, installed(name)), title: `Caddy ${version(installed(name), 'version')}` };
  // A local path does not belong in the manual.
  const label = values.write ? name.replace(/@.*/, '') : name;
  return { ...flotilla(name, slot), title: label.replace('flotilla', 'Flotilla').replace(':', ', ') };
}

/** Lets a contestant run for the duration of `act`, and leaves it paused. */
async function turn<T>({ name, pid, port }: Running, act: () => T | Promise<T>): Promise<T> {
  signalAll(pid, 'SIGCONT');
  await waitFor(`a response from ${name}`, () => serves(port));
  const result = await act();
  signalAll(pid, 'SIGSTOP');
  return result;
}

interface Sample {
  readonly usPerRequest: number;
  readonly p99Ms: number | null;
}

function generate({ port }: Running, { offset = 0, path = '/', load }: Workload, seconds: number): Promise<unknown> {
  const origin = offset === TLS_OFFSET ? 'https://localhost' : 'http://127.0.0.1';
  return load(`${origin}:${port + offset}${path}`, seconds, CONNECTIONS);
}

/** Returns the CPU time per request within a running load. Generators report only totals, so the origins count. */
async function cost(pid: number, seconds: number): Promise<number> {
  await sleep(RAMP_SECONDS * 1000);
  const usedUs = startCpuClock(pid);
  const before = await originRequests();
  await sleep(seconds * 1000);
  return usedUs() / ((await originRequests()) - before);
}

const takingPart = (all: readonly Running[], { without = [] }: Workload): Running[] =>
  all.filter(({ name }) => !without.includes(name));

async function warmUp(all: readonly Running[], workload: Workload, factor: number): Promise<void> {
  for (const contestant of takingPart(all, workload)) {
    const seconds = contestant.name.startsWith('flotilla') ? WARM_UP_SECONDS.node * factor : WARM_UP_SECONDS.peer;
    // Closing connections invalidates compiled code the first time, so that has to happen within the warm-up.
    for (const share of [1 / 3, 2 / 3]) await turn(contestant, () => generate(contestant, workload, seconds * share));
  }
}

/** Returns the samples of each contestant, one per round. */
async function measure(all: readonly Running[], workload: Workload): Promise<Sample[][]> {
  const samples = new Map(all.map((contestant) => [contestant, [] as Sample[]]));
  const able = takingPart(all, workload);
  const seconds = Number(values.seconds);
  for (let round = 1; round <= Number(values.rounds); round += 1) {
    process.stderr.write(`  round ${round}, µs per request:`);
    // Reversing the order cancels a steady drift.
    for (const contestant of round % 2 === 1 ? able : able.toReversed()) {
      const [usPerRequest, result] = await turn(contestant, () =>
        Promise.all([
          cost(contestant.pid, seconds),
          generate(contestant, workload, RAMP_SECONDS + seconds + TAIL_SECONDS),
        ]),
      );
      samples.get(contestant)?.push({ usPerRequest, p99Ms: typeof result === 'number' ? result : null });
      process.stderr.write(`  ${contestant.name} ${usPerRequest.toFixed(1)}`);
    }
    process.stderr.write('\n');
  }
  return [...samples.values()];
}

/** Returns the cells of a row: the reference's CPU time, and the others' as multiples of it in the same round. */
function costs([reference = [], ...others]: readonly Sample[][]): string[] {
  const referenceUs = reference.map(({ usPerRequest }) => usPerRequest);
  const ratio = ({ usPerRequest }: Sample, round: number): number => usPerRequest / (referenceUs[round] ?? NaN);
  const cells = others.map((samples) => (samples.length === 0 ? 'not measured' : spread(samples.map(ratio), 2)));
  return [spread(referenceUs, 1, ' µs'), ...cells];
}

async function tabulate(all: readonly Running[], workloads: readonly Workload[]): Promise<string[][]> {
  const rows: string[][] = [];
  const memory: string[][] = [];
  const peaks = (): string[] => all.map(({ pid }) => `${residentMiB(pid, 'VmHWM').toFixed(0)} MiB`);
  for (const [at, workload] of workloads.entries()) {
    console.error(`[${at + 1}/${workloads.length}, ${process.uptime().toFixed(0)} s] ${workload.title}`);
    // The first workload also has to compile the code that all workloads share.
    await warmUp(all, workload, at === 0 ? 2 : 1);
    const samples = await measure(all, workload);
    rows.push([workload.title, ...costs(samples)]);
    const p99s = samples.map((own) => own.flatMap(({ p99Ms }) => p99Ms ?? []));
    if (p99s.flat().length > 0) rows.push(['… p99 latency', ...p99s.map((own) => spread(own, 2, ' ms'))]);
    if (workload.handshakes === true) {
      const load = (url: string): Promise<unknown> => workload.load(url, OBSERVE_SECONDS, 1);
      const kinds: string[] = [];
      for (const item of all) kinds.push(await turn(item, () => observeHandshakes(item.port + TLS_OFFSET, load)));
      rows.push(['… as observed (TLS 1.3)', ...kinds]);
    }
    if (at === 0 && workloads.length > 1) memory.push([`peak memory: ${workload.title}`, ...peaks()]);
  }
  return [...rows, ...memory, ['peak memory: whole run', ...peaks()]];
}

function markdown(all: readonly Running[], rows: readonly string[][]): string {
  const system = /PRETTY_NAME="(.*)"/.exec(readFileSync('/etc/os-release', 'utf8'))?.[1] ?? 'unknown distribution';
  const hardware = `${cpus().length} cores (${cpus()[0]?.model}), ${(totalmem() / 2 ** 30).toFixed(0)} GiB`;
  return [
    "CPU time per request, as a multiple of HAProxy's in the same round; lower is better.",
    `Each cell has the median and the range of ${values.rounds} rounds of ${values.seconds} s.`,
    `The load comes from ${CONNECTIONS} connections, as fast as possible unless a rate is given.`,
    '',
    `| | ${all.map(({ title }) => title).join(' | ')} |`,
    `|---|${'---:|'.repeat(all.length)}`,
    ...rows.map((cells) => `| ${cells.join(' | ')} |`),
    '',
    `Machine: ${hardware}, ${system}, Linux ${/^[\d.]+/.exec(release())?.[0]}.`,
    `Flotilla ${version(LAUNCHER, '--version')} on Node.js ${process.versions.node}.`,
    'The certificates have ECDSA P-256 keys.',
    "HAProxy is the system's build. The other peers are conda-forge's, whose nginx is built with `--with-debug`.",
  ].join('\n');
}

function compare(): Promise<string> {
  const workloads = (values.workloads?.split(',') ?? Object.keys(WORKLOADS)).map((name) => {
    const workload = WORKLOADS[name];
    if (workload === undefined) throw new Error(`Unknown workload ${name}. Use ${Object.keys(WORKLOADS).join(', ')}.`);
    return workload;
  });
  for (const option of ['rounds', 'seconds', 'rate'] as const)
    if (!(Number(values[option]) > 0)) throw new Error(`--${option} must be a positive number.`);
  // The host's configuration could select other TLS groups, and only for the programs that use its OpenSSL.
  process.env['OPENSSL_CONF'] = '/dev/null';
  joinLoadCpu();
  return withTestbed(async (testbed) => {
    const tls = testbed.certificate();
    const names = [...new Set(['haproxy', ...values.only.split(',')])];
    const entrants = names.map((name, slot) => entrant(testbed, tls, name, slot));
    await testbed.startOrigin();
    const all: Running[] = [];
    for (const item of entrants) {
      console.error(`starting ${item.title}`);
      const running = { ...item, pid: await testbed.start(item, '0') };
      await turn(running, () => all.push(running));
    }
    return markdown(all, await tabulate(all, workloads));
  });
}

if (values.install) {
  const channel = ['--override-channels', '-c', 'conda-forge'];
  execFileSync('micromamba', ['create', '-y', '-p', resolve(values.peers), ...channel, ...PACKAGES], {
    stdio: 'inherit',
  });
} else {
  if (values.write && !MARKED.test(readFileSync(DOCUMENT, 'utf8')))
    throw new Error(`${DOCUMENT} lacks the markers <!-- compare --> and <!-- /compare -->. Add them around the table.`);
  const table = await compare();
  console.log(table);
  if (values.write)
    writeFileSync(
      DOCUMENT,
      readFileSync(DOCUMENT, 'utf8').replace(MARKED, () => `\n${table}\n`),
    );
}
