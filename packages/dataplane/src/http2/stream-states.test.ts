/** Tests frames from clients and backends on closed or idle streams (RFC 9113 §5.1). */
import { createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { startFixture, startProxy } from '../testing/http-fixture.ts';
import { block, END, frame, getFields, headers, RawHttp2, word } from '../testing/raw-http2.ts';
import { OK_RESPONSE, RawPeer, rawRequest } from '../testing/raw-tcp.ts';
import { CODE, FLAG, FRAME } from './protocol.ts';

const closers: (() => unknown)[] = [];

afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

const post = (streamId: number) => headers(streamId, [[':method', 'POST'], ...getFields().slice(1)], FLAG.endHeaders);
const data = (streamId: number) => frame(FRAME.data, FLAG.endStream, streamId, 'test');
const reset = (streamId: number) => frame(FRAME.rstStream, 0, streamId, word(CODE.cancel));

async function rawFixture() {
  const parts = await startFixture();
  const client = await RawHttp2.connect(parts.port);
  closers.push(() => client.close());
  return { ...parts, client };
}

describe('frames from a client', () => {
  it.each([
    ['DATA on a completed stream', [data(1)], CODE.streamClosed],
    ['HEADERS on a completed stream', [headers(1, getFields())], CODE.streamClosed],
    ['a request on a skipped stream ID', [headers(5, getFields()), headers(3, getFields())], CODE.protocolError],
    [
      'PRIORITY for a stream that depends on itself',
      [frame(FRAME.priority, 0, 3, Buffer.from([0, 0, 0, 3, 9]))],
      CODE.protocolError,
    ],
  ])('closes the connection if a client sends %s', async (_, frames, code) => {
    const { client } = await rawFixture();
    await client.stillServes(1);
    await waitFor('the end of the response', () =>
      client.of(FRAME.data).some(({ flags }) => (flags & FLAG.endStream) !== 0),
    );
    client.send(...frames);
    await waitFor('GOAWAY', () => client.goawayCode >= 0);
    expect(client.goawayCode).toBe(code);
  });

  it.each([
    ['DATA', data(1)],
    ['HEADERS', headers(1, getFields())],
  ])('treats %s on a stream that the client has reset as a stream error', async (_, late) => {
    const { client } = await rawFixture();
    client.send(post(1), reset(1), late);
    await waitFor('a reset', () => client.resetCode(1) >= 0);
    expect(client.resetCode(1)).toBe(CODE.streamClosed);
    await client.stillServes(3);
  });

  it('ignores late frames on a stream that the proxy reset, even 200 streams later', async () => {
    const { client } = await rawFixture();
    client.send(headers(1, [[':method', 'POST'], ...getFields(['connection', 'x']).slice(1)], FLAG.endHeaders));
    await waitFor('a reset', () => client.resetCode(1) >= 0);
    for (let id = 3; id < 403; id += 2) await client.stillServes(id);
    client.send(frame(FRAME.data, 0, 1, 'x'), headers(1, [['x-sum', '1']]));
    await client.stillServes(403);
  });

  it('finishes accepted streams and ignores new ones after the final GOAWAY', async () => {
    const { port, proxy, backend } = await startFixture(() => null);
    const client = await RawHttp2.connect(port);
    closers.push(() => client.close());
    client.send(headers(1, getFields()));
    const peer = await backend.peer();
    await peer.contains('\r\n\r\n');
    proxy.isDraining = true;
    await waitFor('the notice', () => client.of(FRAME.goaway).length === 1);
    client.send(frame(FRAME.ping, FLAG.ack, 0, Buffer.alloc(8)));
    await waitFor('the last GOAWAY', () => client.of(FRAME.goaway).length === 2);
    client.send(
      post(3),
      frame(FRAME.data, 0, 3, 'late'),
      frame(FRAME.windowUpdate, 0, 3, word(9)),
      data(3),
      post(5),
      reset(5),
    );
    client.send(frame(FRAME.ping, 0, 0, Buffer.alloc(8, 1)));
    await waitFor('the PING acknowledgment', () => client.of(FRAME.ping).some(({ payload }) => payload[0] === 1));
    peer.send(OK_RESPONSE);
    await waitFor('the response', () => client.of(FRAME.data).some(({ payload }) => payload.toString() === 'ok'));
    expect(client.of(FRAME.goaway)).toHaveLength(2);
  });
});

describe('frames from a backend', () => {
  const ok = (flags: number) => frame(FRAME.headers, flags, 1, block([[':status', '200']]));

  /** Starts a backend that responds to the first request with `frames`. */
  async function respondWith(frames: Buffer): Promise<RawHttp2> {
    const peers: RawHttp2[] = [];
    const server = createServer((socket: Socket) => {
      const peer = new RawHttp2(new RawPeer(socket));
      peers.push(peer);
      socket.write(frame(FRAME.settings, 0, 0));
      socket.on('data', (chunk) => chunk.includes('x-forwarded-for') && socket.write(frames));
      closers.push(() => socket.destroy());
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    closers.push(() => server.close());
    const { port } = server.address() as AddressInfo;
    const proxy = await startProxy([port], {
      upstream: { protocol: 'h2c' },
      pool: { retry: { attempts: 0, on: [], budgetRatio: 0, budgetMinCount: 0 } },
    });
    await rawRequest(proxy.port, 'GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n');
    const [peer] = peers;
    if (peer === undefined) throw new Error('no connection');
    // Skip the 24-byte connection preface.
    peer.peer.received = peer.peer.received.slice(24);
    return peer;
  }

  it.each([
    ['DATA', data(1)],
    ['HEADERS', ok(END)],
  ])('closes the connection if a backend sends %s on a completed stream', async (_, late) => {
    const peer = await respondWith(Buffer.concat([ok(END), late]));
    await waitFor('GOAWAY', () => peer.goawayCode >= 0);
    expect(peer.goawayCode).toBe(CODE.streamClosed);
  });

  it.each([
    ['DATA', data(1)],
    ['HEADERS', ok(END)],
  ])('treats %s on a stream that the backend has reset as a stream error', async (_, late) => {
    const peer = await respondWith(Buffer.concat([ok(FLAG.endHeaders), reset(1), late]));
    await waitFor('a reset', () => peer.resetCode(1) >= 0);
    expect(peer.resetCode(1)).toBe(CODE.streamClosed);
    expect(peer.goawayCode).toBe(-1);
  });
});

describe.each(['reads', 'has left'])('HEADERS after a blocked early response of a backend that %s', (state) => {
  async function blockedClient() {
    const { backend, port, proxy } = await startFixture(() => null);
    const zeroWindow = Buffer.from([0, 4, 0, 0, 0, 0]);
    const client = await RawHttp2.connect(port, frame(FRAME.settings, 0, 0, zeroWindow));
    closers.push(() => client.close());
    client.send(post(1));
    const peer = await backend.peer();
    await peer.contains('\r\n\r\n');
    peer.send(OK_RESPONSE);
    await waitFor('the response head', () => client.of(FRAME.headers).length > 0);
    if (state === 'reads') return client;
    peer.socket.resetAndDestroy();
    await waitFor('the end of the request', () => proxy.backend('app', 'b1').runtime.inFlight() === 0);
    return client;
  }

  it.each([
    ['delivers a blocked response after late trailers', [['x-sum', '1'] as const], -1, ['ok']],
    ['rejects a second request on a stream with a blocked response', getFields(), CODE.protocolError, []],
  ])('%s', async (_, fields, code, content) => {
    const client = await blockedClient();
    client.send(headers(1, fields), frame(FRAME.windowUpdate, 0, 1, word(100)));
    await waitFor('the end of the stream', () => client.resetCode(1) >= 0 || client.of(FRAME.data).length > 0);
    expect(client.resetCode(1)).toBe(code);
    expect(client.of(FRAME.data).map(({ payload }) => String(payload))).toEqual(content);
  });
});
