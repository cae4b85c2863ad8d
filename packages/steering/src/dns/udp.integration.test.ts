/** Sends a message from a raw socket to both implementations of the DNS server's UDP socket. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { freePorts, portZeroSender, waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { listenUdp, listenWithDgram } from './udp.ts';

it.for([
  ['the default socket', listenUdp],
  ['dgram', listenWithDgram],
] as const)('answers the queries around one from source port 0 with %s', async ([, listen], context) => {
  const sendFromPortZero = portZeroSender(context);
  const [port = 0] = await freePorts(1);
  const server = await listen('127.0.0.1', port, (message) => message);
  onTestFinished(() => server.close());
  const client = createSocket('udp4');
  onTestFinished(() => void client.close());
  const replies: string[] = [];
  client.on('message', (reply) => replies.push(reply.toString())).connect(port, '127.0.0.1');
  await once(client, 'connect');
  // A connected client sends synchronously, so the server finds all three messages waiting.
  client.send('before');
  sendFromPortZero(port);
  client.send('after');
  await waitFor('both responses', () => replies.length >= 2);
  expect(replies).toEqual(['before', 'after']);
});
