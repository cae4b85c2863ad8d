/** Tests sticky sessions on real proxy threads: the shared pin table, learned cookies, TCP and UDP. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { get, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { encodeKey, newPinKey, PIN_NEEDED, PIN_REPLACES, PIN_PROPOSAL_WORDS, PinWriter } from '@flotilla/shared';
import type { AffinitySpec, ListenerSpec } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, test } from 'vitest';
import { acceptValue } from '../http2/websocket-key.ts';
import { http2Client } from '../testing/http2-peers.ts';
import { httpGet, startHttpBackend } from '../testing/http-backend.ts';
import { startProxyThreads } from '../testing/proxy-threads.ts';
import type { TestProxyThreads } from '../testing/proxy-threads.ts';
import { affinitySpec, backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../testing/snapshots.ts';

const NAMES = ['one', 'two', 'three'];
const REQUEST_COUNT = 24;

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

interface Fixture {
  readonly port: number;
  readonly threads: TestProxyThreads;
  readonly logTimeMs: number;
}

async function startFixture(
  ports: readonly number[],
  affinity: Partial<AffinitySpec>,
  listener: Partial<ListenerSpec> = {},
) {
  const threads = startProxyThreads({ count: 2 });
  cleanups.push(() => threads.close());
  const [port = 0] = await freePorts(1);
  const backends = ports.map((backendPort, slot) => backendSpec(`b${slot + 1}`, { port: backendPort, slot }));
  const spec = affinitySpec({ type: 'header', name: 'x-user', ...affinity });
  const snapshot = routingSnapshot({
    listeners: [listenerSpec('web', { port, routes: [routeTo('app')], ...listener })],
    pools: [poolSpec('app', { backends, affinity: spec })],
  });
  await threads.apply(snapshot);
  return { port, threads, logTimeMs: snapshot.logTimeMs } satisfies Fixture;
}

async function startNamedBackends(): Promise<number[]> {
  const backends = await Promise.all(NAMES.map((name) => startHttpBackend(name)));
  for (const backend of backends) cleanups.push(() => backend.close());
  return backends.map(({ port }) => port);
}

/** Returns the backend slots that the threads proposed, including the PIN_NEEDED flag. */
function proposed({ threads }: Fixture): number[] {
  const words = threads.threads
    .flatMap((thread) => thread.of('pin-proposals'))
    .flatMap((message) => [...message.words]);
  return words.filter((_, index) => index % PIN_PROPOSAL_WORDS === PIN_PROPOSAL_WORDS - 1);
}

/** Commits a pin and publishes the table, as the control thread would. */
function commit(fixture: Fixture, session: string, slot: number): void {
  const writer = new PinWriter(100);
  const key = newPinKey();
  encodeKey('app', session, key);
  writer.set(key, { backend: slot, expiresS: Math.floor(fixture.logTimeMs / 1_000) + 3_600, revision: 1 });
  for (const thread of fixture.threads.threads) thread.send({ type: 'pins', memory: writer.memory });
}

test('all threads propose the same new pin and use committed pins, even without a control thread', async () => {
  const web = await startFixture(await startNamedBackends(), {});
  const bodies = async (): Promise<string[]> => {
    const responses = Array.from({ length: REQUEST_COUNT }, () => httpGet(web.port, { headers: { 'x-user': 'ada' } }));
    return [...new Set((await Promise.all(responses)).map(({ body }) => body))];
  };
  const first = await bodies();
  expect(first).toHaveLength(1);
  await waitFor('a proposal', () => proposed(web).length > 0);
  const [slot = 0] = proposed(web);
  expect([NAMES[slot]]).toEqual(first);
  const other = (slot + 1) % NAMES.length;
  commit(web, 'ada', other);
  await waitFor('the pin to be used', async () => (await bodies()).join() === NAMES[other]);
  for (const thread of web.threads.threads) thread.disconnectControl();
  expect(await bodies()).toEqual([NAMES[other]]);
});

test('learns a session from an application cookie and pins it to the backend that set it', async () => {
  const login = await Promise.all(
    NAMES.map((name) =>
      startHttpBackend(name, (_request, response) => {
        response.setHeader('set-cookie', [`theme=dark`, `SID=of-${name}; Path=/; HttpOnly`]);
        response.end(name);
      }),
    ),
  );
  for (const backend of login) cleanups.push(() => backend.close());
  const web = await startFixture(
    login.map(({ port }) => port),
    { type: 'cookie-learn', name: 'SID' },
  );
  const { body } = await httpGet(web.port);
  await waitFor('a proposal', () => proposed(web).length > 0);
  expect(proposed(web)).toEqual([NAMES.indexOf(body) | PIN_NEEDED | PIN_REPLACES]);
  commit(web, `of-${body}`, NAMES.indexOf(body));
  await waitFor('the session to be known everywhere', async () => {
    const responses = Array.from({ length: REQUEST_COUNT }, () =>
      httpGet(web.port, { headers: { cookie: `SID=of-${body}` } }),
    );
    return (await Promise.all(responses)).every((response) => response.body === body);
  });
});

