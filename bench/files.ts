/**
 * Compares the CPU time per request for static files with nginx, both with and without `sendfile`.
 *
 *   ./scripts/with-node node bench/files.ts [--rounds 2] [--seconds 2] [--connections 64]
 *
 * The server runs on core 0 and the load generator on core 1. The CPU time includes all threads.
 * Needs wrk, nginx, openssl and ports 8101-8502, 17410, 17510 of 127.0.0.1.
 */
import { randomBytes } from 'node:crypto';
import { chmodSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { nginx } from './harness/peers.ts';
import { type Contestant, LAUNCHER, median, startCpuClock, Testbed, wrk } from './harness/testbed.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '2' },
    seconds: { type: 'string', default: '2' },
    connections: { type: 'string', default: '64' },
  },
});
const FLOTILLA_PORT = 8110;
/** Unmeasured load before each run of Flotilla, to let the JIT compiler warm up. */
const WARM_UP_SECONDS = 2;
const FILES = { '4k.bin': randomBytes(4_096), '1m.bin': randomBytes(1_048_576) };

function flotilla(): Contestant {
  const routes = [{ files: { root: testbed.folder } }];
  const listener = { name: 'web', port: FLOTILLA_PORT, protocol: 'http', accessLog: { sampleRatio: 0 }, routes };
  const file = testbed.file('flotilla.json', JSON.stringify({ listeners: [listener] }));
  const data = mkdtempSync(join(testbed.folder, 'node-'));
  const command =
    `${LAUNCHER} node --node-id bench --data-dir ${data} --initial-config ${file} --api-listen 127.0.0.1:17410 ` +
    '--raft-listen 127.0.0.1:17510 --bind-address 127.0.0.1 --proxy-threads 1 --log-level warn';
  return { name: 'flotilla', port: FLOTILLA_PORT, command, env: { FLOTILLA_FILE_ROOTS: testbed.folder } };
}

/** Microseconds of CPU time per request, by file and server. */
const samples = new Map<string, number[]>();

async function measure(server: string, contestant: Contestant): Promise<void> {
  const connections = Number(values.connections);
  await testbed.during(contestant, '0', async (pid) => {
    for (const [name, content] of Object.entries(FILES)) {
      const url = `http://127.0.0.1:${contestant.port}/${name}`;
      await waitFor(url, async () =>
        content.equals(await (await fetch(url, { headers: { connection: 'close' } })).bytes()),
      );
      if (server === 'flotilla') wrk(url, { connections, seconds: WARM_UP_SECONDS });
      const usedUs = startCpuClock(pid);
      const { requests } = wrk(url, { connections, seconds: Number(values.seconds) });
      samples.getOrInsert(`${name} ${server}`, []).push(usedUs() / requests);
    }
  });
}

const testbed = new Testbed();
try {
  // When started as root, nginx workers run as another user.
  chmodSync(testbed.folder, 0o755);
  for (const [name, content] of Object.entries(FILES)) testbed.file(name, content);
  const certificate = testbed.certificate();
  const server = `location ~ \\.bin$ { root ${testbed.folder}; }`;
  for (let round = 0; round < Number(values.rounds); round += 1) {
    await measure('nginx', nginx(testbed, certificate, { server }));
    await measure('sendfile', nginx(testbed, certificate, { server, http: 'sendfile on; tcp_nopush on;' }));
    await measure('flotilla', flotilla());
  }
} finally {
  await testbed.close();
}

console.table(
  Object.keys(FILES).map((file) => {
    const us = (server: string): number => median(samples.get(`${file} ${server}`) ?? []);
    return {
      file,
      'nginx µs': us('nginx').toFixed(1),
      'with sendfile µs': us('sendfile').toFixed(1),
      'Flotilla µs': us('flotilla').toFixed(1),
      'relative to nginx': (us('flotilla') / us('nginx')).toFixed(2),
      'relative to sendfile': (us('flotilla') / us('sendfile')).toFixed(2),
    };
  }),
);
