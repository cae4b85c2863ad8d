/** Tests listeners that share a port on different addresses. Relies on Linux routing all of 127.0.0.0/8 to loopback. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { Agent, get } from 'node:http';
import { get as getTls } from 'node:https';
import { createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import type { ListenerSpec, PoolSpec, RoutingSnapshot } from '@flotilla/shared';
import { freePorts, skipWithout, waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { TestAuthority } from '../../testing/certificates.ts';
import { startHttpBackend } from '../../testing/http-backend.ts';
import { startProxyThreads, type TestProxyThreads } from '../../testing/proxy-threads.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../../testing/snapshots.ts';

const [A, B, OTHER] = ['127.0.0.2', '127.0.0.3', '127.0.0.4'];

let threads: TestProxyThreads;
let port = 0;
let index = 0;
const pools: PoolSpec[] = [];
const cleanups: (() => unknown)[] = [];

/**
 * Routes each listener to the pool of the same name, whose backend replies with that name (UDP adds the source port).
 */
async function configure(
  listeners: Record<string, Partial<ListenerSpec>>,
  overrides: Partial<RoutingSnapshot> = {},
): Promise<void> {
  const specs = Object.entries(listeners).map(([name, spec]) =>
    listenerSpec(name, { port, routes: [routeTo(spec.protocol === 'udp' ? `udp-${name}` : name)], ...spec }),
  );
  await threads.apply(routingSnapshot({ index: ++index, listeners: specs, pools, ...overrides }));
}

function request(host: string, agent: Agent | false = false): Promise<string> {
  return new Promise((resolve) => {
    get({ host, port, agent }, (response) => resolve(text(response))).on('error', (error: NodeJS.ErrnoException) =>
      resolve(error.code ?? ''),
    );
  });
}

/** Returns a function that sends a datagram from one socket, and resolves with the source and text of the reply. */
function udpClient(type: 'udp4' | 'udp6' = 'udp4'): (host: string) => Promise<string> {
  const socket = createSocket(type);
  onTestFinished(() => void socket.close());
  return async (host) => {
    socket.send('?', port, host);
    const [reply, from] = await once(socket, 'message');
    return `${from.address} ${String(reply)}`;
  };
}

