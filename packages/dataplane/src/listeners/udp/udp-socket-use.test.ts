/** Tests that UDP sessions stay on their proxy thread while the threads close a shared port. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { reusePort } from '@flotilla/shared/runtime';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { startProxyThreads } from '../../testing/proxy-threads.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../../testing/snapshots.ts';

const LONG_MS = 600_000;
/** A rehash loses a session on about one port in four. */
const PORTS_COUNT = 24;

function udpSocket() {
  const socket = createSocket('udp4');
  onTestFinished(() => void socket.close());
  return socket;
}

test.each(['their listeners are removed', 'the threads stop'])(
  'keeps UDP sessions on several threads after %s, and frees the ports when they end',
  async (event) => {
    const proxy = startProxyThreads({ count: reusePort ? 3 : 1 });
    onTestFinished(() => proxy.close());
    const backend = udpSocket();
    backend.on('message', (message, from) => backend.send(message, from.port, from.address));
    await once(backend.bind(0, '127.0.0.1'), 'listening');
    const pools = [poolSpec('app', { backends: [backendSpec('b1', { port: backend.address().port })] })];
    const ports = await freePorts(PORTS_COUNT);
    const listeners = ports.map((port) =>
      listenerSpec(`u${port}`, { port, protocol: 'udp', routes: [routeTo('app')] }),
    );
    await proxy.apply(routingSnapshot({ index: 1, listeners, pools }));
    const clients = [udpSocket(), udpSocket()];
    const exchange = async () => {
      let repliesCount = 0;
      for (const client of clients) {
        client.on('message', () => repliesCount++);
        for (const port of ports) client.send('ping', port, '127.0.0.1');
      }
      await waitFor('a reply in each session', () => repliesCount === clients.length * ports.length);
    };
    await exchange();

    if (event === 'the threads stop') for (const thread of proxy.threads) void thread.stop(LONG_MS);
    else await proxy.apply(routingSnapshot({ index: 2, listeners: [], pools }));
    await Promise.all(proxy.threads.map((thread) => thread.stats()));
    await exchange();

    if (event === 'the threads stop') await proxy.close();
    else for (const thread of proxy.threads) thread.send({ type: 'drain', draining: true, deadlineMs: 0 });
    for (const port of ports) expect(await waitFor(`port ${port} to be free`, () => canBind(port))).toBe(true);
  },
);

async function canBind(port: number): Promise<boolean> {
  const [result] = await Promise.allSettled([once(udpSocket().bind(port, '127.0.0.1'), 'listening')]);
  return result.status === 'fulfilled';
}
