/** Runs a proxy thread in a network namespace that has few local ports. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { skipUnlessRuns } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';

const PORTS_COUNT = 40;
const PROGRAM = `(async () => {
  const { once } = require('node:events');
  const net = require('node:net');
  const { startProxyThreads } = await import('${import.meta.resolve('../testing/proxy-threads.ts')}');
  const specs = await import('${import.meta.resolve('../testing/snapshots.ts')}');
  const serve = (port) => require('node:http')
    .createServer((request, response) => request.resume().on('end', () => response.end('backend ' + port)))
    .on('clientError', ({ code }) => port === 9100 && console.log(code))
    .listen(port, '127.0.0.1');
  [9100, 9101, 9102].forEach(serve);
  const backend = (slot, priority) => specs.backendSpec('b' + slot, { port: 9100 + slot, slot, priority });
  const retry = { ...specs.poolSpec('pair').retry, attempts: 0 };
  const pools = [
    specs.poolSpec('app', { backends: [backend(0, 0)] }),
    specs.poolSpec('pair', { backends: [backend(1, 0), backend(2, 0)], retry }),
  ];
  const listeners = [['http', 'app'], ['http', 'pair'], ['tcp', 'pair']].map(([protocol, pool], at) =>
    specs.listenerSpec('l' + at, { protocol, port: 8080 + at, routes: [specs.routeTo(pool)] }));
  await startProxyThreads().apply(specs.routingSnapshot({ index: 1, listeners, pools }));
  let localPort = 20000;
  const post = (port) => new Promise((resolve) => {
    const socket = net.connect({ host: '127.0.0.1', port, localPort: localPort++ });
    socket.on('error', () => {}).on('close', () => resolve('closed'));
    socket.on('data', (data) => resolve(/backend \\d+|no-socket|$/.exec(data)[0]));
    socket.write('POST / HTTP/1.1\\r\\nHost: a\\r\\nContent-Length: 2\\r\\n\\r\\n{}');
  });
  const report = async (port, count) => {
    const counts = {};
    while (count-- > 0) await post(port).then((result) => (counts[result] = (counts[result] ?? 0) + 1));
    console.log(Object.entries(counts).sort().join(' '));
  };
  await report(8080, 100);
  const waiting = require('node:child_process').execSync('ss -Htn state time-wait dport = :9100');
  if (waiting.length === 0) console.log('even the first connections were reset');
  while (await once(net.connect(9101, '127.0.0.1'), 'connect').catch(() => false));
  await report(8081, 6);
  await report(8082, 6);
  process.exit();
})()`;

test('frees the ports of POSTs, and does not avoid a backend for which the node had no port', async (context) => {
  skipUnlessRuns(context, 'root and iproute2', ['unshare', '-n', 'ip', 'link', 'set', 'lo', 'up']);
  const script = `ip link set lo up; echo 0 >/proc/sys/net/ipv4/tcp_tw_reuse
    echo 40000 ${39_999 + PORTS_COUNT} >/proc/sys/net/ipv4/ip_local_port_range; exec "$0" -e "$1"`;
  const command = ['-n', 'sh', '-ec', script, process.execPath, PROGRAM];
  const { stdout } = await promisify(execFile)('unshare', command, { timeout: 50_000 });
  expect(stdout).toBe('backend 9100,100\nbackend 9102,3 no-socket,3\nbackend 9102,3 closed,3\n');
});
