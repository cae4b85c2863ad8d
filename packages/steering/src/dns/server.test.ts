/** The server with real sockets: what clients send at once, too much, too slowly, or never. */
import { createSocket } from 'node:dgram';
import { connect, type Socket } from 'node:net';
import type { DnsEndpoint, DnsView } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { decode, encode, type Packet, TRUNCATED_RESPONSE } from 'dns-packet';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { CONNECTIONS_NETWORK_MAX_COUNT } from './limits.ts';
import { DnsServer } from './server.ts';

const NAME = 'www.lb.example.com';
const endpoint = (host: string): DnsEndpoint => ({
  id: 'n1',
  hosts: [host],
  port: 0,
  priority: 0,
  weight: 1,
  available: true,
});

function view(port: number, more: Partial<DnsView> = {}): DnsView {
  const names = [{ name: NAME, set: 'nodes', maxAnswers: 4, service: null, port: null }];
  const zone = { name: 'lb.example.com', ttlSeconds: 10, nameServers: [], contact: 'a@example.com', names };
  const sets = { nodes: [endpoint('192.0.2.1')] };
  return {
    node: 'n1',
    bindAddress: '127.0.0.1',
    port,
    maxAnswersPerSecond: 0,
    serial: 1,
    zones: [zone],
    sets,
    ...more,
  };
}

const query = (id: number, name = NAME): Buffer => encode({ type: 'query', id, questions: [{ name, type: 'A' }] });
const framed = (message: Buffer): Buffer =>
  Buffer.concat([Buffer.from([message.length >> 8, message.length]), message]);

/** Sends all at once and collects the answers to them. */
async function ask(port: number, messages: readonly Buffer[]): Promise<Packet[]> {
  const socket = createSocket('udp4');
  const answers: Packet[] = [];
  socket.on('message', (message) => answers.push(decode(message)));
  try {
    for (const message of messages) socket.send(message, port, '127.0.0.1');
    await waitFor('all answers', () => answers.length === messages.length);
    return answers;
  } finally {
    socket.close();
  }
}

/** A connection, and what came over it. */
async function open(port: number): Promise<{ socket: Socket; received: () => Packet[]; isClosed: () => boolean }> {
  const socket = connect(port, '127.0.0.1');
  const chunks: Buffer[] = [];
  let isClosed = false;
  socket.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', () => undefined);
  socket.on('close', () => (isClosed = true));
  await new Promise((done) => socket.once('connect', done));
  const received = (): Packet[] => {
    const all = Buffer.concat(chunks);
    const found: Packet[] = [];
    for (let at = 0; at + 2 <= all.length; at += 2 + all.readUInt16BE(at))
      if (at + 2 + all.readUInt16BE(at) <= all.length) found.push(decode(all.subarray(at + 2)));
    return found;
  };
  return { socket, received, isClosed: () => isClosed };
}

let port = 0;
let server: DnsServer;
beforeEach(async () => {
  [port = 0] = await freePorts(1);
  server = new DnsServer(view(port), () => undefined);
  await server.look();
});
afterEach(() => server.close());

describe('UDP', () => {
  it('answers with what it was told last', async () => {
    const data = async () => (await ask(port, [query(1)]))[0]?.answers?.map((one) => 'data' in one && one.data);
    expect(await data()).toEqual(['192.0.2.1']);
    server.follow(view(port, { sets: { nodes: [endpoint('192.0.2.2')] } }));
    expect(await data()).toEqual(['192.0.2.2']);
  });

  it('tells a network that asks too much to use TCP', async () => {
    server.follow(view(port, { maxAnswersPerSecond: 5 }));
    const answers = await ask(
      port,
      Array.from({ length: 40 }, (_, id) => query(id)),
    );
    const whole = answers.filter((one) => one.answers?.length === 1);
    // A second may have ended in between.
    expect(whole.length).toBeGreaterThanOrEqual(5);
    expect(whole.length).toBeLessThanOrEqual(10);
    expect(answers.filter(({ flags = 0 }) => (flags & TRUNCATED_RESPONSE) !== 0)).toHaveLength(
      answers.length - whole.length,
    );
    const client = await open(port);
    client.socket.write(framed(query(1)));
    await waitFor('an answer over TCP', () => client.received()[0]?.answers?.length === 1);
    client.socket.destroy();
  });
});

describe('TCP (RFC 7766)', () => {
  it('answers several queries that come at once, and in pieces', async () => {
    const { socket, received } = await open(port);
    const bytes = Buffer.concat([framed(query(1)), framed(query(2, 'nobody.lb.example.com')), framed(query(3))]);
    socket.write(bytes.subarray(0, 50));
    await waitFor('the first answer', () => received().length === 1);
    socket.write(bytes.subarray(50));
    await waitFor('all answers', () => received().length === 3);
    expect(received().map(({ id }) => id)).toEqual([1, 2, 3]);
    socket.destroy();
  });

  it('takes only so many connections of one network, and takes others when they go', async () => {
    const clients = await Promise.all(Array.from({ length: CONNECTIONS_NETWORK_MAX_COUNT }, () => open(port)));
    const late = await open(port);
    await waitFor('the last one to be closed', late.isClosed);
    for (const { socket } of clients) socket.destroy();
    await waitFor('room', async () => {
      const client = await open(port);
      client.socket.write(framed(query(1)));
      await waitFor('an answer or the end', () => client.received().length > 0 || client.isClosed());
      client.socket.destroy();
      return client.received().length > 0;
    });
  });

  it('closes connections on which no whole query comes', async () => {
    await server.close();
    server = new DnsServer(view(port), () => undefined, { tcpIdleMs: 1_000 });
    await server.look();
    const slow = await open(port);
    // Too slow to complete the query of 256 bytes within the wait below.
    const drip = setInterval(() => slow.socket.write('\0'), 200);
    slow.socket.write('\x01');
    await waitFor('the end', slow.isClosed, { timeoutMs: 20_000 });
    clearInterval(drip);
  });
});

describe('a port that is taken', () => {
  it('is reported, and taken when it is free', async () => {
    let told = 0;
    const second = new DnsServer(view(port), () => told++);
    await second.look();
    expect(second.faults).toEqual([
      expect.stringMatching(`^DNS: cannot listen on port ${port} of 127.0.0.1: .*EADDRINUSE`),
    ]);
    expect(told).toBe(1);
    await server.close();
    await waitFor('the port', () => second.faults.length === 0);
    expect(await ask(port, [query(1)])).toHaveLength(1);
    await second.close();
  });
});

it('says that answers lack the node itself', async () => {
  server.follow(view(port, { node: 'n2' }));
  expect(server.faults).toEqual([expect.stringContaining('set publicAddresses')]);
  await server.look();
});

it('reports when a public address is omitted because of bindAddress', async () => {
  await server.close();
  const reports: (readonly string[])[] = [];
  server = new DnsServer(view(port), () => reports.push(server.faults));
  await server.look();
  server.follow(view(port, { unservedAddresses: ['2001:db8::1'] }));
  await server.look();
  expect(reports).toEqual([
    [expect.stringContaining('omit 2001:db8::1 because bindAddress 127.0.0.1 accepts only IPv4')],
  ]);
});

it('applies a change that arrives while it opens sockets', async () => {
  const [first = 0, second = 0] = await freePorts(2);
  server.follow(view(first));
  await Promise.resolve();
  server.follow(view(second));
  await server.look();
  expect(await ask(second, [query(1)])).toHaveLength(1);
});
