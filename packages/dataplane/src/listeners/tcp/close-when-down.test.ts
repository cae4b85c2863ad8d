/** Tests TCP streams whose backend goes down while they are open. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import type { BackendSpec, OutcomeName, RoutingSnapshot, Verdict } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, test } from 'vitest';
import { startProxyThreads } from '../../testing/proxy-threads.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../../testing/snapshots.ts';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

async function echo(): Promise<number> {
  const server = createServer((socket) => socket.on('error', () => {}).pipe(socket));
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  cleanups.push(() => server.close());
  return (server.address() as AddressInfo).port;
}

async function roundTrip(socket: Socket): Promise<string> {
  socket.write('ping');
  return String((await once(socket, 'data'))[0]);
}

test.each([{}, { closeWhenDown: true, failOpen: true }])(
  'closes streams to a down backend with closeWhenDown, but not with %j',
  async (keeping) => {
    const threads = startProxyThreads();
    cleanups.push(() => threads.close());
    const [cutPort = 0, keptPort = 0] = await freePorts(2);
    const backendPort = await echo();
    const snapshot = (index: number, verdict: Verdict): RoutingSnapshot =>
      routingSnapshot({
        index,
        listeners: [
          listenerSpec('cut', { port: cutPort, protocol: 'tcp', routes: [routeTo('cut')] }),
          listenerSpec('kept', { port: keptPort, protocol: 'tcp', routes: [routeTo('kept')] }),
        ],
        pools: [
          poolSpec('cut', { closeWhenDown: true, backends: [backendSpec('b1', { port: backendPort, verdict })] }),
          poolSpec('kept', { ...keeping, backends: [backendSpec('b1', { port: backendPort, verdict, slot: 1 })] }),
        ],
      });
    await threads.apply(snapshot(1, 'up'));
    const [kept, cut] = [connect(keptPort, '127.0.0.1'), connect(cutPort, '127.0.0.1')];
    for (const socket of [cut, kept]) cleanups.push(() => socket.destroy());
    expect([await roundTrip(cut), await roundTrip(kept)]).toEqual(['ping', 'ping']);
    // An update in which the backend stays up closes no stream.
    await threads.apply(snapshot(2, 'up'));
    expect(await roundTrip(cut)).toBe('ping');
    const closed = once(cut, 'close');
    await threads.apply(snapshot(3, 'down'));
    await closed;
    const [thread] = threads.threads;
    await waitFor('the backend-down error', async () =>
      (await thread?.stats())?.errors.some(([, reason]) => reason === 'backend-down'),
    );
    expect(kept.readableEnded).toBe(false);
    expect(await roundTrip(kept)).toBe('ping');
  },
);

test.each<[string, Partial<BackendSpec>, OutcomeName]>([
  ['goes down', { verdict: 'down' }, 'backend-down'],
  ['goes down during its drain', { verdict: 'down', state: 'draining' }, 'backend-down'],
  ['enters maintenance', { state: 'maintenance' }, 'stream-closed'],
  ['is replaced', { id: 'b2', slot: 1 }, 'stream-closed'],
])('counts a stream whose backend %s (%j) as %s', async (_name, change, outcome) => {
  const threads = startProxyThreads();
  cleanups.push(() => threads.close());
  const [port = 0] = await freePorts(1);
  const backend = backendSpec('b1', { port: await echo() });
  const listeners = [listenerSpec('db', { port, protocol: 'tcp', routes: [routeTo('db')] })];
  const apply = (index: number, spec: BackendSpec) =>
    threads.apply(
      routingSnapshot({ index, listeners, pools: [poolSpec('db', { closeWhenDown: true, backends: [spec] })] }),
    );
  await apply(1, backend);
  const socket = connect(port, '127.0.0.1');
  cleanups.push(() => socket.destroy());
  await roundTrip(socket);
  await apply(2, { ...backend, ...change });
  const { errors, failures = [] } = await waitFor('the end of the stream', async () => {
    const stats = await threads.threads[0]!.stats();
    return stats.requests.length > 0 ? stats : null;
  });
  expect(errors).toEqual([['db', 'backend-down', 1]]);
  expect(failures).toEqual(outcome === 'backend-down' ? [['db', 'db', 'b1', outcome, false, 1]] : []);
});
