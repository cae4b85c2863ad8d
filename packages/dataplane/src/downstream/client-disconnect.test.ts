/** Tests clients that close or half-close their connection before the response is complete. */
import { once } from 'node:events';
import { connect } from 'node:tls';
import { CERTIFICATE_ONE, waitFor } from '@flotilla/shared/testing';
import { describe, expect, test } from 'vitest';
import { startFixture, get } from '../testing/http-fixture.ts';
import type { HttpFixtureOptions } from '../testing/http-fixture.ts';
import { getFields, headers, RawHttp2 } from '../testing/raw-http2.ts';
import { OK_RESPONSE, rawClient } from '../testing/raw-tcp.ts';
import type { RawPeer } from '../testing/raw-tcp.ts';

test('cancels in-flight requests when an HTTP/2 client closes its connection', async () => {
  const { backend, port } = await startFixture(() => null);
  const client = await RawHttp2.connect(port);
  client.send(headers(1, getFields()));
  const peer = await backend.peer();
  await peer.contains('\r\n\r\n');
  client.peer.socket.end();
  await waitFor('the end at the backend', () => peer.ended || peer.closed);
  expect(backend.peers).toHaveLength(1);
});

describe('HTTP/1.1', () => {
  const NEVER_MS = 3_600_000;
  const POST = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nhi';
  const EVENTS =
    'HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nevent\r\n';

  /** The short tunnel timeout makes the proxy check the connection frequently. */
  const timeouts = { headerMs: NEVER_MS, idleMs: NEVER_MS, requestMs: NEVER_MS, tunnelMs: 20, udpIdleMs: NEVER_MS };

  /** Sends a request and waits until the backend has received it. */
  async function request(text: string, listener: HttpFixtureOptions['listener'] = {}) {
    const { backend, port } = await startFixture(() => null, { listener: { timeouts, ...listener } });
    const client = await rawClient(port);
    client.send(text);
    const peer = await backend.peer();
    await peer.contains('\r\n\r\n');
    return { client, peer, backend, port };
  }

  const cancelled = (peer: RawPeer) => waitFor('the end at the backend', () => peer.ended || peer.closed);

  test('cancels a pending GET when its client disconnects', async () => {
    const { client, peer, backend } = await request(get());
    client.socket.destroy();
    await cancelled(peer);
    expect(backend.peers).toHaveLength(1);
  });

  test.each([get(), POST])('cancels an idle event stream when its client disconnects: %j', async (text) => {
    const { client, peer, backend } = await request(text);
    peer.send(EVENTS);
    await client.contains('event\r\n');
    client.socket.destroy();
    await cancelled(peer);
    expect(backend.peers).toHaveLength(1);
  });

  test.each(['', EVENTS])(
    'cancels a request when its TLS client disconnects after the response %j',
    async (response) => {
      const tls = { cert: CERTIFICATE_ONE.certPem, key: CERTIFICATE_ONE.keyPem };
      const { backend, port } = await startFixture(() => null, { listener: { timeouts }, tls });
      const client = connect({ port, host: '127.0.0.1', rejectUnauthorized: false });
      client.write(get());
      const peer = await backend.peer();
      peer.send(response);
      if (response !== '') await once(client, 'data');
      client.destroy();
      await cancelled(peer);
      expect(backend.peers).toHaveLength(1);
    },
  );

  test('a client that closes only its sending side gets the whole response', async () => {
    const { client, peer } = await request(get());
    client.socket.end();
    await client.contains('HTTP');
    peer.send(OK_RESPONSE);
    expect(await client.toEnd()).toMatch(/^HTTP\/1\.1 200 OK\r\n[^]*\r\n\r\nok$/);
  });

  test('a client that closes only its sending side gets the rest of a stream', async () => {
    const { client, peer } = await request(get());
    peer.send(EVENTS);
    await client.contains('event\r\n');
    client.socket.end();
    await client.contains('event\r\n0');
    peer.send('4\r\nlast\r\n0\r\n\r\n');
    expect(await client.toEnd()).toMatch(/\r\n5\r\nevent\r\n0+4\r\nlast\r\n0\r\n\r\n$/);
  });

  test('a POST is carried out although its client has closed', async () => {
    const { client, peer, backend, port } = await request(POST);
    client.socket.destroy();
    // Once a later GET has been cancelled, the proxy has had enough time to cancel the POST too.
    const later = await rawClient(port);
    later.send(get());
    const laterPeer = await backend.peer(1);
    later.socket.destroy();
    await cancelled(laterPeer);
    expect(peer.ended || peer.closed).toBe(false);
  });

  test('abortOnClose cancels a POST as soon as the client closes its sending side', async () => {
    const { client, peer } = await request(POST, { abortOnClose: true });
    client.socket.end();
    await cancelled(peer);
    expect(client.received).toBe('');
  });
});
