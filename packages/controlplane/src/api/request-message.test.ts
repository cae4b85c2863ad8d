/** Tests body buffering over real connections with complete, fragmented, oversized and truncated bodies. */
import { createServer, type Server } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { RequestMessage } from './request-message.ts';

const LIMIT_BYTES = 100_000;

let server: Server;
let socket: Socket;
let received = '';
/** The received bodies in order. Null stands for a body that was too long. */
let bodies: (string | null)[];

beforeEach(async () => {
  bodies = [];
  received = '';
  server = createServer({ IncomingMessage: RequestMessage }, (request, response) => {
    (request as RequestMessage).readBody(LIMIT_BYTES, (body) => {
      bodies.push(body === null ? null : body.toString());
      response.end(`response ${bodies.length};`);
    });
  });
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  socket = connect((server.address() as AddressInfo).port, '127.0.0.1').setEncoding('utf8');
  socket.on('data', (text: string) => (received += text));
  await new Promise((resolve) => void socket.once('connect', resolve));
});
afterEach(() => {
  socket.destroy();
  server.close();
});

const waitForResponse = (count: number) => expect.poll(() => received).toContain(`response ${count};`);
const sized = (body: string) =>
  `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
const CHUNKED = 'POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n';
const chunk = (body: string) => `${Buffer.byteLength(body).toString(16)}\r\n${body}\r\n`;

it('reads the bodies of pipelined requests, including empty ones', async () => {
  socket.write(sized('one') + sized('') + sized('three'));
  await waitForResponse(3);
  socket.write('POST / HTTP/1.1\r\nHost: a\r\n\r\n');
  await waitForResponse(4);
  expect(bodies).toEqual(['one', '', 'three', '']);
});

it('reassembles a body that arrives one byte at a time', async () => {
  const bytes = Buffer.from(CHUNKED + chunk('grüße ') + chunk('an alle') + chunk(''));
  for (const byte of bytes) {
    socket.write(Buffer.of(byte));
    await new Promise((resolve) => void setImmediate(resolve));
  }
  await waitForResponse(1);
  expect(bodies).toEqual(['grüße an alle']);
});

it('rejects an oversized body by its Content-Length or once it exceeds the limit', async () => {
  socket.write(`POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${LIMIT_BYTES + 1}\r\n\r\n`);
  await waitForResponse(1);
  socket.write('x'.repeat(LIMIT_BYTES + 1));
  // The rejected body is read and discarded, so that the next request can be parsed.
  socket.write(CHUNKED + chunk('x'.repeat(LIMIT_BYTES)) + chunk('x'));
  await waitForResponse(2);
  socket.write(chunk('x'.repeat(LIMIT_BYTES)) + chunk(''));
  socket.write(sized('x'.repeat(LIMIT_BYTES)));
  await waitForResponse(3);
  expect(bodies).toEqual([null, null, 'x'.repeat(LIMIT_BYTES)]);
});

it('does not deliver a truncated body', async () => {
  const closed = new Promise(
    (resolve) => void server.once('connection', (accepted: Socket) => accepted.once('close', resolve)),
  );
  const other = connect((server.address() as AddressInfo).port, '127.0.0.1');
  other.end('POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\nhalf');
  await closed;
  expect(bodies).toEqual([]);
});
