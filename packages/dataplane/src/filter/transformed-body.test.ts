/** Tests of filters that transform or replace a response body. */
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { PassThrough, Transform } from 'node:stream';
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, test } from 'vitest';
import { PROTOCOLS, send, startApp } from '../testing/configured-proxy.ts';
import { rawClient, rawRequest } from '../testing/raw-tcp.ts';
import { scripted, startScripted } from '../testing/scripted-filters.ts';

const transforming = (create: () => Transform) =>
  scripted({ onResponse: (_, response) => response.transformBody(create()) });

const replacing = (from: string, to: string) =>
  transforming(
    () => new Transform({ transform: (chunk: Buffer, _, done) => done(null, chunk.toString().replaceAll(from, to)) }),
  );

test('mirrors a forwarded request whose response a plug-in replaces', async () => {
  const mirror = await startApp();
  const replace = scripted({ onResponse: (_, response) => response.replace({ status: 200, body: 'replaced' }) });
  const filters = [{ type: 'mirror', pool: 'mirror' } as const, replace];
  const { port } = await startScripted({ filters }, undefined, { mirror: mirror.port });
  expect((await send(port, '/')).text).toBe('replaced');
  await waitFor('the copy', () => mirror.seen.length === 1);
});

describe.each(PROTOCOLS)('over %s', (protocol) => {
  test('chains transforms for bodies with a length, chunked bodies and generated bodies', async () => {
    const routes = [{ match: { path: '/fixed' }, respond: { body: 'a.a' } }, { pool: 'app' }];
    const filters = [replacing('b', 'cc'), replacing('a', 'bb')];
    const { port } = await startScripted({ filters, routes }, ({ url }, response) => {
      if (url === '/chunked') response.write('a.');
      response.end(url === '/chunked' ? 'a' : 'a.a');
    });
    for (const path of ['/length', '/chunked', '/fixed'])
      expect((await send(port, path, { protocol })).text, path).toBe('cccc.cccc');
    const head = await send(port, '/length', { protocol, method: 'HEAD' });
    expect([head.status, head.text, head.headers['content-length']]).toEqual([200, '', undefined]);
  });

  test('transforms a large body completely', async () => {
    const body = Buffer.alloc(8_000_000, 'large body');
    const filters = [transforming(() => new PassThrough())];
    const { port } = await startScripted({ filters }, (_, response) => void response.end(body));
    expect((await send(port, '/', { protocol })).body.equals(body)).toBe(true);
  });

  test('never ends a response normally if its transform fails', async () => {
    const failing = transforming(() => new Transform({ transform: (_chunk, _, done) => done(new Error('planned')) }));
    const routes = [{ match: { path: '/fixed' }, respond: { body: 'a' } }, { pool: 'app' }];
    const { port } = await startScripted({ filters: [failing], routes });
    await expect(send(port, '/', { protocol })).rejects.toThrow();
    expect((await send(port, '/fixed', { protocol })).status).toBe(500);
  });

  test('replaces a response that has not ended, and keeps the headers that do not describe its body', async () => {
    const replace = scripted({ onResponse: (_, response) => response.replace({ status: 404, body: 'gone' }) });
    const closed: Promise<unknown>[] = [];
    const { port } = await startScripted({ filters: [replace] }, (_, response) => {
      closed.push(once(response, 'close'));
      response.writeHead(200, { ETag: '"a"', 'Content-Encoding': 'gzip', 'X-Kept': '1' }).write('never ends');
    });
    const { status, text, headers } = await send(port, '/', { protocol });
    expect([status, text, headers['x-kept'], headers.etag, headers['content-encoding']]).toEqual([
      404,
      'gone',
      '1',
      undefined,
      undefined,
    ]);
    await closed[0];
  });
});

test('closes the connection after a transformed body for HTTP/1.0, and keeps it and the trailers for HTTP/1.1', async () => {
  const { port } = await startScripted({ filters: [replacing('a', 'bb')] }, (_, response) => {
    response.write('a');
    response.addTrailers({ 'X-Sum': '1' });
    response.end();
  });
  expect(await rawRequest(port, 'GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n')).toMatch(/close\r\n\r\nbb$/);
  const twice = await rawRequest(
    port,
    'GET / HTTP/1.1\r\nHost: a\r\n\r\nGET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n',
  );
  expect(twice.split('2\r\nbb\r\n0\r\nX-Sum: 1\r\n\r\n')).toHaveLength(3);
});

test('pauses the backend while the client does not read, and destroys the transform when the client leaves', async () => {
  const transform = new PassThrough();
  const chunk = Buffer.alloc(65_536);
  let sentBytes = 0;
  const pump = (response: ServerResponse): void => {
    do sentBytes += chunk.length;
    while (response.write(chunk));
  };
  const { port } = await startScripted({ filters: [transforming(() => transform)] }, (_, response) => {
    pump(response.on('drain', () => pump(response)));
  });
  const client = await rawClient(port);
  client.socket.pause();
  client.send('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
  let previousBytes = 0;
  await waitFor('the backend to pause', () => {
    expect(transform.writableLength).toBeLessThan(1_000_000);
    const isPaused = transform.isPaused() && sentBytes === previousBytes;
    previousBytes = sentBytes;
    return isPaused;
  });
  expect(sentBytes).toBeLessThan(100_000_000);
  client.socket.resetAndDestroy();
  await waitFor('the transform to be destroyed', () => transform.destroyed);
});
