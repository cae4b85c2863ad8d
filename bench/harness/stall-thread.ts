/**
 * Sends sequential requests through a proxy and records the highest latency, in microseconds, in shared memory. The
 * thread is also the backend and runs at high priority, so that it measures the proxy rather than its own scheduling
 * delay.
 */
import { once } from 'node:events';
import { readlinkSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { setPriority } from 'node:os';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';

const NICENESS = -15;
const { port, backendPort, longestUs } = workerData as { port: number; backendPort: number; longestUs: Int32Array };

setPriority(Number(basename(readlinkSync('/proc/thread-self'))), NICENESS);
const backend = createServer((peer) => {
  peer.on('error', () => undefined).on('data', () => peer.write('HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n'));
});
await once(backend.listen(backendPort, '127.0.0.1'), 'listening');
const socket = connect(port, '127.0.0.1').setNoDelay();
await once(socket, 'connect');
parentPort?.postMessage('ready');
for (;;) {
  const startedMs = performance.now();
  socket.write('GET / HTTP/1.1\r\nHost: stall.test\r\n\r\n');
  const [response] = (await once(socket, 'data')) as [Buffer];
  if (!response.includes(' 200 ')) throw new Error(`GET / got ${response.toString()}`);
  const tookUs = (performance.now() - startedMs) * 1_000;
  if (tookUs > Atomics.load(longestUs, 0)) Atomics.store(longestUs, 0, tookUs);
  await sleep(1);
}
