/** Tests that unusual but unambiguous messages are accepted and forwarded in normal form. */
import { expect, test } from 'vitest';
import { startFixture, CLOSE, get, startBackend, startProxy, proxyRequest } from '../testing/http-fixture.ts';
import { OK_RESPONSE, rawClient, rawRequest } from '../testing/raw-tcp.ts';

const CHUNKED = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n';

test('forwards a chunked 204 without a body and without retrying the request', async () => {
  const response = () => 'HTTP/1.1 204 No Content\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n';
  const backends = [await startBackend(response), await startBackend(response)];
  const { port } = await startProxy(backends.map((backend) => backend.port));
  const client = await rawClient(port);
  for (let count = 1; count <= 4; count++) {
    client.send('DELETE / HTTP/1.1\r\nHost: a\r\n\r\n');
    await client.until(`${count} responses`, (received) => received.split('HTTP/1.1 204').length === count + 1);
  }
  expect(client.received).not.toContain('Transfer-Encoding');
  expect(backends.map((backend) => backend.received.match(/DELETE/g)?.length)).toEqual([2, 2]);
  client.socket.destroy();
});

test('keeps the Upgrade header of a 426 response', async () => {
  const { got } = await proxyRequest(
    get(),
    'HTTP/1.1 426 Upgrade Required\r\nUpgrade: TLS/1.0\r\nContent-Length: 0\r\n\r\n',
  );
  expect(got).toMatch(/^HTTP\/1\.1 426 [^]*Connection: Upgrade\r\nUpgrade: TLS\/1\.0\r\n/);
});

test('collapses duplicate Content-Length headers in a response and rejects conflicting ones', async () => {
  const length = 'Content-Length: 2\r\n';
  const { got } = await proxyRequest(get(), `HTTP/1.1 200 OK\r\n${length}X: 1\r\n${length}Y: 2\r\n\r\nok`);
  expect(got).toMatch(/^HTTP\/1\.1 200 [^]*\r\n\r\nok$/);
  expect(got.match(/content-length|[XY]: /gi)).toEqual(['Content-Length', 'X: ', 'Y: ']);
  const { got: other } = await proxyRequest(get(), `HTTP/1.1 200 OK\r\n${length}Content-Length: 3\r\n\r\nok`);
  expect(other).toMatch(/^HTTP\/1\.1 502 /);
});

test('strips leading zeros from Content-Length', async () => {
  const { backend, port } = await startFixture(() => 'HTTP/1.1 200 OK\r\nContent-Length: 000002\r\n\r\nok');
  const got = await rawRequest(
    port,
    `POST / HTTP/1.1\r\nHost: a\r\n${CLOSE}Content-Length: 0000000000000000003\r\n\r\nabc`,
  );
  expect(got).toMatch(/\r\nContent-Length: 2\r\n[^]*\r\n\r\nok$/);
  expect(backend.received).toMatch(/\r\nContent-Length: 3\r\n[^]*\r\n\r\nabc$/);
});

test.each([
  ['leading zeros in a chunk size', '0000000000000002\r\nok\r\n00000000\r\n\r\n'],
  ['whitespace around chunk extensions', '2 ; a = b\t;c\r\nok\r\n0 ;d\r\n\r\n'],
  ['whitespace after a chunk size', '2   \r\nok\r\n0   \r\n\r\n'],
])('accepts a response with %s', async (_, body) => {
  const { got } = await proxyRequest(get(), CHUNKED + body);
  expect(got).toMatch(/^HTTP\/1\.1 200 [^]*\r\n\r\n0*2\r\nok\r\n0+\r\n\r\n$/);
});

test('limits chunk extensions relative to the size of the body', async () => {
  const chunk = `400;name=${'x'.repeat(500)}\r\n${'a'.repeat(1_024)}\r\n`;
  const { got } = await proxyRequest(get(), `${CHUNKED}${chunk.repeat(100)}0\r\n\r\n`);
  expect(got.match(/a{1024}/g)).toHaveLength(100);
  const few = await proxyRequest(get(), `${CHUNKED}${`1;name=${'x'.repeat(500)}\r\na\r\n`.repeat(100)}0\r\n\r\n`);
  expect(few.got).not.toMatch(/0\r\n\r\n$/);
});

