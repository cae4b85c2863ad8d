/** Tests that a backend is not blamed for the time in which the proxy's own thread did not run. */
import { POLL_EVENTS_COUNT } from '@flotilla/native';
import { waitFor } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { get, startFixture } from '../testing/http-fixture.ts';
import { OK_RESPONSE, rawClient, type RawPeer } from '../testing/raw-tcp.ts';

const RESPONSE_TIMEOUT_MS = 25_000;
/** The test blocks the thread for longer than the 20 ms between timer checks, so that one is due before the next read. */
const BLOCKED_MS = 50;

test.each([1, 2 * POLL_EVENTS_COUNT + 1])(
  'forwards %i responses that arrived while the thread was stalled for longer than the response timeout',
  async (count) => {
    const { proxy, backend } = await startFixture(() => null, { upstream: { responseTimeoutMs: RESPONSE_TIMEOUT_MS } });
    const clients: RawPeer[] = await Promise.all(Array.from({ length: count }, () => rawClient(proxy.port)));
    for (const client of clients) client.send(get());
    await waitFor('all requests', () => backend.peers.filter(({ received }) => received !== '').length === count);

    await new Promise(setImmediate);
    for (const peer of backend.peers) peer.send(OK_RESPONSE);
    proxy.aheadMs += RESPONSE_TIMEOUT_MS + 1_000;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BLOCKED_MS);

    const responses = await Promise.all(clients.map((client) => client.toEnd()));
    for (const { socket } of clients) socket.destroy();
    expect(responses.filter((response) => !/^HTTP\/1\.1 200 [^]*ok$/.test(response))).toEqual([]);
  },
);
