/** Tests a node whose DNS server does not respond, with one backend that needs it and one in the hosts file. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { skipUnlessRuns } from '@flotilla/shared/testing';
import { REPOSITORY } from '../harness/process.ts';
import { runCommand } from '../manual/run.ts';
import { Shell } from '../manual/shell.ts';

const NAMESPACES = ['unshare', '--net', '--pid', '--mount-proc', '--kill-child'] as const;
const CHECKS_COUNT = 40;

/** The checks of the slow name give up so early that their lookups would fill the thread pool within a second. */
const CONFIG = {
  pools: [
    { name: 'slow', health: { intervalMs: 100, timeoutMs: 50 }, backends: ['gone.test:3000'] },
    { name: 'fine', health: { intervalMs: 100, timeoutMs: 100 }, backends: ['localhost:3000'] },
  ],
};

/** The backend and the unresponsive DNS server. It ends once it has been checked often, and prints the number of lookups. */
const SERVERS = `
  const clients = new Set();
  require('node:dgram').createSocket('udp4', (_, { port }) => clients.add(port)).bind(53, '127.0.0.1');
  let checks = 0;
  require('node:net').createServer((socket) => {
    socket.on('error', () => undefined).end('HTTP/1.0 200 OK\\r\\n\\r\\n');
    if (++checks < ${CHECKS_COUNT} && clients.size < 7) return;
    console.log(clients.size);
    process.exit();
  }).listen(3000, '127.0.0.1');`;

it('keeps checking a backend while the name of another one does not resolve', async (context) => {
  skipUnlessRuns(context, 'root and namespaces', [...NAMESPACES, 'true']);
  await using shell = new Shell({ cwd: REPOSITORY, wrapper: NAMESPACES });
  const files = {
    'config.json': JSON.stringify(CONFIG),
    'servers.cjs': SERVERS,
    'resolv.conf': 'nameserver 127.0.0.1\noptions timeout:30 attempts:5\n',
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(shell.directory, name), text);
  await runCommand(shell, `cd ${shell.directory} && ip link set lo up && mount --bind resolv.conf /etc/resolv.conf`);
  const node = shell.start(`'${REPOSITORY}/flotilla' node --node-id n1 --initial-config config.json`, true);
  const lookups = await runCommand(shell, `timeout 120 '${process.execPath}' servers.cjs || true`);
  expect(lookups.trim(), node().output).toBe('2');
});
