/** Tests that harmless deviations in headers and trailers are repaired, and do not fail their message. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { HpackDecoder } from '../http2/hpack-decoder.ts';
import { FLAG, FRAME } from '../http2/protocol.ts';
import { get, proxyRequest, response, startFixture } from '../testing/http-fixture.ts';
import { block, frame, getFields, headers, RawHttp2 } from '../testing/raw-http2.ts';
import { rawRequest } from '../testing/raw-tcp.ts';

test('trims the headers and trailers of an HTTP/2 request', async () => {
  const { port, backend } = await startFixture(() => null);
  const client = await RawHttp2.connect(port);
  onTestFinished(() => client.close());
  const fields = getFields(['authorization', 'Bearer '], ['cookie', ' a=1'], ['cookie', 'b=\xa0\t']);
  client.send(headers(1, fields, FLAG.endHeaders), headers(1, [['x-sum', ' 1 ']]));
  await waitFor('the trailers', () => backend.received.endsWith('x-sum: 1\r\n\r\n'));
  expect(backend.received).toContain('authorization: Bearer\r\ncookie: a=1; b=\xa0\r\n');
});

test.each([
  ['grpc-message', 'no such user: ', 'grpc-message: no such user:\r\n'],
  ['x-error', '\x1b[1mbad\x7fname', 'x-error: [1mbad name\r\n'],
  ['content-length', '5', ''],
  ['transfer-encoding', 'chunked', ''],
  ['x/y', '1', ''],
])('keeps the status of an HTTP/2 response with the trailer %s: %j', async (name, value, line) => {
  const { port, backend } = await startFixture(() => null, { upstream: { protocol: 'h2c' } });
  const got = rawRequest(port, get());
  const peer = await backend.peer();
  peer.socket.write(frame(FRAME.settings, 0, 0));
  await peer.contains('x-forwarded-for');
  peer.socket.write(headers(1, Object.entries({ ':status': '200', te: 'gzip', 'x-a': ' 1\x01' }), FLAG.endHeaders));
  peer.socket.write(headers(1, Object.entries({ [name]: value, 'grpc-status': '5' })));
  expect(await got).toContain('\r\nx-a: 1\r\n');
  expect(await got).toContain(`\r\n0\r\n${line}grpc-status: 5\r\n\r\n`);
});

test('accepts no control character next to padding, and counts the padding for the HPACK table', () => {
  for (let code = 0; code < 256; code++) {
    const bytes = block([['x', ` ${String.fromCharCode(code)}\t`]]);
    const { error, sizeBytes } = new HpackDecoder().decode(bytes, 0, bytes.length, Infinity)![0]!;
    expect([error === null, sizeBytes]).toEqual([code === 9 || (code >= 0x20 && code !== 0x7f), 36]);
  }
});

test.each([
  [response('Set-Cookie: a=b\x01c\r\n'), '\r\nSet-Cookie: a=b c\r\n'],
  [response('Connection: Keep Alive, b\r\nA: 1\r\nB: 2\r\nC: 3\r\n'), '\r\nA: 1\r\nC: 3\r\n'],
  [
    'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nContent-Length: 5\r\nA: 1\r\n\r\n',
    '\n0\r\nA: 1\r\n\r\n',
  ],
  [response('A: \x01\nB: 2\r\n'), 'upstream-invalid-response'],
  ['HTTP/1.1 200 OK\r\nTransfer-Encoding: \x0bchunked\r\n\r\n0\r\n\r\n', 'upstream-invalid-response'],
])('turns the response %j into one with %j', async (sent, expected) => {
  expect((await proxyRequest(get(), sent)).got).toContain(expected);
});
