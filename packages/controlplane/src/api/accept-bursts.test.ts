/** Tests that a server accepts waiting connections in bounded bursts, and treats them like any other. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { acceptInBursts } from './accept-bursts.ts';

const CLIENTS_COUNT = 40;

/** The server echoes what it receives. */
async function listen(): Promise<Server> {
  const server = createServer((socket) => socket.pipe(socket));
  acceptInBursts(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return server;
}

const clientsOf = (server: Server) =>
  Array.from({ length: CLIENTS_COUNT }, () => connect((server.address() as AddressInfo).port, '127.0.0.1'));

it('accepts up to 16 connections per turn, and gives each its own bytes and address', async () => {
  const server = await listen();
  const bursts: number[] = [];
  const addresses = new Set<string | undefined>();
  let count = 0;
  server.on('connection', (socket) => {
    addresses.add(socket.remoteAddress);
    if (count++ > 0) return;
    setImmediate(() => {
      bursts.push(count);
      count = 0;
    });
  });
  const echoes = await Promise.all(clientsOf(server).map((client, at) => text(client.end(`client ${at}`))));
  expect(echoes).toEqual(echoes.map((_, at) => `client ${at}`));
  expect([...addresses]).toEqual(['127.0.0.1']);
  expect(Math.max(...bursts)).toBeGreaterThan(1);
  expect(Math.max(...bursts)).toBeLessThanOrEqual(16);
});

it('drops the connections of a burst that exceed maxConnections', async () => {
  const server = await listen();
  server.maxConnections = 5;
  let [acceptedCount, droppedCount] = [0, 0];
  server.on('connection', () => acceptedCount++).on('drop', () => droppedCount++);
  const clients = clientsOf(server);
  onTestFinished(() => clients.forEach((client) => client.destroy()));
  await expect.poll(() => acceptedCount + droppedCount, { timeout: 10_000 }).toBe(CLIENTS_COUNT);
  expect(acceptedCount).toBe(5);
});
