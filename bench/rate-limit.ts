/**
 * Measures how closely three nodes together keep a rate limit, while the traffic moves and nodes fail.
 *
 *   ./scripts/with-node node bench/rate-limit.ts [--limit 1000] [--seconds 4] [--tls]
 *
 * Each phase offers twice the limit. Counting starts two seconds after the phase does, or five if a node is lost.
 */
import { appendFileSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode } from '../test/harness/cluster.ts';
import { flotilla } from '../test/harness/process.ts';

const { values } = parseArgs({
  options: {
    limit: { type: 'string', default: '1000' },
    seconds: { type: 'string', default: '4' },
    tls: { type: 'boolean', default: false },
  },
});
const LIMIT = Number(values.limit);
const SECONDS = Number(values.seconds);
const SETTLE_SECONDS = 2;
const TAKEOVER_SECONDS = 5;
const TICK_MS = 10;
const REQUEST = 'GET / HTTP/1.1\r\nHost: bench\r\n\r\n';

const filters = [{ type: 'rate-limit', requests: LIMIT, key: 'client-ip' }];
const routes = [{ match: {}, respond: { status: 200 }, filters }];
await using cluster = await Cluster.prepare({
  backends: 0,
  proxyThreads: 2,
  settings: { apiTokens: 'admin:a-token-so-that-calls-are-verified-0123456789' },
  env: { FLOTILLA_DEBUG: '1' },
  document: { listeners: [{ name: 'web', port: 8080, protocol: 'http', routes }], pools: [] },
});
if (values.tls) {
  const dir = `${cluster.directory}/certs`;
  await flotilla(['certs', 'init', '--dir', dir]);
  for (const { id, settingsFile } of cluster.nodes) {
    await flotilla(['certs', 'issue', id, '--dir', dir]);
    const [cert, key] = [`${dir}/${id}.pem`, `${dir}/${id}-key.pem`];
    const settings = { tlsCa: `${dir}/ca.pem`, tlsCert: cert, tlsKey: key, apiTlsCert: cert, apiTlsKey: key };
    for (const [name, path] of Object.entries(settings)) appendFileSync(settingsFile, `${name}: ${path}\n`);
  }
}
for (const node of cluster.nodes) node.process.start();
for (const { id, webPort } of cluster.nodes)
  await waitFor(`${id} to serve`, async () => (await fetch(`http://127.0.0.1:${webPort}`)).ok, { timeoutMs: 60_000 });
const [n1, n2, n3] = [cluster.node('n1'), cluster.node('n2'), cluster.node('n3')];

function cpuMs({ process: { pid } }: ClusterNode): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
  return (Number(fields[11]) + Number(fields[12])) * 10;
}

async function phase(
  title: string,
  nodes: readonly ClusterNode[],
  begin?: () => void,
  settleSeconds = SETTLE_SECONDS,
): Promise<object> {
  const admitted = Array.from({ length: settleSeconds + SECONDS }, () => 0);
  const startMs = performance.now();
  const cpuBeforeMs = cpuMs(n1);
  const sockets = [...nodes, ...nodes].map(({ webPort }) =>
    connect({ host: '127.0.0.1', port: webPort, noDelay: true }).on('data', (chunk: Buffer) => {
      const second = Math.floor((performance.now() - startMs) / 1_000);
      const count = chunk.toString('latin1').split('HTTP/1.1 200').length - 1;
      if (second < admitted.length) admitted[second] = (admitted[second] ?? 0) + count;
    }),
  );
  begin?.();
  for (let sent = 0; performance.now() - startMs < admitted.length * 1_000; await sleep(TICK_MS)) {
    const due = Math.floor((((performance.now() - startMs) / 1_000) * 2 * LIMIT) / (sockets.length || 1));
    for (const socket of sockets) socket.write(REQUEST.repeat(due - sent));
    sent = due;
  }
  for (const socket of sockets) socket.destroy();
  const total = admitted.slice(settleSeconds).reduce((sum, count) => sum + count, 0);
  return {
    phase: title,
    '% of the limit': Number(((100 * total) / SECONDS / LIMIT).toFixed(1)),
    'admitted in each second': admitted.join(' '),
    'CPU of n1, %': Math.round((cpuMs(n1) - cpuBeforeMs) / admitted.length / 10),
  };
}

await sleep(SETTLE_SECONDS * 1_000);
const rows = [
  await phase('idle', []),
  await phase('one node', [n1]),
  await phase('all nodes', [n1, n2, n3]),
  await phase('another node', [n3]),
  await phase('all nodes, a control thread crashes', [n1, n2, n3], () => n2.process.signal('SIGUSR2')),
  await phase('one node, n3 frozen', [n1], () => n3.process.signal('SIGSTOP'), TAKEOVER_SECONDS),
];
rows.push(await phase('all nodes, n3 is back', [n1, n2, n3], () => n3.process.signal('SIGCONT')));
console.table(rows);
