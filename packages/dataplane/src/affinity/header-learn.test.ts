/** Tests `header-learn` through proxies that share no pins, like nodes that a pin has not reached. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type OutgoingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { BackendSpec, RoutingSnapshot } from '@flotilla/shared';
import { freePorts } from '@flotilla/shared/testing';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { explain } from '../explain/explain.ts';
import { httpGet } from '../testing/http-backend.ts';
import { Http2Backend, http2Client, http2Get } from '../testing/http2-peers.ts';
import { InProcessProxy } from '../testing/in-process-proxy.ts';
import { affinitySpec, backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../testing/snapshots.ts';
import { MemoryPinTable } from './pin-table.ts';

const HEADER = 'mcp-session-id';
const IDS = ['b1', 'b2', 'b3'];
const SESSIONS_COUNT = 12;
const affinity = affinitySpec({ type: 'header-learn', name: 'Mcp-Session-Id' });

/** The server that issued each key. */
const issuers = new Map<string, string>();
let backends: BackendSpec[];
let protocol: 'http1' | 'h2c';
let newKey: () => string;

/** Issues a key to a request without one, repeats its own keys, and rejects all others. */
function answer(id: string, headers: IncomingHttpHeaders): [status: number, headers: OutgoingHttpHeaders] {
  const sent = headers[HEADER] as string | undefined;
  const key = sent ?? newKey();
  if (sent === undefined) issuers.set(key, id);
  return issuers.get(key) === id ? [200, { id, [HEADER]: key }] : [404, { id }];
}

async function startServer(id: string): Promise<number> {
  if (protocol === 'h2c') {
    const backend = await Http2Backend.start((stream, request) => {
      const [status, headers] = answer(id, request);
      stream.respond({ ':status': status, ...headers }, { endStream: true });
    });
    onTestFinished(() => backend.close());
    return backend.port;
  }
  const server = createServer(({ headers }, response) => void response.writeHead(...answer(id, headers)).end());
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

async function startServers(): Promise<void> {
  backends = await Promise.all(IDS.map(async (id, slot) => backendSpec(id, { slot, port: await startServer(id) })));
}

beforeEach(async () => {
  [protocol, newKey] = ['http1', randomUUID];
  await startServers();
});

function snapshotWith(first: Partial<BackendSpec> = {}): RoutingSnapshot {
  const pool = poolSpec('app', { affinity, backends: backends.with(0, { ...backends[0]!, ...first }) });
  return routingSnapshot({
    listeners: [listenerSpec('web', { routes: [routeTo('app')] })],
    pools: [{ ...pool, upstream: { ...pool.upstream, protocol } }],
  });
}

async function startNode(snapshot = snapshotWith(), version = 1) {
  const proxy = new InProcessProxy(snapshot);
  const pins = new MemoryPinTable(1_000);
  proxy.overrides = { pins };
  const { port } = await proxy.listen();
  onTestFinished(() => proxy.close());
  const client = version === 2 ? await http2Client(port) : null;
  onTestFinished(() => client?.destroy());
  async function send(value?: string) {
    const fields = value === undefined ? {} : { [HEADER]: value };
    const { status, headers } =
      client === null
        ? await httpGet(port, { headers: fields })
        : await http2Get(client, fields).then((reply) => ({ ...reply, status: reply.headers[':status'] }));
    return { status, id: headers['id'], value: headers[HEADER] as string };
  }
  async function start() {
    const sessions = [];
    for (let count = 0; count < SESSIONS_COUNT; count++) sessions.push(await send());
    return sessions;
  }
  return { pins, send, start };
}

const keyOf = (value: string): string => value.slice(0, value.lastIndexOf('~'));

test.each([
  [1, 'http1'],
  [2, 'http1'],
  [1, 'h2c'],
  [2, 'h2c'],
] as const)('continues sessions on a node without their pins, for HTTP/%i to %s', async (version, upstream) => {
  protocol = upstream;
  await startServers();
  const [first, second] = [await startNode(snapshotWith(), version), await startNode(snapshotWith(), version)];
  const sessions = await first.start();
  expect(new Set(sessions.map(({ id }) => id))).toEqual(new Set(IDS));
  for (const session of sessions) {
    expect(session.value).toMatch(/^[!-~]+$/);
    expect(await second.send(session.value)).toEqual(session);
  }
});

test('finds a session by its pin if the client sends the key without a valid tag', async () => {
  const node = await startNode();
  for (const { id, value } of await node.start())
    for (const sent of [keyOf(value), `${keyOf(value)}~b1.0.${'A'.repeat(22)}`])
      expect(await node.send(sent)).toEqual({ status: 200, id, value: sent });
});

test.each([
  ['is long', () => randomUUID().repeat(200)],
  ['has the form of a tagged one', () => `${randomUUID()}~b1.0.${'A'.repeat(22)}`],
])('returns a key to its server unchanged if it %s', async (_, generate) => {
  newKey = generate;
  const [first, second] = [await startNode(), await startNode()];
  for (const session of await first.start()) expect(await second.send(session.value)).toEqual(session);
});

test('stores no pin for a made-up value, and ignores the tag of another session', async () => {
  const { value } = await (await startNode()).send();
  const node = await startNode();
  const reached = new Set();
  for (let count = 0; count < SESSIONS_COUNT; count++) {
    const { status, id } = await node.send(value.replace(keyOf(value), `forged-${count}`));
    expect(status).toBe(404);
    reached.add(id);
  }
  expect(reached).toEqual(new Set(IDS));
  for (const sent of ['', '~', value.replace(keyOf(value), ''), `${value}, ${value}`, '~.'.repeat(4_000)])
    expect((await node.send(sent)).status).toBe(404);
  expect(node.pins.size).toBe(0);
});

test('keeps the sessions of a draining server, and gives it no new ones', async () => {
  const sessions = await (await startNode()).start();
  const node = await startNode(snapshotWith({ state: 'draining' }));
  for (const session of sessions) expect(await node.send(session.value)).toEqual(session);
  expect(new Set((await node.start()).map(({ id }) => id))).toEqual(new Set(['b2', 'b3']));
});

test.each(['is down', 'refuses connections'])('lets another server reject a session if its own %s', async (how) => {
  const lost = (await (await startNode()).start()).find(({ id }) => id === 'b1')!;
  const [port = 0] = await freePorts(1);
  const snapshot = snapshotWith(how === 'is down' ? { verdict: 'down' } : { port });
  expect(await (await startNode(snapshot)).send(lost.value)).toMatchObject({ status: 404 });
  // This node has not seen the failure yet, so a retry starts its first session.
  const [starting, other] = [await startNode(snapshot), await startNode()];
  for (const session of await starting.start()) expect(await other.send(session.value)).toEqual(session);
});

test('explains a tagged value, a pinned key and an unknown one', async () => {
  const { id, value } = await (await startNode()).send();
  const request = { listener: 'web', method: 'GET', host: 'a', path: '/', clientIp: '10.0.0.1' };
  const pinOf = (_pool: string, key: string) => (key === 'pinned' ? 'b3' : null);
  const explained = (sent: string) =>
    explain(snapshotWith(), { ...request, pinOf, headers: [{ name: HEADER, value: sent }] })!.pools[0];
  expect(explained(value)).toMatchObject({ key: keyOf(value), choice: id, why: 'pinned by header-learn' });
  expect(explained('pinned')).toMatchObject({ choice: 'b3', why: 'pinned by header-learn' });
  expect(explained('other')).toMatchObject({ pin: null, why: 'unknown session, assigned by rendezvous hash' });
});
