/** Tests the response size limit. An oversized response becomes a 502, or is truncated if it has already started. */
import { describe, expect, test } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { startFixture, get } from '../testing/http-fixture.ts';
import { readHttp2Response, http2Client } from '../testing/http2-peers.ts';
import { rawClient, rawRequest } from '../testing/raw-tcp.ts';

const listener = { maxResponseBodyBytes: 1_000 };
const withLength = (bytes: number) => () => `HTTP/1.1 200 OK\r\nContent-Length: ${bytes}\r\n\r\n${'x'.repeat(bytes)}`;
const inChunks = (bytes: number) => () =>
  `HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n${bytes.toString(16)}\r\n${'x'.repeat(bytes)}\r\n0\r\n\r\n`;

describe('oversized responses', () => {
  test.each([
    ['with a Content-Length', withLength(1_001)],
    ['in one chunk', inChunks(1_100)],
    ['delimited by connection close', () => `HTTP/1.1 200 OK\r\n\r\n${'x'.repeat(2_000)}`],
  ])('replaces an oversized response %s with a 502', async (_, response) => {
    const { proxy, port } = await startFixture(response, { listener });
    const got = await rawRequest(port, get());
    expect(got).toMatch(/^HTTP\/1\.1 502 [^]*X-Flotilla-Error: response-too-large\r\n/);
    expect(got).not.toContain('xxx');
    expect(proxy.backend('app', 'b1').runtime.consecutiveErrors).toBe(0);
    expect(proxy.backend('app', 'b1').runtime.inFlight()).toBe(0);
  });

  test('closes both connections if a response exceeds the limit after it has started', async () => {
    const { proxy, backend, port } = await startFixture(
      (_, peer) => {
        peer.send('HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n');
        return null;
      },
      { listener },
    );
    const client = await rawClient(port);
    client.send(get());
    await client.contains('hello');
    const peer = await backend.peer();
    peer.send(`fff\r\n${'x'.repeat(0xfff)}\r\n`);
    const got = await client.toEnd();
    expect(got).toMatch(/^HTTP\/1\.1 200 [^]*hello/);
    expect(got).not.toContain('\r\n0\r\n');
    await waitFor('the backend connection to end', () => peer.closed || peer.ended);
    expect(proxy.stats.snapshot().errors).toContainEqual(['web', 'response-too-large', 1]);
  });

  test('sends an HTTP/2 client a 502 for an oversized response', async () => {
    const { port } = await startFixture(withLength(1_001), { listener });
    const session = await http2Client(port);
    const response = await readHttp2Response(session.request({ ':path': '/' }));
    expect(response.headers[':status']).toBe(502);
    expect(response.headers['x-flotilla-error']).toBe('response-too-large');
    session.destroy();
  });
});

test('forwards consecutive responses of exactly the maximum size', async () => {
  const { port } = await startFixture(withLength(1_000), { listener });
  for (let count = 0; count < 2; count++) expect(await rawRequest(port, get())).toMatch(/x{1000}$/);
});
