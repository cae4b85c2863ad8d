/** Tests that a connection that skips TIME_WAIT still ends in an orderly way. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { freePortOnClose } from './delivery.ts';

test.each([10, 200_000])('delivers %i bytes and a FIN to a peer that reads only after the close', async (bytes) => {
  const server = createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [[peer]] = await Promise.all([once(server, 'connection'), once(socket, 'connect')]);
  freePortOnClose(socket);
  socket.write(Buffer.alloc(bytes), () => socket.destroy());
  await once(socket, 'close');
  expect((await buffer(peer as Socket)).length).toBe(bytes);
});