test('accepts whitespace around the chunk extensions of a request', async () => {
  const { backend, port } = await startFixture(() => OK_RESPONSE);
  const head = `POST / HTTP/1.1\r\nHost: a\r\n${CLOSE}Transfer-Encoding: chunked\r\n\r\n`;
  expect(await rawRequest(port, `${head}3 ; a\r\nabc\r\n0\r\n\r\n`)).toMatch(/^HTTP\/1\.1 200 /);
  expect(backend.received).toMatch(/\r\n\r\n3\r\nabc\r\n0\r\n\r\n$/);
});

/** Sends the backend response in two parts, once for each split point, and returns what the client receives. */
async function splitAnywhere(response: string): Promise<string[]> {
  let cut = 0;
  const { port } = await startFixture((_, { socket }) => {
    socket.write(response.slice(0, cut));
    setImmediate(() => socket.write(response.slice(cut)));
    return null;
  });
  const got: string[] = [];
  for (; cut <= response.length; cut++) got.push(await rawRequest(port, get()));
  return got;
}

test.each([
  ['bare LF line endings', 'HTTP/1.1 200 OK\nX: 1\nContent-Length: 2\n\nok'],
  ['bare LF line endings and no reason phrase', 'HTTP/1.1 200\nX: 1\nContent-Length: 2\n\nok'],
  ['a list of equal lengths', 'HTTP/1.1 200 OK\r\nX: 1\r\nContent-Length: 2 ,2\r\n\r\nok'],
])('normalizes a response with %s', async (_, response) => {
  for (const got of await splitAnywhere(response))
    expect(got).toMatch(/^HTTP\/1\.1 200 (?:OK)?\r\nX: 1\r\nContent-Length: 2\r\n(?:\S+: .*\r\n)+\r\nok$/);
});

test('unfolds a multi-line response header however it is split', async () => {
  const response = 'HTTP/1.1 200 OK\r\nX: a;\r\n\tb\r\n c\r\nY:\r\n d\r\nContent-Length: 10\r\n\r\n body\r\n ok';
  for (const got of await splitAnywhere(response))
    expect(got).toMatch(/\r\nX: a; {2}\tb {3}c\r\nY: d\r\nContent-Length: 10\r\n[^]*\r\n\r\n body\r\n ok$/);
});

test('forwards a status above 599 and counts it as 5xx', async () => {
  const { port, proxy } = await startFixture(() => 'HTTP/1.1 999 Request denied\r\nContent-Length: 2\r\n\r\nno');
  expect(await rawRequest(port, get())).toMatch(/^HTTP\/1\.1 999 Request denied\r\n[^]*\r\n\r\nno$/);
  expect(proxy.stats.snapshot().requests).toEqual([['web', 'app', 'b1', '5xx', 1]]);
});

test('ignores an empty Expect header', async () => {
  const { sent, got } = await proxyRequest(
    `PUT / HTTP/1.1\r\nHost: a\r\nExpect:\r\n${CLOSE}Content-Length: 2\r\n\r\nok`,
  );
  expect(got).toMatch(/^HTTP\/1\.1 200 /);
  expect(sent).toMatch(/\r\n\r\nok$/);
});

test.each(['', 'a:'])('accepts the Host value %j', async (host) => {
  const { sent, got } = await proxyRequest(`GET / HTTP/1.1\r\nHost: ${host}\r\n${CLOSE}\r\n`);
  expect(got).toMatch(/^HTTP\/1\.1 200 /);
  expect(sent).toMatch(host === '' ? /\r\nHost: 127\.0\.0\.1:\d+\r\n/ : /\r\nHost: a:\r\n/);
  expect(sent).not.toContain('X-Forwarded-Host: \r\n');
});