describe('listeners with addresses', () => {
  beforeEach((context) => skipWithout(context, 'Linux'));

  beforeAll(async () => {
    threads = startProxyThreads({ count: 2, bindAddress: '0.0.0.0' });
    cleanups.push(() => threads.close());
    for (const name of ['a', 'b', 'rest']) {
      const http = await startHttpBackend(name);
      const udp = createSocket('udp4');
      udp.on('message', (_, from) => udp.send(`${name} ${from.port}`, from.port, from.address));
      await once(udp.bind(0, '127.0.0.1'), 'listening');
      cleanups.push(http.close, () => udp.close());
      pools.push(poolSpec(name, { backends: [backendSpec('b1', { port: http.port, slot: pools.length })] }));
      pools.push(
        poolSpec(`udp-${name}`, { backends: [backendSpec('b1', { port: udp.address().port, slot: pools.length })] }),
      );
    }
  });
  beforeEach(async () => {
    [port = 0] = await freePorts(1);
  });
  afterAll(async () => {
    for (const cleanup of cleanups) await cleanup();
  });

  test('serves HTTP, TCP and TLS on one port, with a listener without addresses as the fallback', async (context) => {
    skipWithout(context, 'IPv6');
    const certificate = { name: 'c', ...(await (await TestAuthority.create()).issue('shop.test')) };
    const tls = {
      certificates: ['c'],
      clientCa: null,
      clientAuth: 'require',
      minVersion: '1.2',
      alpn: ['http/1.1'],
    } as const;
    await configure(
      { a: { protocol: 'tcp', addresses: [A, '::1'] }, b: { protocol: 'https', tls, addresses: [B] }, rest: {} },
      { certificates: [certificate] },
    );
    expect([await request(A), await request('::1'), await request(OTHER)]).toEqual(['a', 'a', 'rest']);
    const [response] = await once(getTls({ host: B, port, agent: false, rejectUnauthorized: false }), 'response');
    expect(await text(response)).toBe('b');
  });

  test('binds non-local addresses and leaves the port free on other addresses', async (context) => {
    skipWithout(context, 'IPv6');
    const other = createServer();
    await once(other.listen(port, B), 'listening');
    onTestFinished(() => void other.close());
    const addresses = [A, '10.254.254.254', 'fd00:dead::1'];
    await configure({ a: { addresses }, b: { protocol: 'udp', addresses } });
    const states = threads.threads.flatMap((thread) => thread.of('listener').filter((state) => state.port === port));
    expect(states.map(({ bound, error }) => error || bound)).toEqual([true, true, true, true]);
    expect([await request(A), await request(OTHER)]).toEqual(['a', 'ECONNREFUSED']);
  });

  test('a listener without addresses accepts on a virtual IPv6 address although the bind address is IPv4', async (context) => {
    skipWithout(context, 'IPv6');
    await configure({ rest: {}, a: { protocol: 'udp' } }, { virtualAddresses: ['::1'] });
    expect(await request('::1')).toBe('rest');
    expect(await udpClient('udp6')('::1')).toMatch(/^::1 a /);
  });

  test('changing addresses keeps open connections and refuses no new ones', async () => {
    await configure({ a: { addresses: [A, B] } });
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    onTestFinished(() => agent.destroy());
    expect(await request(B, agent)).toBe('a');
    const results = new Set<string>();
    const done = new AbortController();
    const clients = Array.from({ length: 4 }, async () => {
      while (!done.signal.aborted) results.add(await request(A));
    });
    for (const listeners of [{ a: {} }, { a: { addresses: [A] }, b: { addresses: [B] } }]) await configure(listeners);
    done.abort();
    await Promise.all(clients);
    expect([...results, await request(B, agent), await request(B)]).toEqual(['a', 'a', 'b']);
  });

  test('a connection that waits in the accept queue of a wildcard socket survives its replacement', async () => {
    await configure({ a: {} });
    const replaced = configure({ a: { addresses: [A] } });
    const results = await Promise.all(Array.from({ length: 50 }, () => request(A)));
    await replaced;
    expect(new Set(results)).toEqual(new Set(['a']));
    expect(await request(OTHER)).toMatch(/^(ECONNRESET|EPIPE|ECONNREFUSED)$/);
    await waitFor('the wildcard socket to close', async () => (await request(OTHER)) === 'ECONNREFUSED');
  });

  test('sends UDP replies from the address that the client used, with one session per address', async () => {
    await configure({ a: { protocol: 'udp', addresses: [A] }, rest: { protocol: 'udp' } });
    const send = udpClient();
    const replies = [await send(A), await send(B), await send(OTHER)].map((reply) => reply.split(' '));
    expect(replies.map(([source, name]) => `${source} ${name}`)).toEqual([`${A} a`, `${B} rest`, `${OTHER} rest`]);
    expect(new Set(replies.map(([, , session]) => session)).size).toBe(3);
  });

  test.each([
    ['a wildcard socket', []],
    ['a dedicated socket', [A]],
  ])('UDP sessions on %s survive changes of addresses', async (_, addresses) => {
    const udp = { protocol: 'udp' } as const;
    await configure({ a: { ...udp, addresses } });
    const clients = Array.from({ length: 8 }, () => udpClient());
    const sendAll = () => Promise.all(clients.map((send) => send(A)));
    const before = await sendAll();
    for (const listeners of [
      { a: { ...udp, addresses: [A, B] } },
      { a: udp },
      { a: udp, b: { ...udp, addresses: [A] } },
    ]) {
      await configure(listeners);
      expect(await sendAll()).toEqual(before);
    }
    expect(await udpClient()(A)).toMatch(`${A} b `);
  });
});
