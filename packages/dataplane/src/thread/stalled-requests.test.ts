/** Tests the counts with which a guard detects backends that fail without a 5xx. */
import { connect as connectHttp2 } from 'node:http2';
import { ROUTE_COUNT } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { RawBackend, rawClient } from '../testing/raw-tcp.ts';
import { StreamFixture } from '../testing/stream-fixture.ts';

test('counts broken responses, the requests of the last pool of a split, and each stalled request once', async () => {
  const proxy = new StreamFixture();
  onTestFinished(() => proxy.close());
  await proxy.reset();
  const sumOf = (field: keyof typeof ROUTE_COUNT): number =>
    proxy.thread.of('route-counts').reduce((sum, { routes }) => sum + (routes.counts[ROUTE_COUNT[field]] ?? 0), 0);
  const backend = await RawBackend.start((_, connection) => {
    if (connection.received.startsWith('GET /cut'))
      connection.socket.end('HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\npart');
    if (connection.received.startsWith('GET /stream')) connection.socket.write('HTTP/1.1 200 OK\r\n\r\n');
    return null;
  });
  onTestFinished(() => backend.close());
  for (const name of ['old', 'new']) proxy.addPool(name, backend.port);
  await proxy.apply({
    name: 'web',
    protocol: 'http',
    routes: [{ pool: 'old', split: [{ pool: 'new', weight: 100 }] }],
  });
  const [events, stream] = [await rawClient(proxy.port), await rawClient(proxy.port)];
  events.send('GET /events HTTP/1.1\r\nHost: a\r\nAccept: text/event-stream\r\n\r\n');
  stream.send('GET /stream HTTP/1.1\r\nHost: a\r\n\r\n');
  const [cut, waiting] = [await rawClient(proxy.port), await rawClient(proxy.port)];
  cut.send('GET /cut HTTP/1.1\r\nHost: a\r\n\r\n');
  waiting.send('GET /hang HTTP/1.1\r\nHost: a\r\n\r\n');
  const session = connectHttp2(`http://127.0.0.1:${proxy.port}`);
  onTestFinished(() => {
    session.destroy();
    for (const { socket } of [waiting, events, stream]) socket.destroy();
  });
  session.request({ ':path': '/h2' }).on('error', () => {});
  await waitFor('the stalled requests', () => {
    proxy.thread.send({ type: 'collect-routes' });
    return sumOf('stalled') >= 2;
  });
  expect([sumOf('broken'), sumOf('shifted'), sumOf('stalled')]).toEqual([1, 1, 2]);
  expect(sumOf('shiftedErrors')).toBe(1);

  // A long poll that its client ends belongs in the baseline of stalls, and a long response does not.
  for (const { socket } of [waiting, stream]) socket.resetAndDestroy();
  await waitFor('the ended requests', () => {
    proxy.thread.send({ type: 'collect-routes' });
    return sumOf('requests') === 3;
  });
  expect([sumOf('late'), sumOf('stalled'), sumOf('shiftedErrors')]).toEqual([1, 2, 2]);
});
