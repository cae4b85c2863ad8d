/** Tests that timeouts spare a peer that reads too slowly for the kernel to accept more data in time. */
import { once } from 'node:events';
import { type IncomingMessage, request, type ServerResponse } from 'node:http';
import { connect, performServerHandshake, type ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, createConnection, createServer } from 'node:net';
import { Duplex, PassThrough, type Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { send, startApp, startConfiguredProxy } from '../testing/configured-proxy.ts';
import { startHttpBackend } from '../testing/http-backend.ts';
import { startProxy } from '../testing/http-fixture.ts';
import type { InProcessProxy } from '../testing/in-process-proxy.ts';
import { passTime } from '../testing/skip-time.ts';
import { listenerSpec } from '../testing/snapshots.ts';

const BODY = Buffer.alloc(16 * 1_048_576);
const timeouts = { idleMs: 20_000, requestMs: 20_000 };

/** Waits for data if there is none. A delayed TCP acknowledgment would otherwise take a minute of the proxy's time. */
async function readPart(source: Readable): Promise<Buffer> {
  await waitFor('data or its end', () => {
    // A paused stream fills its buffer only when it is read.
    source.read(0);
    return source.readableLength > 0 || source.destroyed;
  });
  return source.read(Math.min(4_000, source.readableLength)) ?? Buffer.alloc(0);
}

/** Reads 40 kB per second for a minute of the proxy's time, and then the rest. Returns the total length. */
async function readSlowly(proxy: InProcessProxy, body: Readable): Promise<number> {
  body.on('error', () => {});
  let bytes = 0;
  for (let step = 0; step < 600; step++) {
    bytes += (await readPart(body)).length;
    await passTime(proxy, 100);
  }
  return bytes + (await buffer(body)).length;
}

test('completes a download that the client reads slowly', async () => {
  const app = await startApp((_, response) => void response.end(BODY));
  const proxy = await startConfiguredProxy({ routes: [{ pool: 'app', timeouts }] }, { pools: { app: app.port } });
  const outgoing = request({ host: '127.0.0.1', port: proxy.port, agent: false }).on('error', () => {});
  const [response] = await once(outgoing.end(), 'response');
  expect(await readSlowly(proxy, response)).toBe(BODY.length);
});

test('completes an upload that the backend reads slowly', async () => {
  const arrival = Promise.withResolvers<[IncomingMessage, ServerResponse]>();
  const app = await startHttpBackend('app', (incoming, response) => arrival.resolve([incoming, response]));
  onTestFinished(() => app.close());
  const proxy = await startConfiguredProxy({ routes: [{ pool: 'app', timeouts }] }, { pools: { app: app.port } });
  const sent = send(proxy.port, '/', { method: 'POST', body: BODY });
  const [incoming, response] = await arrival.promise;
  response.end(String(await readSlowly(proxy, incoming)));
  expect((await sent).text).toBe(String(BODY.length));
});

test('completes an HTTP/2 download whose client has large windows and reads its socket slowly', async () => {
  const app = await startApp((_, response) => void response.end(BODY));
  const proxy = await startConfiguredProxy({ routes: [{ pool: 'app', timeouts }] }, { pools: { app: app.port } });
  const socket = createConnection(proxy.port, '127.0.0.1');
  const [readable, writable] = [new PassThrough(), new PassThrough()];
  writable.pipe(socket).on('error', () => {});
  const session = connect('http://app.test', {
    settings: { initialWindowSize: BODY.length },
    createConnection: () => Duplex.from({ readable, writable } as unknown as Duplex),
  }).on('error', () => {});
  onTestFinished(() => void socket.destroy());
  session.setLocalWindowSize(BODY.length);
  const body = buffer(session.request());
  await once(app.server, 'request');
  for (let step = 0; step < 600; step++) {
    readable.write(await readPart(socket));
    await passTime(proxy, 100);
  }
  socket.pipe(readable);
  expect((await body).length).toBe(BODY.length);
});

test('completes a download that the client of a tcp listener reads slowly', async () => {
  const app = await startApp((_, response) => void response.end(BODY));
  let started: InProcessProxy | null = null;
  const proxy = await startConfiguredProxy(
    { protocol: 'tcp', timeouts: { tunnelMs: 20_000 }, routes: [{ pool: 'app' }] },
    { pools: { app: app.port }, context: { nowMs: (): number => started?.timers.nowMs ?? 0 } },
  );
  started = proxy;
  const outgoing = request({ host: '127.0.0.1', port: proxy.port, agent: false }).on('error', () => {});
  const [response] = await once(outgoing.end(), 'response');
  expect(await readSlowly(proxy, response)).toBe(BODY.length);
});

test('keeps a tunnel open while its backend reads slowly', async () => {
  const app = await startApp();
  const routes = [{ pool: 'app', timeouts: { tunnelMs: 20_000 } }];
  const proxy = await startConfiguredProxy({ routes }, { pools: { app: app.port } });
  const fields = 'Connection: upgrade\r\nUpgrade: websocket\r\n\r\n';
  const client = createConnection(proxy.port, '127.0.0.1').on('error', () => {});
  client.write(`GET / HTTP/1.1\r\nHost: a\r\n${fields}`);
  const [, backend] = await once(app.server, 'upgrade');
  onTestFinished(() => void backend.destroy());
  backend.write(`HTTP/1.1 101 Switching Protocols\r\n${fields}`);
  await once(client, 'data');
  client.end(BODY);
  expect(await readSlowly(proxy, backend)).toBe(BODY.length);
});

test('responds to all pipelined requests of a client that starts to read late', async () => {
  const proxy = await startConfiguredProxy({ routes: [{ respond: { body: 'x'.repeat(4_000) } }] });
  const client = createConnection(proxy.port, '127.0.0.1');
  onTestFinished(() => void client.destroy());
  const head = `GET / HTTP/1.1\r\nHost: a\r\nX-Padding: ${'y'.repeat(200)}\r\n`;
  client.write(`${`${head}\r\n`.repeat(3_000)}${head}Connection: close\r\n\r\n`);
  await passTime(proxy, 2_000);
  expect((await buffer(client)).toString().match(/ 200 OK/g)).toHaveLength(3_001);
});

test('completes an upload to an HTTP/2 backend that has large windows and reads its socket slowly', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const listener = { timeouts: { ...listenerSpec('web').timeouts, ...timeouts } };
  const proxy = await startProxy([(server.address() as AddressInfo).port], { listener, upstream: { protocol: 'h2c' } });
  const sent = send(proxy.port, '/', { method: 'POST', body: BODY });
  const [socket] = await once(server, 'connection');
  onTestFinished(() => void socket.destroy());
  const [readable, writable] = [new PassThrough(), new PassThrough()];
  writable.pipe(socket).on('error', () => {});
  const throttled = Duplex.from({ readable, writable } as unknown as Duplex);
  performServerHandshake(throttled, { settings: { initialWindowSize: BODY.length } })
    .on('error', () => {})
    .on('stream', (stream: ServerHttp2Stream) => {
      stream.session?.setLocalWindowSize(BODY.length);
      stream.on('error', () => {}).resume();
      stream.on('end', () => stream.closed || stream.respond({}, { endStream: true }));
    });
  for (let step = 0; step < 600; step++) {
    readable.write(await readPart(socket));
    await passTime(proxy, 100);
  }
  socket.pipe(readable);
  expect((await sent).status).toBe(200);
});
