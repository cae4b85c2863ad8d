/** Changes the address of the machine while a proxy thread has a pooled connection from it. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { skipUnlessRuns } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { UPSTREAM_SWEEP_MS } from '../limits.ts';

const useSource = (ip: string): string =>
  `ip address add ${ip} dev lo; ip route replace local 10.0.0.9 dev lo src ${ip} table local`;

const program = (protocol: string): string => `(async () => {
  const { execSync } = require('node:child_process');
  const { startProxyThreads } = await import('${import.meta.resolve('../testing/proxy-threads.ts')}');
  const specs = await import('${import.meta.resolve('../testing/snapshots.ts')}');
  const { waitFor } = await import('${import.meta.resolve('@flotilla/shared/testing')}');
  let connections = 0;
  require('${protocol === 'h2c' ? 'node:http2' : 'node:http'}')
    .createServer({ keepAliveTimeout: 0 }, ({ socket }, response) => response.end(socket.remoteAddress + ' ' + connections))
    .on('connection', () => connections++)
    .listen(9100, '0.0.0.0');
  const pool = specs.poolSpec('app', { backends: [specs.backendSpec('b1', { host: '10.0.0.9', port: 9100 })] });
  const pools = [{ ...pool, upstream: { ...pool.upstream, protocol: '${protocol}', keepAliveMs: 600_000 } }];
  const listeners = [specs.listenerSpec('web', { port: 8080, routes: [specs.routeTo('app')] })];
  await startProxyThreads().apply(specs.routingSnapshot({ index: 1, listeners, pools }));
  const get = async () => (await fetch('http://127.0.0.1:8080/')).text();
  const send = async () => console.log(await get());
  await send();
  for (const end = performance.now() + ${3 * UPSTREAM_SWEEP_MS}; performance.now() < end; ) await get();
  await send();
  execSync('${useSource('10.0.0.2')}; ip address del 10.0.0.1/32 dev lo');
  await waitFor('the connection to close', () => execSync('ss -Htn state established src 10.0.0.1').length === 0);
  await send();
  process.exit();
})()`;

test.concurrent.for([
  ['http1', 0],
  ['h2c', 0],
  ['http1', 1],
] as const)(
  '%s, ip_nonlocal_bind=%i: keeps a pooled connection until its local address is gone',
  async ([protocol, nonlocal], context) => {
    skipUnlessRuns(context, 'root and iproute2', ['unshare', '-n', 'ip', 'link', 'set', 'lo', 'up']);
    const sysctl = `echo ${nonlocal} >/proc/sys/net/ipv4/ip_nonlocal_bind`;
    const script = `ip link set lo up; ${sysctl}; ${useSource('10.0.0.1')}; exec "$0" -e "$1"`;
    const command = ['-n', 'sh', '-ec', script, process.execPath, program(protocol)];
    const { stdout } = await promisify(execFile)('unshare', command, { timeout: 50_000 });
    expect(stdout).toBe('10.0.0.1 1\n10.0.0.1 1\n10.0.0.2 2\n');
  },
);
