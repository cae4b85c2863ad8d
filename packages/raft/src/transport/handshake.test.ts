/**
 * Tests that the handshake rejects wrong secrets, clusters, versions and identities, and bounds the cost of doing so.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, describe, expect, test } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { ByteWriter } from '../codec/bytes.ts';
import type { Clock, RaftLogger } from '../driver/ports.ts';
import { silentLogger, systemClock } from '../driver/system.ts';
import { introduce, isUp, startEndpoint } from '../testing/transport-suite.ts';
import type { Endpoint } from '../testing/transport-suite.ts';
import { FrameReader, FrameType, writeFrame } from './framing.ts';
import { NONCE_BYTES, prove, writeHello } from './handshake.ts';
import type { Hello } from './handshake.ts';
import type { TcpTransportOptions } from './options.ts';
import { TcpTransport } from './tcp-transport.ts';

const opened: TcpTransport[] = [];

afterEach(async () => {
  await Promise.all(opened.splice(0).map((transport) => transport.close()));
});

/** Starts an endpoint that collects the codes of logged rejections. */
async function node(
  replica: string,
  options: Partial<TcpTransportOptions> = {},
): Promise<Endpoint & { codes: string[] }> {
  const codes: string[] = [];
  const collect = ({ code }: { code?: string }): void => void (code !== undefined && codes.push(code));
  const logger: RaftLogger = { ...silentLogger, info: collect, warn: collect };
  const transport = new TcpTransport({
    listen: { host: '127.0.0.1', port: 0 },
    clusterName: 'test',
    clusterId: 'c1',
    replica,
    secret: 'the right secret',
    logger,
    ...options,
  });
  opened.push(transport);
  await transport.listen();
  const address = { replica, host: '127.0.0.1', port: transport.port };
  const endpoint = await startEndpoint(
    { create: () => Promise.resolve({ transport, address }), destroy: () => Promise.resolve() },
    replica,
  );
  return Object.assign(endpoint, { codes });
}

/** Gives two endpoints each other's address, without waiting for a connection. */
function exchangeAddresses(a: Endpoint, b: Endpoint): void {
  a.transport.setPeers([b.address]);
  b.transport.setPeers([a.address]);
}

/** Builds a hello frame with the given overrides. */
function helloOf(overrides: Partial<Hello>): Buffer {
  const writer = new ByteWriter();
  const plain = { versionMin: 1, versionMax: 1, channel: 'control', clusterName: 'test', clusterId: 'c1' } as const;
  const own = { from: 'n2#b', to: '', session: 's', features: 0, confIndex: 0, host: '', port: 0 };
  const hello = { ...plain, ...own, nonce: new Uint8Array(NONCE_BYTES) };
  writeFrame(writer, FrameType.hello, (frame) => writeHello(frame, { ...hello, ...overrides }));
  return writer.done();
}

