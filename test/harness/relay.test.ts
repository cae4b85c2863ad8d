/** Tests the fault-injecting TCP relays: forwarding, holding, resetting and delaying traffic. */
import { connect, createServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import { once } from 'node:events';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { Network } from './relay.ts';

/** Names the sender in the same format as a node's handshake. */
const HELLO = 'hello from n1#0a1b2c3d ';

let server: Server;
let network: Network;
let relayPort: number;
let accepted: Socket[];
let received: string;
beforeEach(async () => {
  accepted = [];
  received = '';
  server = createServer((socket) => {
    accepted.push(socket);
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => {
      received += bytes.toString('latin1');
    });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  [relayPort = 0] = await freePorts(1);
  network = await Network.open([{ id: 'n2', port: (server.address() as AddressInfo).port }], [relayPort]);
});
afterEach(async () => {
  await network.close();
  for (const socket of accepted) socket.destroy();
  server.close();
});

/** Connects from n1 to n2 and collects the bytes that come back. */
function dial(): { readonly socket: Socket; received: string; ended: boolean } {
  const client = { socket: connect({ host: '127.0.0.1', port: relayPort }), received: '', ended: false };
  client.socket.on('error', () => undefined);
  client.socket.on('data', (bytes) => {
    client.received += bytes.toString('latin1');
  });
  client.socket.on('close', () => {
    client.ended = true;
  });
  client.socket.write(HELLO);
  return client;
}

it('forwards data in both directions and propagates a half-close', async () => {
  const client = dial();
  await waitFor('the hello', () => received === HELLO);
  accepted[0]!.write('response');
  await waitFor('the response', () => client.received === 'response');
  client.socket.end('bye');
  await waitFor('the end', () => received === `${HELLO}bye` && accepted[0]!.readableEnded);
});

it('holds data in one direction and delivers it in order after healing', async () => {
  const client = dial();
  await waitFor('the hello', () => received === HELLO);
  network.set('n1', 'n2', { kind: 'hold' });
  client.socket.write('one ');
  client.socket.write('two');
  accepted[0]!.write('still delivered');
  await waitFor('the other direction', () => client.received === 'still delivered');
  expect(received).toBe(HELLO);
  network.heal();
  await waitFor('the held data', () => received === `${HELLO}one two`);
});

it('does not connect to the target until the partition heals', async () => {
  network.partition(['n1'], ['n2']);
  const client = dial();
  await once(client.socket, 'connect');
  // Once a later connection from another node has arrived, the first one would have arrived too.
  const other = connect({ host: '127.0.0.1', port: relayPort });
  other.write('hello from n3#0a1b2c3d');
  await waitFor('the connection from n3', () => received.includes('n3#'));
  other.destroy();
  expect(accepted).toHaveLength(1);
  network.heal();
  await waitFor('the hello', () => received.includes(HELLO));
});

it('resets existing and new connections on a refused link', async () => {
  const before = dial();
  await waitFor('the hello', () => received === HELLO);
  network.set('n2', 'n1', { kind: 'refuse' });
  const after = dial();
  await waitFor('both connections to close', () => before.ended && after.ended);
  expect(accepted).toHaveLength(1);
});

it('delays relayed data by the configured time', async () => {
  const delayMs = 60;
  network.set('n1', 'n2', { kind: 'delay', delayMs });
  const startedMs = performance.now();
  dial();
  await waitFor('the hello', () => received === HELLO);
  expect(performance.now() - startedMs).toBeGreaterThanOrEqual(delayMs - 1);
});
