/**
 * Compares the speed of one HTTP/2 stream with HAProxy: an upload from a distant client, and a response from a distant
 * backend. HAProxy gets a window of 1 MiB, because the default of version 2 allows only 0.6 MB/s at 100 ms. A relay adds
 * the delay, so TCP's slow start is not included.
 *
 *   ./scripts/with-node node bench/distance.ts [--round-trip-ms 100] [--megabytes 10] [--rounds 3]
 *
 * A transfer is cut off after five seconds. Needs curl, haproxy and ports 8110, 8111, 17410, 17510 of 127.0.0.1.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import type { AddressInfo, Server } from 'node:net';
import { parseArgs } from 'node:util';
import { startDistantLink } from '@flotilla/dataplane/testing';
import { waitFor } from '@flotilla/shared/testing';
import { type Contestant, LAUNCHER, median, serves, type Testbed, withTestbed } from './harness/testbed.ts';

const { values } = parseArgs({
  options: {
    'round-trip-ms': { type: 'string', default: '100' },
    megabytes: { type: 'string', default: '10' },
    rounds: { type: 'string', default: '3' },
  },
});
const [UPLOAD_PORT, DOWNLOAD_PORT] = [8110, 8111];
const ROUND_TRIP_MS = Number(values['round-trip-ms']);
const BODY = Buffer.alloc(Number(values.megabytes) * 1e6);
const CURL_TIMEOUT_CODE = 28;

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return (server.address() as AddressInfo).port;
}

function haproxy(testbed: Testbed, sinkPort: number, sourcePort: number): Contestant {
  const file = testbed.file(
    'haproxy.cfg',
    `global
      maxconn 100
      tune.h2.initial-window-size 1048576
    defaults
      mode http
      http-reuse always
      timeout connect 5s
      timeout client 60s
      timeout server 60s
    listen upload
      bind 127.0.0.1:${UPLOAD_PORT} proto h2
      server sink 127.0.0.1:${sinkPort}
    listen download
      bind 127.0.0.1:${DOWNLOAD_PORT}
      server source 127.0.0.1:${sourcePort} proto h2\n`,
  );
  return { name: 'HAProxy', port: UPLOAD_PORT, command: `haproxy -db -q -f ${file}` };
}

function flotilla(testbed: Testbed, sinkPort: number, sourcePort: number): Contestant {
  const listeners = [
    { name: 'upload', port: UPLOAD_PORT, protocol: 'http', routes: [{ pool: 'sink' }] },
    { name: 'download', port: DOWNLOAD_PORT, protocol: 'http', routes: [{ pool: 'source' }] },
  ];
  const pools = [
    { name: 'sink', backends: [{ address: `127.0.0.1:${sinkPort}` }] },
    { name: 'source', backends: [{ address: `127.0.0.1:${sourcePort}` }], upstream: { protocol: 'h2c' } },
  ];
  const file = testbed.file('flotilla.json', JSON.stringify({ listeners, pools }));
  const command =
    `${LAUNCHER} node --node-id bench --data-dir ${testbed.folder}/node --initial-config ${file} --proxy-threads 1 ` +
    '--api-listen 127.0.0.1:17410 --raft-listen 127.0.0.1:17510 --bind-address 127.0.0.1 --log-level warn';
  return { name: 'Flotilla', port: UPLOAD_PORT, command };
}

/** Returns the median speed in MB/s. */
async function speed(direction: string, port: number, more: readonly string[] = []): Promise<string> {
  const args = ['-sf', '--noproxy', '*', '-m', '5', '-o', '/dev/null', '-w', `%{speed_${direction}}`, ...more];
  const samples: number[] = [];
  for (let round = 0; round < Number(values.rounds); round += 1) {
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    execFile('curl', [...args, `http://127.0.0.1:${port}/large`], (error, stdout) =>
      error === null || error.code === CURL_TIMEOUT_CODE ? resolve(stdout) : reject(error),
    );
    samples.push(Number(await promise) / 1e6);
  }
  return median(samples).toFixed(1);
}

await withTestbed(async (testbed) => {
  const sinkPort = await listen(createServer((request, response) => request.resume().on('end', () => response.end())));
  const source = createHttp2Server({ maxSessionMemory: 10_000 }, ({ url }, response) =>
    response.end(url === '/large' ? BODY : ''),
  );
  using backendLink = await startDistantLink(await listen(source), ROUND_TRIP_MS);
  using clientLink = await startDistantLink(UPLOAD_PORT, ROUND_TRIP_MS);
  const upload = ['--http2-prior-knowledge', '-T', testbed.file('upload', BODY)];
  const rows: object[] = [];
  for (const configure of [haproxy, flotilla]) {
    const contestant = configure(testbed, sinkPort, backendLink.port);
    await testbed.during(contestant, '0', async () => {
      await waitFor(contestant.name, () => serves(DOWNLOAD_PORT));
      rows.push({
        proxy: contestant.name,
        'upload MB/s': await speed('upload', clientLink.port, upload),
        'response MB/s': await speed('download', DOWNLOAD_PORT),
      });
    });
  }
  console.table(rows);
});