describe('rejected connections', () => {
  const cases: readonly [string, Partial<TcpTransportOptions>, string][] = [
    ['a wrong secret', { secret: 'the wrong secret' }, 'BAD_SECRET'],
    ['a different cluster name', { clusterName: 'other' }, 'WRONG_CLUSTER'],
    ['a different cluster id', { clusterId: 'c2' }, 'WRONG_CLUSTER'],
  ];
  for (const [name, options, code] of cases) {
    test(`rejects ${name} with ${code} on both sides and logs at most three lines`, async () => {
      const [a, b] = [await node('n1#a'), await node('n2#b', options)];
      exchangeAddresses(a, b);
      await waitFor('both refusals', () => a.codes.includes(code) && b.codes.includes(code));
      expect(a.links).toEqual([]);
      expect(b.links).toEqual([]);
      // Incoming and outgoing rejections are each logged once, however often the peer retries.
      expect(a.codes.length).toBeLessThanOrEqual(3);
      expect(b.codes.length).toBeLessThanOrEqual(3);
    });
  }

  test('rejects a replica that is not in the peer list with NOT_MEMBER', async () => {
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    b.transport.setPeers([a.address]);
    await waitFor('the refusal', () => a.codes.includes('NOT_MEMBER') && b.codes.includes('NOT_MEMBER'));
    expect(b.links).toEqual([]);
  });

  test('rejects a member whose address is not known yet with BUSY, and logs nothing', async () => {
    const refused: string[] = [];
    const metrics = { connectionRefused: (code: string) => void refused.push(code) };
    const [a, b] = [await node('n1#a'), await node('n2#b', { metrics })];
    (a.transport as TcpTransport).recognizeMembers((replica) => replica === 'n2#b');
    b.transport.setPeers([a.address]);
    await waitFor('the refusal', () => refused.length > 0);
    a.transport.setPeers([b.address]);
    await waitFor('the link', () => isUp(b, 'n1#a'));
    expect([[...new Set(refused)], a.codes, b.codes]).toEqual([['BUSY'], [], []]);
  });

  test('logs repeated rejections of a peer only once', async () => {
    let refusedCount = 0;
    const [a, b] = [
      await node('n1#a', { metrics: { connectionRefused: () => void (refusedCount += 1) } }),
      await node('n2#b'),
    ];
    b.transport.setPeers([a.address]);
    await waitFor('several refusals', () => refusedCount >= 6);
    expect(a.codes).toEqual(['NOT_MEMBER']);
  });

  test('accepts an unknown member of a newer configuration until that configuration is known locally', async () => {
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    a.transport.setPeers([], 5);
    b.transport.setPeers([a.address], 9);
    await waitFor('links both ways', () => isUp(a, 'n2#b') && isUp(b, 'n1#a'));
    a.transport.setPeers([], 8);
    expect(isUp(a, 'n2#b')).toBe(true);
    a.transport.setPeers([], 9);
    await waitFor('the refusal', () => b.codes.includes('NOT_MEMBER'));
    expect(isUp(a, 'n2#b')).toBe(false);
  });

  test('rejects a removed member, whose configuration is older', async () => {
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    a.transport.setPeers([], 9);
    b.transport.setPeers([a.address], 5);
    await waitFor('the refusal', () => b.codes.includes('NOT_MEMBER'));
    expect(b.links).toEqual([]);
  });

  test("rejects a different incarnation at a peer's address with WRONG_PEER", async () => {
    const [a, b] = [await node('n1#a'), await node('n2#new')];
    a.transport.setPeers([{ ...b.address, replica: 'n2#old' }]);
    await waitFor('the refusal', () => a.codes.includes('WRONG_PEER'));
    expect(a.links).toEqual([]);
  });

  test('rejects a second process with the same identity with IDENTITY_IN_USE while the first is alive', async () => {
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    await introduce(a, b);
    const copy = await node('n2#b');
    copy.transport.setPeers([a.address]);
    await waitFor('the refusal', () => a.codes.includes('IDENTITY_IN_USE'));
    expect(isUp(copy, 'n1#a')).toBe(false);
    await b.transport.close();
    await waitFor('the copy to be accepted', () => isUp(copy, 'n1#a'));
  });

  test('rejects a peer without a common protocol version with VERSION', async () => {
    const a = await node('n1#a');
    const response = await exchange(a.address.port, helloOf({ versionMin: 98, versionMax: 99 }));
    expect(response.toString('latin1')).toContain('VERSION');
    expect(a.codes).toEqual(['VERSION']);
  });

  test('rejects a wrong or replayed proof without sending its own proof', async () => {
    const a = await node('n1#a');
    const hello = new ByteWriter();
    hello.raw(helloOf({ channel: 'formation', clusterId: '' }));
    writeFrame(hello, FrameType.auth, (writer) => writer.raw(new Uint8Array(32)));
    const response = await exchange(a.address.port, hello.done());
    expect(response.toString('latin1')).toContain('BAD_SECRET');

    // A proof that is valid for the first connection's challenge, sent on a second connection.
    const greeting = helloOf({ channel: 'formation', clusterId: '' });
    const proof = prove('the right secret', 'client', framesOf(greeting)[0]!.payload, framesOf(response)[0]!.payload);
    const replay = new ByteWriter();
    replay.raw(greeting);
    writeFrame(replay, FrameType.auth, (writer) => writer.raw(proof));
    const second = await exchange(a.address.port, replay.done());
    expect(second.toString('latin1')).toContain('BAD_SECRET');
    for (const bytes of [response, second])
      expect(framesOf(bytes).map(({ type }) => type)).toEqual([FrameType.challenge, FrameType.refuse]);
  });
});

function framesOf(bytes: Buffer): { type: number; payload: Buffer }[] {
  const frames: { type: number; payload: Buffer }[] = [];
  new FrameReader(bytes.length).push(bytes, (type, payload) => {
    frames.push({ type, payload });
    return true;
  });
  return frames;
}

/** Sends bytes and returns everything received until the other side closes the connection. */
function exchange(port: number, bytes: Uint8Array): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const parts: Buffer[] = [];
    const socket = connect({ host: '127.0.0.1', port }, () => socket.write(bytes));
    socket.on('data', (part: Buffer) => parts.push(part));
    socket.on('error', reject);
    socket.on('close', () => resolve(Buffer.concat(parts)));
  });
}

