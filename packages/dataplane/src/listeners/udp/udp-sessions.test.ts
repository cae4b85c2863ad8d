/** Tests on a real proxy thread when UDP sessions move and end, and how dropped datagrams are counted. */
import { createSocket, type RemoteInfo } from 'node:dgram';
import { once } from 'node:events';
import type { BackendSpec, ListenerSpec, PoolSpec } from '@flotilla/shared';
import { validateConfig } from '@flotilla/shared/schema';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { startProxyThreads } from '../../testing/proxy-threads.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../../testing/snapshots.ts';

async function openPeer() {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  onTestFinished(() => void socket.close());
  await once(socket, 'listening');
  const senders = new Map<string, RemoteInfo>();
  socket.on('message', (message, from) => senders.set(String(message), from));
  return {
    port: socket.address().port,
    send: (text: string, port: number) => socket.send(text, port, '127.0.0.1'),
    /** Resolves with the source port. */
    receive: (text: string) => waitFor(`the datagram "${text}"`, () => senders.get(text)?.port),
  };
}

/** New sessions go to `first` while it is available. */
async function start(listener: Partial<ListenerSpec> = {}) {
  const threads = startProxyThreads();
  onTestFinished(() => threads.close());
  const [client, first, second] = [await openPeer(), await openPeer(), await openPeer()];
  const [port = 0] = await freePorts(1);
  const timeouts = { ...listenerSpec('udp', { port }).timeouts, udpIdleMs: 600_000 };
  const listeners = [listenerSpec('udp', { port, protocol: 'udp', timeouts, routes: [routeTo('app')], ...listener })];
  let index = 0;
  const change = (fields: Partial<BackendSpec> | null, pool: Partial<PoolSpec> = {}) => {
    const backends = [backendSpec('b2', { port: second.port, slot: 1, priority: 1 })];
    if (fields !== null) backends.push(backendSpec('b1', { port: first.port, ...fields }));
    return threads.apply(
      routingSnapshot({ index: ++index, listeners, pools: [poolSpec('app', { backends, ...pool })] }),
    );
  };
  await change({});
  const stats = () => threads.threads[0]!.stats();
  const sessions = async () => (await stats()).connections[0]?.[1];
  const drop = () => waitFor('a drop', async () => (await stats()).drops?.[0]);
  return {
    client,
    first,
    second,
    port,
    change,
    sessions,
    drop,
    stats,
    inFlight: new Int32Array(threads.memory.inFlight),
  };
}

test.each([
  ['two-way', 'down', 'second', { verdict: 'down' }],
  ['two-way', 'removed', 'second', null],
  ['two-way', 'in maintenance', 'second', { state: 'maintenance' }],
  ['two-way', 'draining', 'first', { state: 'draining' }],
  ['two-way', 'terminating', 'first', { state: 'draining', shedsSessions: true }],
  ['one-way', 'draining', 'second', { state: 'draining' }],
  ['one-way', 'without weight', 'second', { weight: 0 }],
] as const)('sends a %s session whose backend is %s to the %s backend', async (kind, _, expected, fields) => {
  const fixture = await start();
  const { client, first, port, change, inFlight } = fixture;
  client.send('before', port);
  const source = await first.receive('before');
  if (kind === 'two-way') {
    first.send('reply', source);
    await client.receive('reply');
  }
  await change(fields);
  client.send('after', port);
  await fixture[expected].receive('after');
  first.send('late reply', source);
  await client.receive('late reply');
  expect([...inFlight.slice(0, 2)]).toEqual(expected === 'first' ? [1, 0] : [0, 1]);
});

test('keeps a session on the only backend while it is down, unless the pool has closeWhenDown', async () => {
  const { client, first, port, change, sessions, drop } = await start();
  client.send('up', port);
  await first.receive('up');
  const pool = { failOpen: false, backends: [backendSpec('b1', { port: first.port, verdict: 'down' })] };
  await change(null, pool);
  client.send('down', port);
  await first.receive('down');
  await change(null, { ...pool, closeWhenDown: true });
  client.send('closed', port);
  expect(await drop()).toEqual(['udp', 'no-backend', 1]);
  expect(await sessions()).toBe(0);
});

