/** Tests that a chunked upload to an HTTP/1.0 backend fails instead of appearing to succeed. */
import { expect, test } from 'vitest';
import { startFixture, CLOSE, get } from '../testing/http-fixture.ts';
import { rawRequest } from '../testing/raw-tcp.ts';

const OLD = 'HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nok';
const CHUNKED = `PUT /a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n${CLOSE}\r\n5\r\nhello\r\n0\r\n\r\n`;

test('responds with 411 to a chunked upload before and after the backend is known to use HTTP/1.0', async () => {
  const { port, backend } = await startFixture(() => OLD);
  expect(await rawRequest(port, CHUNKED)).toMatch(/^HTTP\/1\.1 411 [^]*X-Flotilla-Error: length-required/);
  const { length } = backend.received;
  expect(await rawRequest(port, CHUNKED)).toMatch(/^HTTP\/1\.1 411 /);
  expect(backend.received).toHaveLength(length);
  expect(await rawRequest(port, get())).toContain('HTTP/1.1 200');
});

test('forwards chunked uploads again once the backend responds with HTTP/1.1', async () => {
  const { port } = await startFixture((_, peer) => (peer.received.includes('/new') ? OLD.replace('1.0', '1.1') : OLD));
  await rawRequest(port, get());
  expect(await rawRequest(port, CHUNKED)).toMatch(/^HTTP\/1\.1 411 /);
  await rawRequest(port, get('', '/new'));
  expect(await rawRequest(port, CHUNKED.replace('/a', '/new'))).toMatch(/^HTTP\/1\.1 200 /);
});
