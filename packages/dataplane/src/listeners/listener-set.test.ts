/** Tests what happens to the connections of a listener that is removed and returns. The tests advance the clock. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect as connectTls } from 'node:tls';
import { ClientCounts, type ListenerSpec } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { configuredSnapshot } from '../testing/configured-proxy.ts';
import { InProcessProxy } from '../testing/in-process-proxy.ts';
import { RawPeer, rawClient } from '../testing/raw-tcp.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../testing/snapshots.ts';
import { startStreamBackend } from '../testing/stream-fixture.ts';
import { root } from '../testing/tls-site.ts';
import { protocols } from '../thread/protocol-table.ts';
import { Admission } from './admission.ts';
import { REMOVED_LISTENER_DEADLINE_MS } from './limits.ts';
import { ListenerSet } from './listener-set.ts';
import { SessionTickets } from './tls/tls-tickets.ts';
import { UdpSocketUse } from './udp/udp-socket-use.ts';

const certificates = [
  { name: 'site', ...(await root.issue('site.test')) },
  { name: 'clients', certPem: root.certPem, keyPem: '' },
];
const TLS = { certificates: ['site'], clientCa: null, clientAuth: 'require', minVersion: '1.2', alpn: [] } as const;
const LONG_MS = 10 * REMOVED_LISTENER_DEADLINE_MS;

const responding = (body: string) => configuredSnapshot({ routes: [{ respond: { body } }] }).listeners[0]!.routes;

/** `apply` changes the listener, and removes it if called with null. */
async function start(initial: Partial<ListenerSpec>, backendPort = 9) {
  const [port = 0, otherPort = 0] = await freePorts(2);
  const proxy = new InProcessProxy(routingSnapshot({}));
  const { timers } = proxy;
  const environment = {
    context: proxy.context(),
    admission: new Admission(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT), 0, new ClientCounts(0)),
    udpSockets: new UdpSocketUse(undefined, 0, timers),
    tickets: new SessionTickets(),
    protocols,
  };
  const set = new ListenerSet(environment, { bindAddress: '127.0.0.1', portOffset: 0 }, () => {});
  timers.start();
  onTestFinished(() => {
    set.stopAccepting();
    set.destroyConnections();
    return proxy.close();
  });
  const timeouts = { ...listenerSpec('web', { port }).timeouts, idleMs: LONG_MS, udpIdleMs: LONG_MS };
  async function apply(change: Partial<ListenerSpec> | null): Promise<void> {
    const spec = listenerSpec('web', { port, timeouts, routes: [routeTo('app')], ...initial, ...change });
    const pools = [poolSpec('app', { backends: [backendSpec('b1', { port: backendPort })] })];
    proxy.replace(routingSnapshot({ listeners: change === null ? [] : [spec], pools, certificates }));
    await set.reconcile(proxy.table);
  }
  /** Resolves when the timers that were due within this share of the deadline have run. */
  async function pass(ratio: number): Promise<void> {
    const delayMs = ratio * REMOVED_LISTENER_DEADLINE_MS;
    const passed = new Promise<void>((resolve) => void timers.after(delayMs + 100, resolve));
    proxy.aheadMs += delayMs;
    await passed;
  }
  await apply({});
  return { set, port, otherPort, apply, pass };
}

async function startStream(initial: Partial<ListenerSpec> = {}) {
  const backend = await startStreamBackend('hello');
  const fixture = await start({ protocol: 'tcp', ...initial }, backend.port);
  const client = await rawClient(fixture.port);
  onTestFinished(() => void client.socket.destroy());
  await client.contains('hello');
  return { ...fixture, client, server: await backend.peer() };
}

async function dialTls(port: number): Promise<RawPeer> {
  const socket = connectTls({ host: '127.0.0.1', port, servername: 'site.test', ca: root.certPem });
  onTestFinished(() => void socket.destroy());
  await once(socket, 'secureConnect');
  return new RawPeer(socket);
}

async function request(client: RawPeer, expected: string): Promise<string> {
  client.received = '';
  client.send('GET / HTTP/1.1\r\nHost: site.test\r\n\r\n');
  return client.contains(expected);
}

test('keeps a stream beyond the deadline if its listener returns, and starts a new deadline at the next removal', async () => {
  const { set, apply, pass, client, server } = await startStream();
  await apply(null);
  await pass(0.5);
  await apply({});
  await pass(0.4);
  await apply(null);
  await pass(0.5);
  client.send('still there');
  await server.contains('still there');
  await pass(0.5);
  await client.toEnd();
  await waitFor('no connection to remain', () => set.isDrained());
});

test.each<[string, (otherPort: number) => Partial<ListenerSpec>]>([
  ['on another port', (port) => ({ port })],
  ['with another name', () => ({ name: 'other' })],
  ['for UDP', () => ({ protocol: 'udp' })],
])('ends a stream at the deadline if a listener returns %s', async (_, change) => {
  const { apply, pass, client, otherPort } = await startStream();
  await apply(null);
  await apply(change(otherPort));
  await pass(1);
  expect(await client.toEnd()).toBe('hello');
});

test.each<[string, Partial<ListenerSpec>]>([
  ['denies its client', { deny: ['127.0.0.0/8'] }],
  ['requires a client certificate', { tls: { ...TLS, clientCa: 'clients' } }],
  ['cannot apply its TLS settings', { tls: { ...TLS, clientCa: 'missing' } }],
])('closes a stream at once if its listener returns and %s', async (_, change) => {
  const { apply, client } = await startStream();
  await apply(null);
  await apply(change);
  expect(await client.toEnd()).toBe('hello');
});

test('serves old and new HTTPS connections by the routes with which the listener has returned', async () => {
  const { port, apply, pass } = await start({ protocol: 'https', tls: TLS, routes: responding('first') });
  const client = await dialTls(port);
  await request(client, 'first');
  // Providers remove the routes of a listener before the listener itself.
  await apply({ routes: [] });
  await apply(null);
  await apply({ routes: responding('second') });
  expect(await request(client, 'second')).not.toMatch(/connection: close/i);
  await pass(1);
  await request(client, 'second');
  await request(await dialTls(port), 'second');
});

test('ends a connection without a client certificate if the listener returns and requires one', async () => {
  const { port, apply } = await start({ protocol: 'https', tls: TLS, routes: responding('open') });
  const client = await dialTls(port);
  await request(client, 'open');
  await apply(null);
  await apply({ tls: { ...TLS, clientCa: 'clients' }, routes: responding('private') });
  client.send('GET / HTTP/1.1\r\nHost: site.test\r\n\r\n');
  expect(await client.toEnd()).not.toContain('private');
});

test('keeps a UDP session if its listener returns, and accepts new ones', async () => {
  const sockets = [0, 1, 2].map(() => createSocket('udp4').bind(0, '127.0.0.1'));
  onTestFinished(() => sockets.forEach((socket) => socket.close()));
  await Promise.all(sockets.map((socket) => once(socket, 'listening')));
  const [backend, first, second] = [sockets[0]!, sockets[1]!, sockets[2]!];
  backend.on('message', (_, from) => backend.send(String(from.port), from.port, from.address));
  const { port, apply, pass } = await start({ protocol: 'udp' }, backend.address().port);
  async function sourcePortOf(client: typeof first): Promise<string> {
    client.send('?', port, '127.0.0.1');
    return String((await once(client, 'message'))[0]);
  }
  const before = await sourcePortOf(first);
  await apply(null);
  await apply({});
  await pass(1);
  expect(await sourcePortOf(first)).toBe(before);
  expect(await sourcePortOf(second)).not.toBe(before);
});
