/** Runs a proxy thread with fewer file descriptors or ephemeral ports than it has UDP clients. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { skipUnlessRuns } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { UDP_ESTABLISHED_MS } from '../limits.ts';

const PROGRAM = `(async () => {
  const { createSocket } = require('node:dgram');
  const { once } = require('node:events');
  const { startProxyThreads } = await import('${import.meta.resolve('../../testing/proxy-threads.ts')}');
  const specs = await import('${import.meta.resolve('../../testing/snapshots.ts')}');
  const backend = createSocket('udp4', (_, { port }) => backend.send(String(port), port, '127.0.0.1')).bind(1053);
  const threads = startProxyThreads();
  const listener = specs.listenerSpec('udp', { port: 1054, protocol: 'udp', routes: [specs.routeTo('app')] });
  const listeners = [{ ...listener, timeouts: { ...listener.timeouts, udpIdleMs: 600_000 } }];
  const pools = [specs.poolSpec('app', { backends: [specs.backendSpec('b1', { port: 1053 })] })];
  await threads.apply(specs.routingSnapshot({ index: 1, listeners, pools }));
  async function sessionPort(clientPort) {
    const client = createSocket('udp4').bind(clientPort);
    client.send('query', 1054, '127.0.0.1');
    const [reply] = await once(client, 'message');
    client.close();
    return String(reply);
  }
  const established = await sessionPort(2000);
  for (const end = performance.now() + ${UDP_ESTABLISHED_MS}; performance.now() < end; ) await threads.threads[0].stats();
  await sessionPort(2000);
  for (let port = 3000; port < 3250; port++) await sessionPort(port);
  const { errors, drops } = await threads.threads[0].stats();
  console.log(JSON.stringify({ errors, drops, isKept: established === (await sessionPort(2000)) }));
  process.exit();
})()`;

test.concurrent.for([
  ['file descriptors', 'ulimit -n 200', 150],
  ['ephemeral ports', 'echo 40000 40099 > /proc/sys/net/ipv4/ip_local_port_range', 151],
] as const)(
  'serves more UDP clients than there are %s, and keeps established sessions',
  async ([, limit, evicted], context) => {
    skipUnlessRuns(context, 'root and iproute2', ['unshare', '-n', 'ip', 'link', 'set', 'lo', 'up']);
    const command = ['-n', 'sh', '-ec', `ip link set lo up; ${limit}; exec "$0" -e "$1"`, process.execPath, PROGRAM];
    const { stdout } = await promisify(execFile)('unshare', command, { timeout: 50_000 });
    expect(JSON.parse(stdout)).toEqual({ errors: [['udp', 'session-evicted', evicted]], drops: [], isKept: true });
  },
);
