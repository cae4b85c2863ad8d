/** Sends bursts of tagged messages to both implementations of the DNS server's UDP socket. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { isIPv6 } from 'node:net';
import { addressBytes } from '@flotilla/shared';
import { freePorts, skipWithout, waitFor } from '@flotilla/shared/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { NetworkCounts } from './rate-limit.ts';
import { listenUdp, listenWithDgram, type UdpResponder } from './udp.ts';

const scratch = Buffer.alloc(65_535);
/** Like the real responder, it ignores some messages and reuses one buffer. */
const echo: UdpResponder = (message) =>
  message.toString() === 'ignore' ? null : scratch.subarray(0, message.copy(scratch));

/** A connected client sends synchronously, so the server finds a whole burst waiting. */
async function connect(host: string, port: number) {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  onTestFinished(() => void socket.close());
  const replies: string[] = [];
  socket.on('message', (reply) => replies.push(reply.toString()));
  socket.connect(port, host);
  await once(socket, 'connect');
  return { replies, send: (text: string) => socket.send(Buffer.from(text)) };
}

describe.each([
  ['the default', listenUdp],
  ['dgram', listenWithDgram],
])('%s', (_, listen) => {
  async function start(host: string, respond = echo): Promise<number> {
    const [port = 0] = await freePorts(1);
    const socket = await listen(host, port, respond);
    onTestFinished(() => socket.close());
    return port;
  }

  it.for(['127.0.0.1', '::1'])('sends each response of a burst to its own client at %s', async (host, context) => {
    if (isIPv6(host)) skipWithout(context, 'IPv6');
    const seen = new Set<string>();
    const port = await start(host, (message, client) => {
      seen.add(client.toString('hex'));
      return echo(message, client);
    });
    const clients = await Promise.all([0, 1, 2].map(() => connect(host, port)));
    const textsOf = (at: number): string[] => [
      ...Array.from({ length: 25 }, (__, round) => `${at}/${round};`.repeat((round * 7 + at) % 11)),
      at === 0 ? 'x'.repeat(65_507) : 'end',
    ];
    for (const round of textsOf(0).keys())
      for (const [at, { send }] of clients.entries()) {
        if (round % 5 === at) send('ignore');
        send(textsOf(at)[round]!);
      }
    await waitFor('all responses', () => clients.every(({ replies }) => replies.length >= textsOf(0).length));
    for (const [at, { replies }] of clients.entries()) expect(replies).toEqual(textsOf(at));
    expect([...seen]).toEqual([addressBytes(host).toString('hex')]);
  });

  it('refuses a UDP port that is in use', async () => {
    const port = await start('127.0.0.1');
    const error = { code: 'EADDRINUSE', message: `bind EADDRINUSE 127.0.0.1:${port}` };
    await expect(listen('127.0.0.1', port, echo)).rejects.toMatchObject(error);
  });
});

it.each([
  ['192.0.2.1', '192.0.2.255', '192.0.3.1'],
  ['2001:db8:0:100::1', '2001:db8:0:1ff::2', '2001:db8:0:200::1'],
])('counts the queries of %s together with %s, but not with %s', (...addresses) => {
  // Two networks share a counter under one of 65,536 seeds, but not under three seeds in a row.
  const results = [0, 1, 2].map(() => {
    const counts = new NetworkCounts();
    return addresses.map((address) => counts.count(addressBytes(address), 0));
  });
  expect(results).toContainEqual([1, 2, 1]);
});
