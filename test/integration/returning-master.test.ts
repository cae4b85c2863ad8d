/** Tests which server a client reaches while a Redis master that has returned to service awaits its checks. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';

/** Always claims to be the master, and responds to HTTP requests with its ID. */
async function startMaster(id: string) {
  let checksCount = 0;
  const server = createServer((socket) => {
    socket.on('error', () => socket.destroy());
    socket.on('data', (data) => {
      if (data.includes('HTTP/1.1')) socket.end(`HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n${id}`);
      else if (data.includes('PING')) socket.write('+PONG\r\n');
      else socket.write('$11\r\nrole:master\r\n', () => checksCount++);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { config: { id, address: `127.0.0.1:${(server.address() as AddressInfo).port}` }, checks: () => checksCount };
}

it('uses a returning master before healthyAfter passes only if there is no other', async () => {
  const [previous, successor] = await Promise.all([startMaster('previous'), startMaster('successor')]);
  await using cluster = await Cluster.start({ nodes: 1, backends: 1 });
  const node = cluster.node('n1');
  const path = '/v1/pools/api';
  const set = (id: string, state: string) => node.call('PATCH', `${path}/backends/${id}?wait=all`, { body: { state } });
  const isUp = async (id: string) => (await node.call('GET', `${path}/backends/${id}/usage`)).body.verdict === 'up';
  const reached = async () =>
    new Set(
      await Promise.all(
        Array.from({ length: 8 }, async () => (await fetch(`http://127.0.0.1:${node.webPort}`)).text()),
      ),
    );
  const health = {
    protocol: 'redis',
    role: 'master',
    intervalMs: 500,
    timeoutMs: 500,
    healthyAfter: 100,
    unhealthyAfter: 100,
  };
  const body = { backends: [previous.config, successor.config], health, closeWhenDown: true };
  expect(await node.call('PUT', `${path}?wait=all`, { body })).toMatchObject({ status: 200 });
  await waitFor('both to be up', async () => (await isUp('previous')) && isUp('successor'));

  await set('previous', 'maintenance');
  await set('previous', 'enabled');
  const before = previous.checks();
  await waitFor('several passes', () => previous.checks() >= before + 3);
  expect(await reached()).toEqual(new Set(['successor']));

  await set('previous', 'maintenance');
  await set('successor', 'draining');
  await set('successor', 'enabled');
  expect(await reached()).toEqual(new Set(['successor']));

  await node.process.end('SIGKILL');
  node.process.start();
  await waitFor('the restarted node to be ready', () => node.isReady());
  expect(await isUp('successor')).toBe(false);
  expect(await reached()).toEqual(new Set(['successor']));
});
