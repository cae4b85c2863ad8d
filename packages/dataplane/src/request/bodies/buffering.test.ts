/** Tests routes with `buffering`, with real sockets and files. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type IncomingMessage, request, type RequestListener } from 'node:http';
import { connect } from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { constants, gunzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { SpoolDisk } from '../../base/spool-disk.ts';
import { configuredSnapshot, PROTOCOLS, send, startApp } from '../../testing/configured-proxy.ts';
import { startHttpBackend } from '../../testing/http-backend.ts';
import { InProcessProxy } from '../../testing/in-process-proxy.ts';
import { backendSpec, poolSpec } from '../../testing/snapshots.ts';

const MIB = 1_048_576;
/** More than the socket buffers between a backend and a client hold. */
const LARGE = randomBytes(16 * MIB);
const UPLOAD = LARGE.subarray(0, 3 * MIB);
const MISSING = join(tmpdir(), 'flotilla-no-such-directory');

async function startProxy(port: number, { maxBytes = 256 * MIB, directory = tmpdir(), route = {} } = {}) {
  const usedBytes = new Float64Array(1);
  const spoolDisk = new SpoolDisk({ directory, maxBytes, usedBytes });
  const routes = [{ pool: 'app', buffering: { request: true, response: true }, ...route }];
  const backends = [0, 1].map((slot) => backendSpec(`b${slot}`, { port, slot }));
  const proxy = new InProcessProxy({
    ...configuredSnapshot({ routes }, { pools: { app: port } }),
    pools: [poolSpec('app', { backends, retry: { ...poolSpec('app').retry, on: ['reset'] } })],
  });
  proxy.overrides = { spoolDisk };
  await proxy.listen();
  onTestFinished(async () => {
    await proxy.close();
    await waitFor('all space to be released', () => usedBytes[0] === 0 && spoolDisk.memoryBytes === 0);
  });
  return { port: proxy.port, diskBytes: () => usedBytes[0]!, spoolDisk };
}

async function startBackend(listener: RequestListener): Promise<number> {
  const backend = await startHttpBackend('app', listener);
  onTestFinished(() => backend.close());
  return backend.port;
}

const post = (port: number, headers = {}) =>
  request({ host: '127.0.0.1', port, method: 'POST', headers, agent: false }).on('error', () => {});

it.each([{}, { 'x-sum': '7' }])(
  'connects only when the body is complete, and keeps the trailers %j',
  async (trailers) => {
    let connectionsCount = 0;
    const app = await startApp((incoming, response) => void response.end(JSON.stringify(incoming.trailers)));
    app.server.on('connection', () => connectionsCount++);
    const proxy = await startProxy(app.port);
    const outgoing = post(proxy.port, { expect: '100-continue' });
    await once(outgoing, 'continue');
    outgoing.write(UPLOAD);
    await waitFor('the body on disk', () => proxy.diskBytes() > UPLOAD.length - MIB);
    expect([connectionsCount, proxy.spoolDisk.memoryBytes < MIB]).toEqual([0, true]);
    outgoing.addTrailers(trailers as Record<string, string>);
    const [response] = await once(outgoing.end(), 'response');
    expect(JSON.parse(String(await buffer(response)))).toEqual(trailers);
    const { body, headers } = app.seen[0]!;
    expect([body.equals(UPLOAD), headers.expect, headers['content-length']]).toEqual([
      true,
      undefined,
      'x-sum' in trailers ? undefined : `${UPLOAD.length}`,
    ]);
  },
);

it('passes the messages of a gRPC request on at once', async () => {
  const { port } = await startProxy(await startBackend((incoming, response) => void incoming.pipe(response)));
  const outgoing = post(port, { 'content-type': 'application/grpc-web' });
  outgoing.write('first');
  const [response] = await once(outgoing, 'response');
  expect(String((await once(response, 'data'))[0])).toBe('first');
  outgoing.destroy();
});

it('does not reuse a backend connection that responded before the body was sent', async () => {
  const { port } = await startProxy(await startBackend(({ url }, response) => void response.end(url)));
  expect((await send(port, '/early', { method: 'POST', body: LARGE })).text).toBe('/early');
  for (const path of ['/a', '/b']) expect((await send(port, path)).text).toBe(path);
});

