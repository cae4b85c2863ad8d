/** Sends a datagram from a raw socket to a UDP listener on a real proxy thread. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { freePorts, portZeroSender, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { startProxyThreads } from '../../testing/proxy-threads.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../../testing/snapshots.ts';

test('drops datagrams from source port 0, which cannot get a reply', async (context) => {
  const sendFromPortZero = portZeroSender(context);
  const [backend, client] = [createSocket('udp4'), createSocket('udp4')];
  const threads = startProxyThreads({ bindAddress: '127.0.0.1' });
  onTestFinished(async () => {
    await threads.close();
    for (const socket of [backend, client]) socket.close();
  });
  const received: string[] = [];
  backend.on('message', (message) => received.push(message.toString())).bind(0, '127.0.0.1');
  await once(backend, 'listening');
  const [port = 0] = await freePorts(1);
  const listeners = [listenerSpec('udp', { port, protocol: 'udp', routes: [routeTo('app')] })];
  const pools = [poolSpec('app', { backends: [backendSpec('b1', { port: backend.address().port })] })];
  await threads.apply(routingSnapshot({ index: 1, listeners, pools }));
  sendFromPortZero(port);
  client.send('ping', port, '127.0.0.1');
  await waitFor('the other datagram', () => received.includes('ping'));
  expect(received).toEqual(['ping']);
});
