/**
 * Measures one node under load: the cost of the access log and of reading metrics, and the gain from a second proxy
 * thread.
 *
 *   ./scripts/with-node node bench/proxy-load.ts [--rounds 3] [--seconds 3] [--only log,threads,scaling]
 *
 * - log, threads: CPU time per request, because two cores cannot run two proxy threads and also saturate them.
 * - scaling: requests per second with one and two proxy threads. Each is limited to a quarter of a core, so that the
 *   load generator can saturate them. Needs root and cgroup v1.
 *
 * Needs nginx, wrk, openssl and ports 8110-8510, 9001-9023, 17410, 17510.
 */
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { cpuUs, median, processes, Testbed, wrk } from './harness/testbed.ts';
import type { Contestant } from './harness/testbed.ts';
import { canLimitThreads, nameOf, ThreadQuota, threadsOf } from './harness/quota.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '3' },
    only: { type: 'string', default: 'log,threads,scaling' },
  },
});
const NODE = fileURLToPath(new URL('single-node.sh', import.meta.url));
const METRICS = 'http://127.0.0.1:17410/metrics';
const PORT = 8110;
const CONNECTIONS = 64;
/** The share of a core that each proxy thread gets in the scaling measurement. */
const THREAD_SHARE = 0.25;
const seconds = Number(values.seconds);
const testbed = new Testbed();
const table: Record<string, Record<string, string>> = {};

function node(env: Record<string, string> = {}): Contestant {
  return { name: 'flotilla', port: PORT, command: NODE, env };
}

/** Measures the CPU time per request of each variant, alternating between them. */
async function costs(variants: Readonly<Record<string, Variant>>): Promise<void> {
  const all = new Map<string, number[]>();
  for (let round = 0; round < Number(values.rounds); round += 1)
    for (const [name, { contestant, cpus, everySecond: beside }] of Object.entries(variants))
      await testbed.during(contestant, cpus, async (pid) => {
        const url = `http://127.0.0.1:${PORT}/`;
        wrk(url, { seconds: 2, connections: CONNECTIONS });
        let requests = 0;
        const before = cpuUs(pid);
        for (let second = 0; second < seconds; second += 1) {
          requests += wrk(url, { seconds: 1, connections: CONNECTIONS }).requests;
          await beside?.();
        }
        const costUs = all.get(name) ?? [];
        all.set(name, costUs);
        costUs.push((cpuUs(pid) - before) / requests);
      });
  for (const [name, costUs] of all) table[name] = { result: `${median(costUs).toFixed(1)} µs of CPU per request` };
}

interface Variant {
  readonly contestant: Contestant;
  readonly cpus: string;
  /** Runs once per second during the measurement. */
  readonly everySecond?: () => Promise<void>;
}

async function scrape(): Promise<void> {
  const response = await fetch(METRICS);
  if (!(await response.text()).includes('flotilla_')) throw new Error('no metrics');
}

/**
 * Measures requests per second with one and two proxy threads, each limited to the same share of its own core. The
 * single thread is measured on both cores, because wakeups are cheaper on the load generator's core.
 */
async function scaling(): Promise<void> {
  if (!canLimitThreads()) {
    table['speedup with two proxy threads'] = { result: 'not measured: needs root and cgroup v1' };
    return;
  }
  const variants = [[0], [1], [0, 1]].map((cpus) => ({ cpus, rates: [] as number[] }));
  for (let round = 0; round < Number(values.rounds); round += 1)
    for (const { cpus, rates } of variants) rates.push(await limitedRate(cpus));
  const [first = NaN, second = NaN, both = NaN] = variants.map(({ rates }) => median(rates));
  table[`one proxy thread, ${THREAD_SHARE} of core 0`] = { result: `${first.toFixed(0)} requests/s` };
  table[`one proxy thread, ${THREAD_SHARE} of core 1`] = { result: `${second.toFixed(0)} requests/s` };
  table[`two proxy threads, ${THREAD_SHARE} of a core each`] = { result: `${both.toFixed(0)} requests/s` };
  table['speedup with two proxy threads'] = { result: `${((2 * both) / (first + second)).toFixed(2)} x` };
}

/** Returns the requests per second with one quota-limited proxy thread on each of the given cores. */
async function limitedRate(cpus: readonly number[]): Promise<number> {
  const quotas: ThreadQuota[] = [];
  const rate = await testbed.during(node({ THREADS: String(cpus.length) }), '0,1', async (root) => {
    const pid = processes(root).find((candidate) =>
      threadsOf(candidate).some((tid) => nameOf(candidate, tid) === 'proxy-0'),
    );
    if (pid === undefined) throw new Error('no process with proxy threads');
    const url = `http://127.0.0.1:${PORT}/`;
    wrk(url, { seconds: 3, connections: CONNECTIONS });
    for (const [at, cpu] of cpus.entries())
      quotas.push(new ThreadQuota(pid, `proxy-${at}`, { share: THREAD_SHARE, cpu }));
    return wrk(url, { seconds, connections: CONNECTIONS }).perSecond;
  });
  for (const quota of quotas) await quota.remove();
  return rate;
}

const measures: Record<string, () => Promise<void>> = {
  scaling,
  log: () =>
    costs({
      'no access log': { contestant: node(), cpus: '0' },
      'metrics read each second': { contestant: node(), cpus: '0', everySecond: scrape },
      'access log of 1 % of the requests': { contestant: node({ LOG_RATIO: '0.01' }), cpus: '0' },
      'access log of every request': { contestant: node({ LOG_RATIO: '1' }), cpus: '0' },
    }),
  threads: () =>
    costs({
      'one proxy thread on two cores': { contestant: node(), cpus: '0,1' },
      'two proxy threads on two cores': { contestant: node({ THREADS: '2' }), cpus: '0,1' },
    }),
};

try {
  await testbed.startOrigin();
  for (const name of values.only.split(',')) await measures[name]?.();
} finally {
  await testbed.close();
}
console.table(table);