describe('unauthenticated clients', () => {
  test('closes connections that send garbage without affecting peers', async () => {
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    await introduce(a, b);
    const garbage = Buffer.alloc(4_000_000, 0xa5);
    const before = process.memoryUsage().arrayBuffers;
    for (let round = 0; round < 25; round++) {
      await new Promise<void>((resolve) => {
        const socket = connect({ host: '127.0.0.1', port: a.address.port }, () => socket.write(garbage));
        socket.on('error', () => undefined);
        socket.on('close', () => resolve());
      });
    }
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(100_000_000);
    // Logged once, although each connection came from a different port.
    expect(a.codes.filter((code) => code === 'PROTOCOL')).toHaveLength(1);
    b.transport.send('n1#a', { type: 'timeout-now', term: 3 }, 'control');
    await waitFor('a message', () => a.messages.length > 0);
    expect(isUp(a, 'n2#b') && isUp(b, 'n1#a')).toBe(true);
    expect(a.links.filter((line) => line.startsWith('down'))).toEqual([]);
  });

  test('limits the number of idle unauthenticated connections', async () => {
    const [a, b] = [await node('n1#a'), await node('n2#b')];
    const idle = Array.from({ length: 200 }, () => connect({ host: '127.0.0.1', port: a.address.port }));
    let closed = 0;
    for (const socket of idle) {
      socket.on('error', () => undefined);
      socket.on('close', () => closed++);
    }
    await waitFor('the surplus to be closed', () => closed >= 72);
    expect(closed).toBeLessThan(200);
    for (const socket of idle) socket.destroy();
    await introduce(a, b);
  });

  test('destroys a rejected connection that the client keeps open', async () => {
    const a = await node('n1#a');
    const socket = connect({ host: '127.0.0.1', port: a.address.port, allowHalfOpen: true });
    let reset = false;
    socket.on('error', () => (reset = true)).resume();
    socket.write(helloOf({ clusterName: 'other' }));
    await once(socket, 'end');
    await waitFor('the reset', () => {
      if (!reset) socket.write('still here');
      return reset;
    });
  });
});

describe('links', () => {
  test('drops messages to a slow peer once the send queue is full', async () => {
    const dropped: string[] = [];
    const metrics = { messageDropped: (lane: string, reason: string) => void dropped.push(`${lane} ${reason}`) };
    // Both nodes share one event loop. If copying the messages stalls it, neither may take the other for dead.
    const clock: Clock = {
      ...systemClock,
      nowMs: () => 0,
      setTimer: (atMs, run) => systemClock.setTimer(systemClock.nowMs() + atMs, run),
    };
    const [a, b] = [await node('n1#a', { metrics, clock }), await node('n2#b', { clock })];
    await introduce(a, b);
    // The link is reported as up before the bulk lane is connected.
    await waitFor('the bulk lane', () => a.transport.send('n2#b', { type: 'timeout-now', term: 1 }, 'bulk'));
    await waitFor('its first message', () => b.messages.shift());
    dropped.length = 0;
    const big = { seq: 1, data: Buffer.alloc(900_000) };
    // The receiver cannot read during this event loop turn, so it looks slow to the sender.
    for (let i = 0; i < 40; i++) a.transport.send('n2#b', { type: 'forward', term: 1, proposals: [big] }, 'bulk');
    expect(dropped.filter((line) => line === 'bulk full').length).toBeGreaterThan(10);
    await waitFor('the queued messages', () => b.messages.length >= 40 - dropped.length);
    a.transport.send('n2#b', { type: 'timeout-now', term: 2 }, 'bulk');
    await waitFor('the next one', () => b.messages.at(-1)?.message.type === 'timeout-now');
  });

  test('reconnects to a peer that restarts', async () => {
    const [port = 0] = await freePorts(1);
    const [a, b] = [await node('n1#a'), await node('n2#b', { listen: { host: '127.0.0.1', port } })];
    await introduce(a, b);
    await b.transport.close();
    await waitFor('the loss', () => a.links.includes('down n2#b reset'));
    const again = await node('n2#b', { listen: { host: '127.0.0.1', port } });
    again.transport.setPeers([a.address]);
    await waitFor('both links', () => isUp(a, 'n2#b') && isUp(again, 'n1#a'));
    await turn();
    again.transport.send('n1#a', { type: 'timeout-now', term: 9 }, 'control');
    const received = await waitFor('a message', () => a.messages.find(({ message }) => message.term === 9));
    expect(received.from).toBe('n2#b');
  });
});
