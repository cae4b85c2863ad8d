/**
 * Tests an HTTP/2 backend that rejects an upload early by responding and resetting the stream with NO_ERROR (RFC 9113
 * §8.1). The client must get the whole response, and the connection must stay usable.
 */
import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import { constants } from 'node:http2';
import type { ServerHttp2Stream } from 'node:http2';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, describe, expect, test } from 'vitest';
import { startProxy } from '../testing/http-fixture.ts';
import { http2Client, Http2Backend, http2Get } from '../testing/http2-peers.ts';

const ROUNDS = 5;
const UPLOAD = 'x'.repeat(3_000_000);
const PAGE = 'p'.repeat(300_000);

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of cleanups.splice(0).reverse()) await close();
});

/** Sends a request and resolves with "<status> <body>". */
type SendRequest = (method: string, path: string, body: string | null) => Promise<string>;

async function http1Sender(port: number): Promise<SendRequest> {
  return async (method, path, body) => {
    const request = httpRequest({ port, host: '127.0.0.1', method, path, agent: false });
    // Writing the rest of a rejected upload may fail.
    request.on('error', () => {});
    request.end(body ?? undefined);
    const [response] = (await once(request, 'response')) as [NodeJS.ReadableStream & { statusCode: number }];
    let text = '';
    for await (const chunk of response.setEncoding('latin1')) text += chunk;
    return `${response.statusCode} ${text}`;
  };
}

async function http2Sender(port: number): Promise<SendRequest> {
  const session = await http2Client(port);
  cleanups.push(() => session.destroy());
  return async (method, path, body) => {
    const response = await http2Get(session, { ':method': method, ':path': path }, body);
    return `${response.headers[':status']} ${response.body}`;
  };
}

const rejections: readonly (readonly [string, string, (stream: ServerHttp2Stream) => void])[] = [
  ['headers only', '401 ', (stream) => stream.respond({ ':status': 401 }, { endStream: true })],
  [
    'a short body',
    '413 full',
    (stream) => {
      stream.respond({ ':status': 413 });
      stream.end('full', () => stream.close(constants.NGHTTP2_NO_ERROR));
    },
  ],
  [
    'a large body and Content-Length',
    `403 ${PAGE}`,
    (stream) => {
      stream.respond({ ':status': 403, 'content-length': PAGE.length });
      stream.end(PAGE, () => stream.close(constants.NGHTTP2_NO_ERROR));
    },
  ],
  [
    'a body sent after part of the upload',
    '413 full',
    (stream) =>
      stream.once('data', () => {
        stream.respond({ ':status': 413 });
        stream.end('full', () => stream.close(constants.NGHTTP2_NO_ERROR));
      }),
  ],
  [
    'no stream reset',
    '413 full',
    (stream) => {
      stream.respond({ ':status': 413 });
      stream.end('full');
    },
  ],
];

describe.each([
  ['HTTP/1.1', http1Sender],
  ['HTTP/2', http2Sender],
] as const)('%s client', (_protocol, connect) => {
  test.each(rejections)('forwards an early response with %s', async (_name, expected, reject) => {
    const backend = await Http2Backend.start((stream, { ':method': method }) => {
      if (method === 'POST') reject(stream);
      else stream.respond({ ':status': 200 }, { endStream: true });
    });
    cleanups.push(() => backend.close());
    const proxy = await startProxy([backend.port], { upstream: { protocol: 'h2c' } });
    const send = await connect(proxy.port);
    for (let round = 0; round < ROUNDS; round++) {
      const response = await send('POST', `/${round}`, UPLOAD);
      expect(response === expected, `${response.length} ${response.slice(0, 100)}`).toBe(true);
      expect(await send('GET', '/', null)).toBe('200 ');
    }
    expect(backend.sessions).toHaveLength(1);
    expect(proxy.backend('app', 'b1').runtime.inFlight()).toBe(0);
  });
});

test('delivers a complete response to a slow client after the backend has disconnected', async () => {
  const page = 'p'.repeat(180_000);
  let isSent = false;
  const backend = await Http2Backend.start((stream) => {
    stream.respond({ ':status': 200, 'content-length': page.length });
    stream.end(page);
    stream.on('close', () => (isSent = true));
  });
  cleanups.push(() => backend.close());
  const proxy = await startProxy([backend.port], { upstream: { protocol: 'h2c' } });
  const session = await http2Client(proxy.port);
  cleanups.push(() => session.destroy());
  const stream = session.request({ ':path': '/' });
  await once(stream, 'response');
  await waitFor('the whole page to be sent', () => isSent);
  const closed = new Promise((resolve) => backend.sessions[0]?.socket.once('close', resolve));
  backend.sessions[0]?.close();
  await closed;
  let length = 0;
  for await (const chunk of stream as AsyncIterable<Buffer>) length += chunk.length;
  expect(length).toBe(page.length);
});
