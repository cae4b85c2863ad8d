/**
 * Measures how long writes stop if the leader's control thread hangs, and counts the elections during a large change.
 *
 *   ./scripts/with-node node bench/hung-leader.ts [--routes 20000]
 *
 * To starve the nodes, run it with `taskset -c 0` beside other work, and without the right to raise priorities.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../test/harness/cluster.ts';

const { values } = parseArgs({ options: { routes: { type: 'string', default: '20000' } } });
const WAIT = { timeoutMs: 120_000, everyMs: 250 };
/** Longer than the announcements of a starting node, and than the publication of a change. */
const SETTLE_MS = 3_000;

/** Preloaded into the nodes. A request for /hang/HOW blocks the thread of the API until the file HOW exists. */
const PRELOAD = `
require('node:diagnostics_channel').subscribe('http.server.request.start', ({ request }) => {
  const [, action, how] = request.url.split('/');
  while (action === 'hang' && !require('node:fs').existsSync(__dirname + '/' + how))
    if (how === 'sleeps') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
});`;

await using cluster = await Cluster.start({
  backends: 1,
  envOf(_id, directory) {
    writeFileSync(join(directory, 'hang.cjs'), PRELOAD);
    return { NODE_OPTIONS: `--require ${join(directory, 'hang.cjs')}` };
  },
});

for (const [at, how] of ['sleeps', 'spins'].entries()) {
  await sleep(SETTLE_MS);
  const [leader, [follower]] = [await cluster.leader(), await cluster.followers()];
  const startMs = performance.now();
  const hang = fetch(`http://${leader.api}/hang/${how}`);
  await sleep(200);
  const write = () => follower?.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 10 + at } });
  await waitFor('a write', async () => (await write())?.status === 200, { ...WAIT, everyMs: 10 });
  console.log(`the leader ${how}: no writes for ${(performance.now() - startMs).toFixed(0)} ms`);
  writeFileSync(join(cluster.directory, how), '');
  await hang;
}

const term = async (): Promise<number> => (await (await cluster.leader()).call('GET', '/v1/status', WAIT)).body.term;
const routes = Array.from({ length: Number(values.routes) }, (_, at) => ({
  match: { host: `r${at}.test` },
  pool: `p${at}`,
}));
const body = {
  listeners: [{ name: 'web', port: 8080, protocol: 'http', routes }],
  pools: routes.map(({ pool }) => ({ name: pool, backends: [] })),
};
const [termBefore, startMs] = [await term(), performance.now()];
const { status } = await (await cluster.leader()).call('PUT', '/v1/config', { body, ...WAIT });
const tookMs = (performance.now() - startMs).toFixed(0);
await sleep(SETTLE_MS);
await cluster.converge();
console.log(
  `${values.routes} routes and pools: status ${status} after ${tookMs} ms; elections: ${(await term()) - termBefore}`,
);
