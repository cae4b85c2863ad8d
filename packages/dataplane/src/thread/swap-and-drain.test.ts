/** Tests that real proxy threads lose no requests during table swaps, deltas, listener removal, drains and stops. */
import { once } from 'node:events';
import { Agent } from 'node:http';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { afterEach, describe, expect, test } from 'vitest';
import type { RoutingSnapshot } from '@flotilla/shared';
import { httpGet, startHttpBackend } from '../testing/http-backend.ts';
import { startProxyThreads } from '../testing/proxy-threads.ts';
import type { TestProxyThreads } from '../testing/proxy-threads.ts';
import { affinitySpec, backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../testing/snapshots.ts';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

function proxy(count = 1): TestProxyThreads {
  const threads = startProxyThreads({ count });
  cleanups.push(() => threads.close());
  return threads;
}

async function backend(name: string, ...rest: [] | [Parameters<typeof startHttpBackend>[1]]): Promise<number> {
  const started = await startHttpBackend(name, rest[0]);
  cleanups.push(() => started.close());
  return started.port;
}

function webSnapshot(index: number, port: number, backends: readonly number[]): RoutingSnapshot {
  const specs = backends.map((backendPort, slot) => backendSpec(`b${slot + 1}`, { port: backendPort, slot }));
  return routingSnapshot({
    index,
    revision: index,
    listeners: [listenerSpec('web', { port, routes: [routeTo(`app${index % 2}`)] })],
    pools: [poolSpec('app0', { backends: specs }), poolSpec('app1', { backends: specs })],
  });
}

/** Sends requests on `clients` keep-alive connections until stopped, and collects the failures. */
function load(
  port: number,
  clients: number,
): { stop(): Promise<{ served: number; failures: string[] }>; served(): number } {
  const agent = new Agent({ keepAlive: true, maxSockets: clients });
  cleanups.push(() => agent.destroy());
  const failures: string[] = [];
  let served = 0;
  let running = true;
  const loops = Array.from({ length: clients }, async () => {
    while (running) {
      try {
        const { status } = await httpGet(port, { agent });
        if (status === 200) served++;
        else failures.push(`status ${status}`);
      } catch (error) {
        failures.push(String(error));
      }
    }
  });
  return {
    served: () => served,
    async stop() {
      running = false;
      await Promise.all(loops);
      return { served, failures };
    },
  };
}

describe('changes under load', () => {
  test('fails no request during 100 table swaps and 100 deltas on two threads', async () => {
    const threads = proxy(2);
    const [port = 0] = await freePorts(1);
    const backends = [await backend('one'), await backend('two')];
    await threads.apply(webSnapshot(1, port, backends));
    const traffic = load(port, 8);
    for (let index = 2; index <= 200; index += 2) {
      const snapshot = webSnapshot(index, port, backends);
      for (const thread of threads.threads) {
        thread.send({ type: 'snapshot', snapshot });
        const { logTimeMs } = snapshot;
        const values = { weight: (index % 100) + 1, state: 'enabled', verdict: 'up', upSinceMs: 0 } as const;
        const change = [{ pool: 'app0', id: 'b1', ...values }];
        thread.delta({ index: index + 1, revision: index, logTimeMs, backends: change });
      }
      const before = traffic.served();
      await waitFor('requests under this table', () => traffic.served() > before);
    }
    await Promise.all(threads.threads.map((thread) => thread.active(200)));
    const { served, failures } = await traffic.stop();
    expect(failures).toEqual([]);
    expect(served).toBeGreaterThan(100);
  });

  test('rebinds a listener only if its port changes', async () => {
    const threads = proxy();
    const [first = 0, second = 0] = await freePorts(2);
    const backends = [await backend('one')];
    await threads.apply(webSnapshot(1, first, backends));
    await threads.apply(webSnapshot(2, first, backends));
    const [thread] = threads.threads;
    expect(thread?.of('listener')).toHaveLength(1);
    await threads.apply(webSnapshot(3, second, backends));
    expect(thread?.of('listener').map(({ port, bound }) => [port, bound])).toEqual([
      [first, true],
      [second, true],
    ]);
    await expect(httpGet(first)).rejects.toThrow('ECONNREFUSED');
    expect((await httpGet(second)).body).toBe('one');
  });

  test('a removed listener completes its request in progress', async () => {
    const threads = proxy();
    const [port = 0] = await freePorts(1);
    let respond: (() => void) | null = null;
    const slow = await backend('slow', (_request, response) => {
      respond = () => response.end('late');
    });
    await threads.apply(webSnapshot(1, port, [slow]));
    const pending = httpGet(port);
    const sendResponse = await waitFor('the request to arrive', () => respond);
    expect(new Int32Array(threads.memory.inFlight)[0]).toBe(1);
    await threads.apply({ ...webSnapshot(2, port, [slow]), listeners: [] });
    await expect(httpGet(port)).rejects.toThrow('ECONNREFUSED');
    sendResponse();
    expect(await pending).toMatchObject({ status: 200, body: 'late', headers: { connection: 'close' } });
    await waitFor('nothing in flight', () => new Int32Array(threads.memory.inFlight)[0] === 0);
  });
});

describe('drain', () => {
  test('a drain sends Connection: close, loses no request, reports completion and can be undone', async () => {
    const threads = proxy();
    const [port = 0] = await freePorts(1);
    await threads.apply(webSnapshot(1, port, [await backend('one')]));
    const thread = threads.threads[0]!;
    const traffic = load(port, 4);
    await waitFor('some requests', () => traffic.served() > 20);
    thread.send({ type: 'drain', draining: true, deadlineMs: 60_000 });
    const closes = async () => (await httpGet(port)).headers.connection === 'close';
    await waitFor('responses with Connection: close', closes);
    expect(await traffic.stop()).toMatchObject({ failures: [] });
    await waitFor('drained', () => thread.of('drained')[0]?.connections === 0);
    thread.send({ type: 'drain', draining: false, deadlineMs: 0 });
    await waitFor('keep-alive again', async () => !(await closes()));
  });

  test('serves one more request on a connection whose response began before the drain', async () => {
    const threads = proxy();
    const [port = 0] = await freePorts(1);
    let end: (() => void) | undefined;
    const streaming = await backend('streaming', (request, response) => {
      if (request.url !== '/slow') return void response.end('second');
      response.write('first');
      end = () => response.end();
    });
    await threads.apply(webSnapshot(1, port, [streaming]));
    const socket = connect(port, '127.0.0.1');
    let received = '';
    socket.on('data', (chunk: Buffer) => {
      received += chunk.toString();
      if (received.endsWith('first\r\n0\r\n\r\n')) socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
    });
    socket.write('GET /slow HTTP/1.1\r\nHost: a\r\n\r\n');
    await once(socket, 'data');
    threads.threads[0]!.send({ type: 'drain', draining: true, deadlineMs: 60_000 });
    await threads.threads[0]!.stats();
    end?.();
    await once(socket, 'close');
    expect(received).toMatch(/first[^]*connection: close[^]*second/i);
  });

  test('destroys and counts the connections that remain at the drain deadline', async () => {
    const threads = proxy();
    const [port = 0] = await freePorts(1);
    await threads.apply(webSnapshot(1, port, [await backend('silent', () => {})]));
    const thread = threads.threads[0]!;
    const pending = httpGet(port).catch((error: unknown) => String(error));
    await waitFor('the request to arrive', () => new Int32Array(threads.memory.inFlight)[0] === 1);
    thread.send({ type: 'drain', draining: true, deadlineMs: 200 });
    expect(await pending).toMatch(/ECONNRESET|socket hang up/);
    await waitFor('drained', () => thread.of('drained')[0]?.connections === 1);
    expect((await thread.stats()).errors).toContainEqual(['web', 'drain-deadline', 1]);
  });

  test('closes streams and tunnels at the drain deadline without a reset, and counts them', async () => {
    const threads = proxy();
    const [web = 0, raw = 0] = await freePorts(2);
    const backendCloses: Promise<unknown>[] = [];
    const server = createServer((socket) => {
      backendCloses.push(once(socket, 'close'));
      socket.once('data', (chunk: Buffer) => {
        const isUpgrade = chunk.includes('Upgrade');
        socket.write(
          isUpgrade ? 'HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n' : 'hello',
        );
      });
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    cleanups.push(() => server.close());
    const snapshot = webSnapshot(1, web, [(server.address() as AddressInfo).port]);
    const stream = listenerSpec('raw', { port: raw, protocol: 'tcp', routes: [routeTo('app0')] });
    await threads.apply({ ...snapshot, listeners: [...snapshot.listeners, stream] });
    const open = async (port: number, text: string): Promise<Socket> => {
      const socket = connect(port, '127.0.0.1');
      socket.write(text);
      await once(socket, 'data');
      return socket;
    };
    const tunnel = await open(web, 'GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n');
    const clients = [tunnel, await open(raw, 'hello')];
    const thread = threads.threads[0]!;
    const clientCloses = clients.map((client) => once(client, 'close'));
    thread.send({ type: 'drain', draining: true, deadlineMs: 200 });
    // A reset on either side would make `close` report hadError = true.
    expect(await Promise.all([...clientCloses, ...backendCloses])).toEqual([[false], [false], [false], [false]]);
    await waitFor('drained', () => thread.of('drained')[0]?.connections === 2);
    const { errors } = await thread.stats();
    expect(errors).toContainEqual(['web', 'drain-deadline', 1]);
    expect(errors).toContainEqual(['raw', 'drain-deadline', 1]);
  });

  test('exits after a stop message once the last connection has closed', async () => {
    const threads = startProxyThreads({ ownWorkers: {} });
    cleanups.push(() => threads.close());
    const [port = 0] = await freePorts(1);
    await threads.apply(webSnapshot(1, port, [await backend('one')]));
    // This leaves a pooled backend connection, which must not keep the thread alive.
    expect((await httpGet(port, { headers: { connection: 'close' } })).body).toBe('one');
    const connectionsCount = () => new Int32Array(threads.memory.connections)[0];
    await waitFor('the first connection to close', () => connectionsCount() === 0);
    connect(port, '127.0.0.1').resume();
    await waitFor('the idle connection to be accepted', () => connectionsCount() === 1);
    const thread = threads.threads[0]!;
    const exited = once(thread.worker, 'exit');
    await thread.stop(400);
    expect(await exited).toEqual([0]);
    await expect(httpGet(port)).rejects.toThrow('ECONNREFUSED');
  });
});

test('all threads honor a session cookie that one thread set', async () => {
  const threads = proxy(2);
  const [port = 0] = await freePorts(1);
  const snapshot = webSnapshot(1, port, [await backend('one'), await backend('two'), await backend('three')]);
  const affinity = affinitySpec();
  await threads.apply({ ...snapshot, pools: snapshot.pools.map((pool) => ({ ...pool, affinity })) });
  const first = await httpGet(port);
  const [cookie = ''] = (first.headers['set-cookie']?.[0] ?? '').split(';');
  expect(cookie).toMatch(/^LB=b[123]\./);
  const responses = await Promise.all(Array.from({ length: 24 }, () => httpGet(port, { headers: { cookie } })));
  expect(new Set(responses.map(({ body }) => body))).toEqual(new Set([first.body]));
  expect(responses.every(({ headers }) => headers['set-cookie'] === undefined)).toBe(true);
});

test('ends a connection at its maximum age with Connection: close instead of a reset', async () => {
  const threads = proxy();
  const [port = 0] = await freePorts(1);
  const snapshot = webSnapshot(1, port, [await backend('one')]);
  const listeners = snapshot.listeners.map((listener) => ({ ...listener, maxConnectionAgeMs: 100 }));
  await threads.apply({ ...snapshot, listeners });
  const traffic = load(port, 2);
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  cleanups.push(() => agent.destroy());
  await waitFor(
    'a response with Connection: close',
    async () => (await httpGet(port, { agent })).headers.connection === 'close',
  );
  expect(await traffic.stop()).toMatchObject({ failures: [] });
});
