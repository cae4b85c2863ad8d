/**
 * Measures the CPU time that a node of a three-node cluster spends on sharing load and connection limits.
 *
 *   ./scripts/with-node node bench/sharing-cost.ts [--only saturated,slow] [--rounds 5] [--seconds 2]
 *
 * Each pool with the scope `cluster` has a twin with the scope `node`, and the difference is the cost. In `saturated`,
 * wrk saturates the first node while its peers get light traffic. `slow` has the requests of balance.ts, which cause far
 * more messages. The first node has CPU 0 to itself, and is the arbiter of the limits. Needs nginx, wrk and h2load.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, WEB_PORT } from '../test/harness/cluster.ts';
import { paced, saturate } from './harness/load.ts';
import { nameOf, threadsOf } from './harness/quota.ts';
import { SlowWorkers } from './harness/slow-workers.ts';
import { joinLoadCpu, ORIGIN_PORTS, spread, startCpuClock, withTestbed } from './harness/testbed.ts';

const text = (value: string) => ({ type: 'string', default: value }) as const;
const { values } = parseArgs({ options: { only: text('saturated,slow'), rounds: text('5'), seconds: text('2') } });
const seconds = Number(values.seconds);
const workers = await SlowWorkers.start();
const urlOf = (port: number, pool: string): string => `http://127.0.0.1:${port}/${pool}`;

interface Scenario {
  readonly name: string;
  readonly backends: readonly string[];
  readonly maxConnections: number;
  /** Resolves with the number of requests to the first node if it is saturated. */
  send(urls: readonly string[]): Promise<number | null>;
}

const SCENARIOS: readonly Scenario[] = [
  {
    name: 'saturated',
    backends: ORIGIN_PORTS.map((port) => `127.0.0.1:${port}`),
    maxConnections: 1_000,
    async send([first = '', ...peers]) {
      const light = peers.map((url) => paced(url, seconds, 2, 100));
      const [{ requests }] = await Promise.all([saturate(first, seconds, 64), ...light]);
      return requests;
    },
  },
  {
    name: 'slow',
    backends: workers.addresses,
    maxConnections: 1,
    send: (urls) =>
      workers.measure(urls, { seed: 1, seconds, serviceMs: 100, load: 0.8, slowdown: 1 }).then(() => null),
  },
];

function poolsOf({ name, backends, maxConnections }: Scenario) {
  return ['node', 'cluster'].flatMap((scope) => [
    { name: `${name}-load-${scope}`, backends, algorithm: 'least-connections', loadScope: scope },
    { name: `${name}-limit-${scope}`, backends, upstream: { maxConnections, maxConnectionsScope: scope } },
  ]);
}

async function measure({ nodes }: Cluster, scenario: Scenario, pool: string) {
  const { pid } = nodes[0]!.process;
  const control = threadsOf(pid).find((tid) => nameOf(pid, tid) === 'control');
  const controlMs = () => Number.parseInt(readFileSync(`/proc/${pid}/task/${control}/schedstat`, 'utf8'), 10) / 1e6;
  const [processUs, beforeMs, startMs] = [startCpuClock(pid), controlMs(), performance.now()];
  const requests = await scenario.send(nodes.map(({ webPort }) => urlOf(webPort, pool)));
  const wholeMs = requests === null ? performance.now() - startMs : processUs() / 1000;
  return { pool, percent: (100 * (controlMs() - beforeMs)) / wholeMs, requestUs: requests && processUs() / requests };
}

async function compare(cluster: Cluster, scenario: Scenario): Promise<void> {
  const pools = poolsOf(scenario).map(({ name }) => name);
  const samples = [];
  for (let round = 0; round <= Number(values.rounds); round++)
    for (const pool of pools) samples.push(await measure(cluster, scenario, pool));
  // The first round only warms up the code.
  for (const [pool, own] of Map.groupBy(samples.slice(pools.length), (sample) => sample.pool)) {
    const [percents, costsUs] = [own.map(({ percent }) => percent), own.flatMap(({ requestUs }) => requestUs ?? [])];
    const whole = costsUs.length === 0 ? 'a core' : `the process, ${spread(costsUs, 1, ' µs')} per request`;
    console.log(`${pool.padEnd(25)}control thread ${spread(percents, 1, ' %')} of ${whole}`);
  }
}

const chosen = SCENARIOS.filter(({ name }) => values.only.split(',').includes(name));
if (chosen.length === 0) throw new Error(`--only takes ${SCENARIOS.map(({ name }) => name).join(', ')}.`);
await withTestbed(async (testbed) => {
  await testbed.startOrigin();
  const pools = chosen.flatMap(poolsOf).map((pool) => ({ ...pool, health: { path: '/' } }));
  for (const { name } of pools) testbed.file(name, '');
  const routes = pools.map(({ name }) => ({ match: { path: `/${name}` }, pool: name }));
  const document = { listeners: [{ name: 'web', port: WEB_PORT, protocol: 'http', routes }], pools };
  await using cluster = await Cluster.prepare({ backends: 0, proxyThreads: 1, document });
  for (const node of cluster.nodes) node.process.start();
  for (const node of cluster.nodes) await node.waitReady();
  for (const url of cluster.nodes.flatMap(({ webPort }) => pools.map(({ name }) => urlOf(webPort, name))))
    await waitFor(url, async () => (await fetch(url, { method: 'HEAD' })).ok);
  for (const [index, node] of cluster.nodes.entries())
    execFileSync('taskset', ['--all-tasks', '-pc', index === 0 ? '0' : '1', String(node.process.pid)]);
  joinLoadCpu();
  for (const scenario of chosen) await compare(cluster, scenario);
});
