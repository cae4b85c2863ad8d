/**
 * Sends bursts of tagged datagrams to both implementations of the listening UDP socket. A connected client sends
 * synchronously, so the server finds a whole burst waiting, and it accepts replies only from the address that it used.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { isIPv6 } from 'node:net';
import { skipWithout, waitFor } from '@flotilla/shared/testing';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { type DatagramPeer, type DatagramReceiver, type DatagramSocket, openDgramSocket } from './datagram-socket.ts';
import { openPktinfoSocket } from './pktinfo-socket.ts';

type Open = typeof openDgramSocket | typeof openPktinfoSocket;

async function listen(
  open: Open,
  received: DatagramReceiver['received'],
  dropped: DatagramReceiver['dropped'] = () => {},
): Promise<DatagramSocket> {
  const failed = (error: Error) => expect.unreachable(error.message);
  const socket = await open({ host: '::', port: 0, isBindAddress: true }, { received, dropped, failed });
  let isOpen = true;
  const close = (): void => {
    if (isOpen) socket.close();
    isOpen = false;
  };
  onTestFinished(close);
  return { port: socket.port, close };
}

async function connect(host: string, port: number) {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  onTestFinished(() => void socket.close());
  const [sent, replies]: [string[], string[]] = [[], []];
  socket.on('message', (reply) => replies.push(reply.toString()));
  socket.connect(port, host);
  await once(socket, 'connect');
  const send = (text: string): void => {
    sent.push(text);
    socket.send(Buffer.from(text));
  };
  return { sent, replies, send };
}

type Client = Awaited<ReturnType<typeof connect>>;

async function expectEchoes(clients: readonly Client[]): Promise<void> {
  await waitFor('all replies', () => clients.every(({ sent, replies }) => replies.length >= sent.length));
  for (const { sent, replies } of clients) expect(replies).toEqual(sent);
}

const echo: DatagramReceiver['received'] = (datagram, _key, peer) => peer().send(datagram);

beforeEach((context) => skipWithout(context, 'node:ffi on Linux', 'IPv6'));

describe.each([
  ['dgram', openDgramSocket, ['127.0.0.1', '::1', '127.0.0.1']],
  ['IP_PKTINFO', openPktinfoSocket, ['127.0.0.2', '::1', '127.0.0.3']],
])('%s', (_, open, hosts) => {
  const clientsOf = ({ port }: DatagramSocket) => Promise.all(hosts.map((host) => connect(host, port)));

  test('returns each datagram of a burst to its own client, with both IP versions on one socket', async () => {
    const keys = new Set<string>();
    const socket = await listen(open, (datagram, key, peer) => {
      keys.add(key);
      peer().send(datagram);
    });
    const clients = await clientsOf(socket);
    // A batch is no multiple of three, so each slot sees both IP versions, and longer and shorter datagrams.
    for (let round = 0; round < 30; round++)
      for (const [at, client] of clients.entries()) client.send(`${at}/${round};`.repeat((round * 7 + at) % 11));
    await expectEchoes(clients);
    expect(keys.size).toBe(clients.length);
  });

  test('keeps late replies apart that alternate between sockets', async () => {
    const held: { readonly datagram: Buffer; readonly peer: DatagramPeer }[] = [];
    const hold: DatagramReceiver['received'] = (datagram, _key, peer) => void held.push({ datagram, peer: peer() });
    const clients = [...(await clientsOf(await listen(open, hold))), ...(await clientsOf(await listen(open, hold)))];
    for (let round = 10; round < 30; round++)
      for (const [at, client] of clients.entries()) client.send(`${round}/${at}`);
    await waitFor('all datagrams', () => held.length === 20 * clients.length);
    for (const { datagram, peer } of held.toSorted((a, b) => a.datagram.compare(b.datagram))) peer.send(datagram);
    await expectEchoes(clients);
  });

  test('echoes the largest datagrams of IPv4 and IPv6 between empty ones', async () => {
    const clients = await clientsOf(await listen(open, echo));
    for (const [at, client] of clients.slice(0, 2).entries())
      for (const text of ['', String(at).repeat(at === 0 ? 65_507 : 65_527), '']) client.send(text);
    await expectEchoes(clients);
  });

  test('sends the other replies of a burst if some cannot be sent', async () => {
    const socket = await listen(open, (datagram, _key, peer) => {
      // The first fails in the kernel with EMSGSIZE, and the second fits no buffer.
      for (const length of [65_530, 70_000]) peer().send(Buffer.alloc(length));
      peer().send(datagram);
      peer().send(Buffer.alloc(65_530));
    });
    const clients = await clientsOf(socket);
    for (let round = 0; round < 5; round++) for (const [at, client] of clients.entries()) client.send(`${at}/${round}`);
    await expectEchoes(clients);
  });

  test('counts the datagrams that overflow the receive buffer, and the replies that cannot be sent', async () => {
    const counts = { received: 0, 'receive-buffer-full': 0, 'send-failed': 0, 'send-queue-full': 0 };
    const replyTooLong: DatagramReceiver['received'] = (_datagram, _key, peer) => {
      counts.received++;
      peer().send(Buffer.alloc(65_530));
    };
    const { port } = await listen(open, replyTooLong, (reason, count) => void (counts[reason] += count));
    const client = await connect('127.0.0.1', port);
    const text = 'x'.repeat(60_000);
    for (let count = 0; count < 900; count++) client.send(text);
    await waitFor('all datagrams to be counted', () => counts.received + counts['receive-buffer-full'] === 900);
    expect(counts['receive-buffer-full']).toBeGreaterThan(0);
    expect(counts['send-failed']).toBe(counts.received);
  });

  test('stops in the middle of a burst when it is closed, and sends nothing through a reused descriptor', async () => {
    const peers: DatagramPeer[] = [];
    let successor: Promise<DatagramSocket> | undefined;
    const socket = await listen(open, (_datagram, _key, peer) => {
      if (peers.push(peer()) !== 2) return;
      socket.close();
      successor = listen(open, echo);
    });
    // Not connected, so that it would also receive from the successor's port.
    const client = createSocket('udp4').bind(0, '127.0.0.1');
    onTestFinished(() => void client.close());
    await once(client, 'listening');
    for (let round = 0; round < 5; round++) client.send('burst', socket.port, '127.0.0.1');
    const { port } = await waitFor('the successor', () => successor);
    for (const peer of peers) peer.send(Buffer.from('late'));
    client.send('next', port, '127.0.0.1');
    expect(String((await once(client, 'message'))[0])).toBe('next');
    expect(peers).toHaveLength(2);
  });
});

describe('shared batches', () => {
  test('sends a reply that was accepted just before its socket was closed', async () => {
    const socket = await listen(openPktinfoSocket, (datagram, _key, peer) => {
      peer().send(datagram);
      socket.close();
    });
    const client = await connect('127.0.0.1', socket.port);
    client.send('last');
    await expectEchoes([client]);
  });

  test('allocates no buffers for further sockets', async () => {
    await listen(openPktinfoSocket, echo);
    const beforeBytes = process.memoryUsage().arrayBuffers;
    for (let count = 0; count < 100; count++) await listen(openPktinfoSocket, echo);
    expect(process.memoryUsage().arrayBuffers - beforeBytes).toBeLessThan(100 * 16_384);
  });
});
