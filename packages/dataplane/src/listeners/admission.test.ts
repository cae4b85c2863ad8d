/** Tests the limit of connections per client on several proxy threads. */
import { connect, type Socket } from 'node:net';
import type { ListenerSpec } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { startProxyThreads } from '../testing/proxy-threads.ts';
import { listenerSpec, routingSnapshot } from '../testing/snapshots.ts';

test('limits the connections of a client per node, including those from before a change', async () => {
  const threads = startProxyThreads({ count: 2 });
  onTestFinished(() => threads.close());
  const [port = 0] = await freePorts(1);
  let index = 0;
  const configure = (fields: Partial<ListenerSpec>) =>
    threads.apply(
      routingSnapshot({ index: ++index, listeners: [listenerSpec('web', { port, routes: [], ...fields })] }),
    );
  const open: Socket[] = [];
  const dial = () =>
    new Promise<boolean>((resolve) => {
      const socket = connect(port, '127.0.0.1');
      socket.on('error', () => resolve(false)).on('close', () => resolve(false));
      socket.once('data', () => resolve(open.push(socket) > 0));
      socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
    });
  const admittedOf = async (length: number) => (await Promise.all(Array.from({ length }, dial))).filter(Boolean).length;

  await configure({});
  expect(await admittedOf(3)).toBe(3);
  await configure({ maxConnectionsPerClient: 5 });
  expect(await admittedOf(40)).toBe(2);

  await configure({ maxConnectionsPerClient: 6, maxConnectionsPerClientScope: 'thread' });
  expect(await admittedOf(40)).toBe(1);
  open.pop()?.destroy();
  await waitFor('a free slot', dial);
});
