/** Tests that the generated traffic neither excuses nor overlooks failures. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { FlotillaProcess } from './process.ts';
import { Traffic } from './traffic.ts';
import { isInTransition } from './transitions.ts';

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

it('sends densely once a node logs something, however long the pause for calm nodes is', async () => {
  let requestsCount = 0;
  await using server = createServer((_request, response) => {
    requestsCount += 1;
    response.end();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await waitFor('the transitions of earlier tests to end', () => !isInTransition());
  const traffic = new Traffic({ targets: [{ id: 'n1', host: '127.0.0.1', port }], pauseMs: 3_600_000 }).start();
  await traffic.settle();
  const calmCount = requestsCount;

  const node = new FlotillaProcess(['--version']);
  node.start();
  await waitFor('three more requests of each worker', () => requestsCount >= calmCount + 12);
  await Promise.all([traffic.stop(), node.waitForEnd()]);
  expect(calmCount).toBe(4);
});
