/** Runs health checks in a process that has used up its ports or its file descriptors. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { skipUnlessRuns } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';

const PROGRAM = `(async () => {
  const { once } = require('node:events');
  const net = require('node:net');
  const { Prober } = await import('${import.meta.resolve('./prober.ts')}');
  const { TCP_CHECK } = await import('${import.meta.resolve('./connection-check.ts')}');
  const health = { ...TCP_CHECK, intervalMs: 60000, timeoutMs: 60000 };
  const check = (host) => new Promise((resolve) =>
    new Prober({ onOpinion: ({ ok }) => resolve(ok ? 'up' : 'down'), onShortage: () => resolve('skipped') })
      .setTargets([{ pool: 'app', backend: 'b1', host, port: 9100, health, tls: null, proxyProtocol: 'none' }]));
  await once(net.createServer().listen(9100, '127.0.0.1'), 'listening');
  console.log(await check('127.0.0.1'), await check('::1'));
  while (await once(net.connect(9100, '127.0.0.1').on('error', () => {}), 'connect').catch(() => false));
  console.log(await check('127.0.0.1'), await check('localhost'));
  while (await Promise.try(require('node:fs').openSync, '/dev/null').catch(() => false));
  console.log(await check('127.0.0.2'), await check('localhost'));
  process.exit();
})()`;

test('skips checks without ports or descriptors, but fails those without an IPv6 source address', async (context) => {
  skipUnlessRuns(context, 'root and iproute2', ['unshare', '-n', 'ip', 'link', 'set', 'lo', 'up']);
  const script = `ip link set lo up; ip -6 address flush lo || true; ulimit -n 512; echo 0 >/proc/sys/net/ipv4/tcp_tw_reuse
    echo 40000 40009 >/proc/sys/net/ipv4/ip_local_port_range; exec "$0" -e "$1"`;
  const command = ['-n', 'sh', '-ec', script, process.execPath, PROGRAM];
  const { stdout } = await promisify(execFile)('unshare', command, { timeout: 50_000 });
  expect(stdout).toBe('up down\nskipped skipped\nskipped skipped\n');
});