test.each<[Partial<BackendSpec>, string[]]>([
  [{ verdict: 'down' }, ['backend-down', 'no-backend']],
  [{ state: 'maintenance' }, ['no-backend']],
])('counts the end of a session whose only backend gets %j as the failures %j', async (fields, expected) => {
  const { client, first, port, change, drop, stats } = await start();
  client.send('up', port);
  await first.receive('up');
  const backends = [backendSpec('b1', { port: first.port, ...fields })];
  await change(null, { failOpen: false, closeWhenDown: true, backends });
  client.send('closed', port);
  await drop();
  expect((await stats()).failures?.map(([, , , outcome]) => outcome).toSorted()).toEqual(expected);
});

test.each([1, 2])('ends a session when each of its datagrams has %i replies', async (responses) => {
  const { client, first, port, sessions } = await start({ udp: { responses } });
  for (const query of ['A', 'AAAA']) client.send(query, port);
  const source = await first.receive('AAAA');
  for (let left = 2 * responses; left > 0; left--) {
    expect(await sessions()).toBe(1);
    first.send(`reply ${left}`, source);
    await client.receive(`reply ${left}`);
  }
  expect(await sessions()).toBe(0);
});

test('forwards one-way datagrams without sessions, and counts replies as dropped', async () => {
  const { client, first, second, port, change, sessions, drop } = await start({ udp: { responses: 0 } });
  client.send('one', port);
  first.send('reply', await first.receive('one'));
  expect(await sessions()).toBe(0);
  expect(await drop()).toEqual(['udp', 'unexpected-reply', 1]);
  await change({ verdict: 'down' });
  client.send('two', port);
  await second.receive('two');
});

test('delivers a whole burst that starts a session', async () => {
  const { client, first, port, change } = await start();
  await change({ host: 'localhost' });
  const texts = Array.from({ length: 100 }, (_, at) => String(at));
  for (const text of texts) client.send(text, port);
  expect(new Set(await Promise.all(texts.map(first.receive))).size).toBe(1);
});

test.each([{}, { udp: { responses: 0 } }])(
  'counts a refused datagram and avoids its backend, with %j',
  async (spec) => {
    const { client, second, port, change, drop } = await start(spec);
    await change({ host: '127.0.0.2' });
    client.send('refused', port);
    expect(await drop()).toEqual(['udp', 'backend-unreachable', 1]);
    client.send('next', port);
    await second.receive('next');
  },
);

test('moves a session from a backend that is down to the draining one that its client is pinned to', async () => {
  const { client, first, second, port, change } = await start();
  const validated = validateConfig({ pools: [{ name: 'app', affinity: { type: 'source-ip' } }] });
  const affinity = validated.ok ? validated.config.pools[0]!.affinity : null;
  client.send('before', port);
  await first.receive('before');
  await change({ verdict: 'down' }, { affinity });
  (await openPeer()).send('pin', port);
  await second.receive('pin');
  const backends = [
    backendSpec('b1', { port: first.port, verdict: 'down' }),
    backendSpec('b2', { port: second.port, slot: 1, state: 'draining' }),
  ];
  await change(null, { affinity, backends });
  client.send('after', port);
  expect(await second.receive('after')).toBeGreaterThan(0);
});

test('ends a session in which only a removed backend still sends', async () => {
  const timeouts = { ...listenerSpec('udp', { port: 1 }).timeouts, udpIdleMs: 300 };
  const { client, first, port, change, sessions } = await start({ timeouts });
  client.send('subscribe', port);
  const source = await first.receive('subscribe');
  const stream = setInterval(() => first.send('event', source), 10);
  onTestFinished(() => clearInterval(stream));
  await change(null);
  await waitFor('the end of the session', async () => (await sessions()) === 0);
});