test('sends the requests after a login to its backend on a node that lacks the pin', async () => {
  let logins = 0;
  const backends = await Promise.all(
    NAMES.map((name) =>
      startHttpBackend(name, ({ headers }, response) => {
        if (headers.cookie === undefined) response.setHeader('set-cookie', `SID=${logins++}`);
        response.end(name);
      }),
    ),
  );
  for (const backend of backends) cleanups.push(() => backend.close());
  const ports = backends.map(({ port }) => port);
  const web = await startFixture(ports, { type: 'cookie-learn', name: 'SID' });
  const other = await startFixture(ports, { type: 'cookie-learn', name: 'SID' });
  for (let turn = 0; turn < REQUEST_COUNT; turn++) {
    const { body, headers } = await httpGet(web.port);
    const cookie = headers['set-cookie']!.map((line) => line.split(';')[0]).join('; ');
    expect((await httpGet(other.port, { headers: { cookie } })).body).toBe(body);
  }
});

/** Opens a WebSocket and returns the response's header fields. */
async function handshake(port: number, version: number): Promise<IncomingHttpHeaders> {
  if (version === 1) {
    const headers = { connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==' };
    const [response, socket] = (await once(get({ host: '127.0.0.1', port, headers }), 'upgrade')) as [
      IncomingMessage,
      Socket,
    ];
    socket.destroy();
    return response.headers;
  }
  const session = await http2Client(port);
  const fields = { ':method': 'CONNECT', ':protocol': 'websocket', ':path': '/', ':scheme': 'http' };
  const [headers] = (await once(session.request(fields, { endStream: false }), 'response')) as [IncomingHttpHeaders];
  session.destroy();
  return headers;
}

test.each([
  ['cookie', 1],
  ['cookie', 2],
  ['cookie-learn', 1],
  ['cookie-learn', 2],
] as const)('starts a %s session with a WebSocket handshake over HTTP/%i', async (type, version) => {
  const backend = await startHttpBackend('one');
  cleanups.push(() => backend.close());
  backend.server.on('upgrade', ({ headers }, socket) => {
    cleanups.push(() => socket.destroy());
    socket.on('error', () => socket.destroy());
    const accept = `Sec-WebSocket-Accept: ${acceptValue(headers['sec-websocket-key'] ?? '')}`;
    socket.write(
      `HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n${accept}\r\nSet-Cookie: SID=a\r\n\r\n`,
    );
  });
  const web = await startFixture([backend.port], { type, name: type === 'cookie' ? 'LB' : 'SID' });
  const headers = await handshake(web.port, version);
  expect(headers['set-cookie']?.some((line) => line.startsWith('LB=b1.'))).toBe(type === 'cookie');
  if (type === 'cookie-learn') await waitFor('the learned pin', () => proposed(web).length > 0);
});

test('fails a session of a strict pool if its backend is unreachable', async () => {
  const ports = await startNamedBackends();
  const [closed = 0] = await freePorts(1);
  const web = await startFixture([closed, ...ports.slice(1)], { strict: true });
  commit(web, 'ada', 0);
  await waitFor('the pin to be used', async () => {
    const responses = Array.from({ length: REQUEST_COUNT }, () => httpGet(web.port, { headers: { 'x-user': 'ada' } }));
    return (await Promise.all(responses)).every(({ status }) => status >= 502);
  });
  expect((await httpGet(web.port)).status).toBe(200);
});

test('pins TCP streams by client address', async () => {
  const ports = await Promise.all(
    NAMES.map(async (name) => {
      const server = createServer((socket) => socket.on('error', () => socket.destroy()).end(name));
      server.listen(0, '127.0.0.1');
      await once(server, 'listening');
      cleanups.push(() => server.close());
      return (server.address() as AddressInfo).port;
    }),
  );
  const raw = await startFixture(ports, { type: 'source-ip', name: '' }, { protocol: 'tcp' });
  const greetings = async (): Promise<string[]> => {
    const all = Array.from({ length: REQUEST_COUNT }, async () => {
      const socket = connect(raw.port, '127.0.0.1');
      const [chunk] = (await once(socket, 'data')) as [Buffer];
      socket.destroy();
      return chunk.toString();
    });
    return [...new Set(await Promise.all(all))];
  };
  const first = await greetings();
  expect(first).toHaveLength(1);
  const other = (NAMES.indexOf(first[0] ?? '') + 1) % NAMES.length;
  commit(raw, '127.0.0.1', other);
  await waitFor('the pin to be used', async () => (await greetings()).join() === NAMES[other]);
});

test('pins UDP sessions by client address regardless of the source port', async () => {
  const ports = await Promise.all(
    NAMES.map(async (name) => {
      const socket = createSocket('udp4');
      socket.on('message', (_datagram, from) => socket.send(name, from.port, from.address));
      socket.bind(0, '127.0.0.1');
      await once(socket, 'listening');
      cleanups.push(() => socket.close());
      return socket.address().port;
    }),
  );
  const dns = await startFixture(ports, { type: 'source-ip', name: '' }, { protocol: 'udp' });
  const responses = async (): Promise<string[]> => {
    const all = Array.from({ length: REQUEST_COUNT }, async () => {
      const client = createSocket('udp4');
      client.send('who?', dns.port, '127.0.0.1');
      const [response] = (await once(client, 'message')) as [Buffer];
      client.close();
      return response.toString();
    });
    return [...new Set(await Promise.all(all))];
  };
  const first = await responses();
  expect(first).toHaveLength(1);
  await waitFor('a proposal', () => proposed(dns).length > 0);
  const other = (NAMES.indexOf(first[0] ?? '') + 1) % NAMES.length;
  commit(dns, '127.0.0.1', other);
  await waitFor('the pin to be used', async () => (await responses()).join() === NAMES[other]);
});
