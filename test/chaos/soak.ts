/**
 * Checks that overload causes no spurious elections. The proxy threads of all nodes are saturated throughout. In turn,
 * a 10 MB configuration is written, a wiped node catches up, garbage floods the Raft port, and the leader's process is
 * paused for 300 ms. Prints a table. Exits with 1 if the leader or the term changed.
 *
 *   ./scripts/with-node node test/chaos/soak.ts [--minutes 10]
 */
import { randomBytes } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { parse } from 'yaml';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';

const { values } = parseArgs({ options: { minutes: { type: 'string', default: '10' } } });
const untilMs = performance.now() + Number(values.minutes) * 60_000;
const CONNECTIONS_PER_NODE = 24;
const GARBAGE_MS = 3_000;
const GARBAGE_CHUNK = randomBytes(1024 * 1024);
const STALL_MS = 300;
const QUIET_MS = 2_000;
const BALLAST_BACKENDS = 500;
const BALLAST_TAGS = 20;
const BALLAST_TAG_CHARS = 1_000;
const WIPED_WITHIN_MS = 120_000;

/** Keeps the proxy threads busy. `count` returns the number of responses so far. */
function saturate(nodes: readonly ClusterNode[]): { readonly stop: () => void; readonly count: () => number } {
  let responseCount = 0;
  let isRunning = true;
  for (const { webPort } of nodes) {
    const agent = new Agent({ keepAlive: true, maxSockets: CONNECTIONS_PER_NODE });
    const once = (): void => {
      if (!isRunning) return agent.destroy();
      const outgoing = request({ host: '127.0.0.1', port: webPort, path: '/', agent }, (incoming) => {
        incoming.resume();
        incoming.once('close', once);
        responseCount += 1;
      });
      // The node may be down because it is being wiped.
      outgoing.once('error', () => void setTimeout(once, 200));
      outgoing.end();
    };
    for (let number = 0; number < CONNECTIONS_PER_NODE; number += 1) once();
  }
  return { stop: () => void (isRunning = false), count: () => responseCount };
}

const ballast = (round: number): object => {
  const text = String(round % 10).repeat(BALLAST_TAG_CHARS);
  const tags = Object.fromEntries(Array.from({ length: BALLAST_TAGS }, (_, at) => [`t${at}`, text]));
  const backends = Array.from({ length: BALLAST_BACKENDS }, (_, at) => ({
    id: `x${at}`,
    address: '127.0.0.1:9',
    state: 'maintenance',
    tags,
  }));
  return { name: 'ballast', health: { path: '/ready', intervalMs: 60_000, timeoutMs: 2_000 }, backends };
};

interface Stressor {
  readonly name: string;
  readonly run: (leader: ClusterNode, round: number) => Promise<string>;
}

const stressorsOf = (cluster: Cluster): readonly Stressor[] => [
  { name: 'saturated proxy threads alone', run: async () => sleep(QUIET_MS, '') },
  {
    name: 'a configuration of 10 MB',
    run: async (leader, round) => {
      const reply = await leader.call('PUT', '/v1/pools/ballast', { body: ballast(round), timeoutMs: 60_000 });
      return reply.status === 200 ? '' : `status ${reply.status} ${JSON.stringify(reply.body).slice(0, 200)}`;
    },
  },
  {
    name: 'a wiped node catches up',
    run: async (leader) => {
      const node = cluster.nodes.find((other) => other !== leader)!;
      await node.process.end('SIGKILL');
      const removed = await leader.call('DELETE', `/v1/members/${node.id}`);
      rmSync(`${node.dataDir}/raft`, { recursive: true, force: true });
      await node.joinThrough(leader);
      node.process.start();
      await node.waitReady(WIPED_WITHIN_MS);
      return removed.status === 200 ? '' : `removal: status ${removed.status}`;
    },
  },
  {
    name: 'garbage at the Raft port',
    run: async (leader) => {
      const settings = parse(readFileSync(leader.settingsFile, 'utf8')) as { readonly raftListen: string };
      const port = Number(settings.raftListen.split(':').at(-1));
      const endMs = performance.now() + GARBAGE_MS;
      let sentBytes = 0;
      while (performance.now() < endMs) sentBytes += await sendGarbage(port);
      return `${(sentBytes / 1e6 / (GARBAGE_MS / 1_000)).toFixed(0)} MB/s`;
    },
  },
  {
    name: `the leader is paused for ${STALL_MS} ms`,
    run: async (leader) => {
      leader.process.signal('SIGSTOP');
      await sleep(STALL_MS);
      leader.process.signal('SIGCONT');
      return '';
    },
  },
];

/** Sends random bytes on one connection. Resolves with the number of bytes written once the connection closes. */
function sendGarbage(port: number): Promise<number> {
  return new Promise((settle) => {
    const socket = connect({ host: '127.0.0.1', port });
    socket.on('error', () => undefined);
    socket.once('connect', () => socket.write(GARBAGE_CHUNK));
    socket.once('close', () => settle(socket.bytesWritten));
  });
}

interface Row {
  times: number;
  kept: number;
  terms: number;
  note: string;
}

async function run(): Promise<boolean> {
  // Relays would run in this thread, which the load keeps busy.
  const cluster = await Cluster.start({ faults: 'all' });
  const load = saturate(cluster.nodes);
  const rows = new Map<string, Row>();
  const startedMs = performance.now();
  try {
    for (let round = 0; performance.now() < untilMs || round === 0; round += 1) {
      for (const stressor of stressorsOf(cluster)) {
        const leader = await cluster.leader();
        const before = await termOf(leader);
        const loggedChars = leader.process.output.length;
        const note = await stressor.run(leader, round);
        // If the load triggers an election, it does so within one or two election timeouts.
        await sleep(QUIET_MS);
        const after = await cluster.leader();
        const terms = (await termOf(after)) - before;
        if (terms > 0) console.log(leader.process.output.slice(loggedChars));
        const row = rows.get(stressor.name) ?? { times: 0, kept: 0, terms: 0, note: '' };
        rows.set(stressor.name, row);
        row.times += 1;
        row.kept += after === leader && terms === 0 ? 1 : 0;
        row.terms += terms;
        row.note = note === '' ? row.note : note;
        console.log(
          `${((performance.now() - startedMs) / 1_000).toFixed(0)} s  ${stressor.name}: ${terms} elections ${note}`,
        );
      }
    }
  } finally {
    load.stop();
    await cluster[Symbol.asyncDispose]();
  }
  const perSecond = load.count() / ((performance.now() - startedMs) / 1_000);
  console.log(`\n${perSecond.toFixed(0)} requests/s through the proxies throughout the run\n`);
  console.log('| stressor | times | leader kept | elections | note |\n|---|---:|---:|---:|---|');
  for (const [name, { times, kept, terms, note }] of rows)
    console.log(`| ${name} | ${times} | ${kept} | ${terms} | ${note} |`);
  return [...rows.values()].every(({ times, kept, terms }) => times === kept && terms === 0);
}

async function termOf(node: ClusterNode): Promise<number> {
  return waitFor(
    `the term of ${node.id}`,
    async () => (await node.call('GET', '/v1/status', { timeoutMs: 2_000 })).body.term as number,
    { timeoutMs: 20_000 },
  );
}

process.exitCode = (await run()) ? 0 : 1;
