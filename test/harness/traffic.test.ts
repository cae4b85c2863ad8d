/** Tests that the generated traffic does not excuse a failure that began before a node's fault. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import { Traffic } from './traffic.ts';

it('counts hanging requests as failed if it settles before their node goes down', async () => {
  await using server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const traffic = new Traffic({ targets: [{ id: 'n1', host: '127.0.0.1', port }] }).start();
  const down = traffic.settle().then(() => traffic.markDown('n1'));
  const report = traffic.stop();
  server.on('request', ({ socket }) => socket.destroy());
  await down;
  expect(await report).toMatchObject({ failed: 4, excused: 0 });
});