describe.each(PROTOCOLS)('over %s', (protocol) => {
  async function open(port: number): Promise<Readable> {
    const headers = { 'accept-encoding': 'gzip' };
    if (protocol === 'HTTP/1.1') {
      const outgoing = request({ host: '127.0.0.1', port, headers, agent: false }).on('error', () => {});
      return (await once(outgoing.end(), 'response'))[0] as IncomingMessage;
    }
    const session = connect(`http://127.0.0.1:${port}`).on('error', () => {});
    onTestFinished(() => session.destroy());
    return session.request({ ':path': '/', ...headers });
  }

  it.each([
    ['PUT', 200, 2],
    ['POST', 502, 1],
  ])('handles a large %s after a reset with status %i and %i attempts', async (method, status, attempts) => {
    const app = await startApp(
      ({ socket }, response) => void (app.seen.length === 1 ? socket.resetAndDestroy() : response.end()),
    );
    const { port } = await startProxy(app.port);
    expect((await send(port, '/', { protocol, method, body: UPLOAD })).status).toBe(status);
    expect(app.seen.map(({ body }) => body.equals(UPLOAD))).toEqual(Array(attempts).fill(true));
  });

  it.each([{ maxBytes: MIB }, { directory: MISSING }])(
    'refuses a large body but not a small one with %j',
    async (options) => {
      const app = await startApp();
      const { port } = await startProxy(app.port, options);
      const common = {
        protocol,
        method: 'POST',
        headers: protocol === 'HTTP/2' ? {} : { 'transfer-encoding': 'chunked' },
      };
      const { status, text } = await send(port, '/', { ...common, body: UPLOAD });
      expect([status, text]).toEqual([503, expect.stringContaining('buffer-full')]);
      expect((await send(port, '/', { ...common, body: 'small' })).status).toBe(200);
      expect(app.seen.map(({ body }) => String(body))).toEqual(['small']);
    },
  );

  it.each(['plain', 'compressed'])('frees the backend from a client that does not read a %s response', async (kind) => {
    const { promise: finished, resolve } = Promise.withResolvers<void>();
    const app = await startApp(
      (_, response) => void response.writeHead(200, { 'content-type': 'text/plain' }).end(LARGE, resolve),
    );
    const proxy = await startProxy(app.port, { route: kind === 'plain' ? {} : { filters: [{ type: 'compress' }] } });
    const response = await open(proxy.port);
    await finished;
    await waitFor('the body on disk', () => proxy.diskBytes() > MIB);
    expect(proxy.spoolDisk.memoryBytes).toBeLessThan(MIB);
    const body = await buffer(response);
    expect((kind === 'plain' ? body : gunzipSync(body)).equals(LARGE)).toBe(true);
  });

  it.each([{ maxBytes: MIB }, { directory: MISSING }])(
    'completes a response that it cannot buffer with %j',
    async (options) => {
      const proxy = await startProxy((await startApp((_, response) => void response.end(LARGE))).port, options);
      const response = await open(proxy.port);
      await waitFor('a backlog', () => proxy.diskBytes() > 0);
      expect((await buffer(response)).equals(LARGE)).toBe(true);
    },
  );

  it('delivers what a filter still holds before an abort, without completing its encoding', async () => {
    const text = 'x'.repeat(2_000);
    const app = await startApp(
      ({ socket }, response) =>
        void response.writeHead(200, { 'content-type': 'text/plain' }).write(text, () => socket.end()),
    );
    const response = await open((await startProxy(app.port, { route: { filters: [{ type: 'compress' }] } })).port);
    const chunks: Buffer[] = [];
    await once(
      response.on('data', (chunk: Buffer) => chunks.push(chunk)),
      'error',
    );
    expect(String(gunzipSync(Buffer.concat(chunks), { finishFlush: constants.Z_SYNC_FLUSH }))).toBe(text);
    expect(() => gunzipSync(Buffer.concat(chunks))).toThrow('unexpected end of file');
  });

  it('delivers the buffered part of a response that the backend cuts short, and then aborts', async () => {
    const app = await startApp(({ socket }, response) => void response.write(LARGE, () => socket.end()));
    const closed = once(app.server, 'connection').then(
      ([socket]) => new Promise((resolve) => socket.on('close', resolve)),
    );
    const response = await open((await startProxy(app.port)).port);
    await closed;
    let bytes = 0;
    await once(
      response.on('data', (chunk: Buffer) => (bytes += chunk.length)),
      'error',
    );
    // A client may discard what it has not passed on when the abort arrives.
    expect(bytes).toBeGreaterThan(LARGE.length / 4);
  });
});
