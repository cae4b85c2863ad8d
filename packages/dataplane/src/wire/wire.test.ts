/** Tests the behavior that protocols rely on for every kind of wire: plain or TLS, with each I/O implementation. */
import { once } from 'node:events';
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { ProxyIo } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, beforeAll, describe, expect, test } from 'vitest';
import { SocketWriter } from '../http1/socket-writer.ts';
import { TestAuthority } from '../testing/certificates.ts';
import { describeEachIo } from '../testing/each-io.ts';
import { TEST_IO } from '../testing/io.ts';
import { listenOnLoopback } from '../testing/wire-server.ts';
import { NativeWire } from './native-wire.ts';
import type { WireServer } from './wire-server.ts';
import { receive } from './receive.ts';
import type { Wire } from './wire.ts';

const servers: WireServer[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

let certificate: { certPem: string; keyPem: string };
beforeAll(async () => {
  certificate = await (await TestAuthority.create()).issue('wire.test');
});

interface Kind {
  readonly isTls: boolean;
  readonly io: ProxyIo;
}
const PLAIN: Kind = { isTls: false, io: TEST_IO };
const TLS: Kind = { isTls: true, io: TEST_IO };

/** Starts a server. Each call to `next` resolves with the next accepted connection. */
async function listen({ isTls, io }: Kind): Promise<{ port: number; next: () => Promise<Wire> }> {
  const waiting: ((wire: Wire) => void)[] = [];
  const server = await listenOnLoopback({ io, keyPair: isTls ? certificate : undefined }, (wire) => {
    // The test gets the wire only after the current turn, in which data may already arrive.
    wire.pause();
    waiting.shift()?.(wire);
  });
  servers.push(server);
  const next = async (): Promise<Wire> => {
    const wire = await new Promise<Wire>((resolve) => waiting.push(resolve));
    wire.resume();
    return wire;
  };
  return { port: server.port, next };
}

/** Returns both ends of a new connection. The client sends `hello` as early as possible. */
async function pair(kind: Kind, hello = ''): Promise<{ wire: Wire; client: Socket; port: number }> {
  const { port, next } = await listen(kind);
  const target = { port, host: '127.0.0.1', allowHalfOpen: true };
  const client = kind.isTls ? connectTls({ ...target, rejectUnauthorized: false }) : connect(target);
  client.on('error', () => {});
  if (hello !== '') client.write(hello);
  return { wire: await next(), client, port };
}

/** Collects all received data as text. */
function collect(wire: Wire): { text: string } {
  const seen = { text: '' };
  receive(wire, { received: (buffer, length) => (seen.text += buffer.toString('latin1', 0, length)) });
  return seen;
}

async function readAll(client: Socket): Promise<Buffer> {
  const chunks: Buffer[] = [];
  client.on('data', (chunk: Buffer) => chunks.push(chunk));
  client.resume();
  await once(client, 'end');
  return Buffer.concat(chunks);
}

function defineTests(kind: Kind): void {
  test('uses the selected implementation', async () => {
    const { wire } = await pair(kind);
    expect(wire instanceof NativeWire).toBe(kind.io !== 'node');
    wire.destroy();
  });

  test('reports its local and remote address', async () => {
    const { wire, client, port } = await pair(kind);
    expect([wire.remoteAddress, wire.remotePort]).toEqual(['127.0.0.1', client.localPort]);
    expect([wire.localAddress, wire.localPort]).toEqual(['127.0.0.1', port]);
    client.destroy();
  });

  test('can still write after the peer half-closes', async () => {
    const { wire, client } = await pair(kind);
    const seen = collect(wire);
    client.end('request');
    await once(wire as Socket, 'end');
    expect(seen.text).toBe('request');
    const closed = once(wire as Socket, 'close');
    wire.write('response', 'latin1');
    wire.end();
    expect((await readAll(client)).toString()).toBe('response');
    await closed;
  });

  test('delivers buffered writes in order and emits drain', async () => {
    const { wire, client } = await pair(kind);
    receive(wire, { received: () => {} });
    client.pause();
    const out = new SocketWriter(wire);
    const large = Buffer.alloc(8_000_000, 'x');
    out.text('head ');
    out.bytes(large, 0, large.length);
    out.text(' middle ');
    out.bytes(large, 0, 1_000_000);
    out.flush();
    expect(out.isCongested).toBe(true);
    out.text('tail');
    out.flush();
    const drained = once(wire as Socket, 'drain');
    const all = readAll(client);
    await drained;
    expect(out.isCongested).toBe(false);
    out.end();
    const text = (await all).toString('latin1');
    expect(text.length).toBe('head '.length + 8_000_000 + ' middle '.length + 1_000_000 + 'tail'.length);
    expect([text.slice(0, 6), text.slice(8_000_003, 8_000_015), text.slice(-5)]).toEqual([
      'head x',
      'xx middle xx',
      'xtail',
    ]);
    client.end();
  });

  test('reads nothing while it is paused', async () => {
    const { wire, client } = await pair(kind);
    const seen = collect(wire);
    client.write('one');
    await waitFor('the first bytes', () => seen.text === 'one');
    wire.pause();
    expect(wire.isPaused()).toBe(true);
    client.write('two');
    await new Promise((resolve) => client.write('three', resolve));
    await once(client.setTimeout(50), 'timeout');
    expect(seen.text).toBe('one');
    wire.resume();
    await waitFor('the rest', () => seen.text === 'onetwothree');
    client.destroy();
  });

  test('delivers unshifted bytes before later data', async () => {
    const { wire, client } = await pair(kind);
    const first: string[] = [];
    wire.on('data', (chunk) => first.push(chunk.toString('latin1')));
    client.write('header and body');
    await waitFor('the bytes', () => first.length > 0);
    wire.pause();
    wire.unshift(Buffer.from('body'));
    const seen = collect(wire);
    client.write(' and more');
    wire.resume();
    await waitFor('all bytes', () => seen.text === 'body and more');
    client.destroy();
  });

  test('emits close with hadError when the peer resets', async () => {
    const { wire, client } = await pair(kind);
    collect(wire);
    const closed = new Promise<boolean>((resolve) => wire.on('close', resolve));
    client.pause();
    wire.write(Buffer.alloc(4_000_000));
    client.destroy();
    expect(await closed).toBe(true);
  });

  test('receives data sent together with the end of the handshake', async () => {
    const { wire, client } = await pair(kind, 'early');
    const seen = collect(wire);
    await waitFor('the bytes', () => seen.text === 'early');
    client.destroy();
  });

  test('destroySoon flushes pending writes before closing', async () => {
    const { wire, client } = await pair(kind);
    const payload = Buffer.alloc(4_000_000, 'w');
    wire.write(payload);
    const closed = once(wire as Socket, 'close');
    wire.destroySoon();
    expect((await readAll(client)).length).toBe(payload.length);
    await closed;
    expect(wire.destroyed).toBe(true);
    client.end();
  });

  test('ignores writes after end or destroy', async () => {
    const { wire, client } = await pair(kind);
    const out = new SocketWriter(wire);
    out.text('sent');
    out.end();
    out.text('dropped');
    out.flush();
    out.writeFlushed();
    expect((await readAll(client)).toString()).toBe('sent');
    wire.destroy();
    out.text('dropped');
    out.flush();
    out.writeFlushed();
    client.end();
  });
}

describeEachIo((io) => {
  describe.each([false, true])('TLS: %s', (isTls) => {
    defineTests({ io, isTls });
  });

  test('resetAndDestroy sends a reset to the peer', async () => {
    const { wire, client } = await pair({ io, isTls: false });
    const failure = new Promise<NodeJS.ErrnoException>((resolve) => client.once('error', resolve));
    wire.resetAndDestroy();
    client.resume();
    expect(await failure).toMatchObject({ code: 'ECONNRESET' });
  });
});

test("concurrent connections do not see each other's data in the shared read buffer", async () => {
  const pairs = await Promise.all(Array.from({ length: 16 }, async () => pair(PLAIN)));
  const seen = pairs.map(({ wire }) => collect(wire));
  for (let turn = 0; turn < 50; turn++) for (const [index, { client }] of pairs.entries()) client.write(`${index}.`);
  await waitFor('all bytes', () => seen.every(({ text }, index) => text.length === 50 * `${index}.`.length));
  for (const [index, { text }] of seen.entries()) expect(text).toBe(`${index}.`.repeat(50));
  for (const { client } of pairs) client.destroy();
});

test('a TLS connection is not affected by the EOF of another one', async () => {
  const { port, next } = await listen(TLS);
  const dial = (): Socket => connectTls({ port, host: '127.0.0.1', rejectUnauthorized: false });
  const first = dial();
  const ended = await next();
  collect(ended);
  first.end();
  await once(ended as Socket, 'end');
  const client = dial();
  const wire = await next();
  receive(wire, { received: (buffer, length) => wire.write(buffer.toString('latin1', 0, length), 'latin1') });
  client.write('still here');
  expect(String(await once(client, 'data'))).toBe('still here');
  client.destroy();
});

test('a TLS connection sends all pending data before closing', async () => {
  const { wire, client } = await pair(TLS);
  const out = new SocketWriter(wire);
  const all = readAll(client);
  for (const part of ['one ', 'two ', 'three']) {
    out.text(part);
    out.flush();
    out.writeFlushed();
  }
  out.end();
  expect((await all).toString()).toBe('one two three');
  client.end();
  await once(wire as Socket, 'close');
});
