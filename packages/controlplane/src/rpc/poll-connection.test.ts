/** Tests the connection on which peers are polled, against a server that sends scripted responses. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { PollConnection } from './poll-connection.ts';

const head = (bytes: number): string =>
  `HTTP/1.1 503 Service Unavailable\r\nContent-Length: ${bytes}\r\nConnection: keep-alive\r\n\r\n`;

async function setUp(...responses: ((socket: Socket) => unknown)[]) {
  const sockets: Socket[] = [];
  const server = createServer({ noDelay: true }, (socket) => {
    sockets.push(socket);
    socket.on('data', () => responses.shift()?.(socket)).on('error', () => undefined);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const connection = new PollConnection({ address, authority: 'peer', path: '/', tls: null, timeoutMs: 10_000 });
  onTestFinished(() => {
    connection.close();
    server.close();
  });
  return { connection, sockets };
}

test('reuses its connection and joins a response that arrives byte by byte', async () => {
  const { connection, sockets } = await setUp(
    (socket) => socket.write(`${head(3)}one`),
    async (socket) => {
      for (const byte of Buffer.from(`${head(5)}zwö!`)) {
        socket.write(Uint8Array.of(byte));
        await new Promise(setImmediate);
      }
    },
  );
  expect([await connection.get(), await connection.get()]).toEqual(['one', 'zwö!']);
  expect(sockets).toHaveLength(1);
});

test('connects again after a response that ends with its connection, is truncated or is too large', async () => {
  const { connection, sockets } = await setUp(
    (socket) => socket.end('HTTP/1.0 200 OK\r\n\r\nno length'),
    (socket) => socket.end(`${head(9)}short`),
    (socket) => socket.write(head(70_000) + 'x'.repeat(70_000)),
    (socket) => socket.write(`${head(2)}ok`),
  );
  expect(await connection.get()).toBe('no length');
  await expect(connection.get()).rejects.toThrow('connection closed');
  await expect(connection.get()).rejects.toThrow('invalid response');
  expect(await connection.get()).toBe('ok');
  expect(sockets).toHaveLength(4);
});
