/** Tests the fields, phase timings and sampling of the access log. */
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { startFixture, get, startBackend, startProxy } from '../../testing/http-fixture.ts';
import { http2Client, http2Get } from '../../testing/http2-peers.ts';
import { OK_RESPONSE, rawRequest } from '../../testing/raw-tcp.ts';

const accessLog = { sampleRatio: 1 };
const WAIT_MS = 60;

test.each([
  [0, '/reset'],
  [1, '/reset?token=secret'],
])(
  'with a sampleRatio of %i, logs a failed request as %s, and reports it without its query',
  async (sampleRatio, target) => {
    const unavailable = 'HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n';
    const { proxy, port } = await startFixture(() => unavailable, { listener: { accessLog: { sampleRatio } } });
    await rawRequest(port, get('', '/reset?token=secret'));
    expect(proxy.accessLines).toMatchObject([{ target }]);
    expect(proxy.failures).toMatchObject([{ target: '/reset' }]);
  },
);

test('logs a successful request with the duration of each phase', async () => {
  const { proxy, backend, port } = await startFixture(() => null, { listener: { accessLog } });
  const response = rawRequest(port, get('X-Request-Id: theirs\r\n', '/where?a=b'));
  const peer = await backend.peer();
  await peer.contains('\r\n\r\n');
  const receivedMs = proxy.nowMs();
  await waitFor('the delay of the backend', () => proxy.nowMs() > receivedMs + WAIT_MS);
  peer.send(OK_RESPONSE);
  await response;
  expect(proxy.accessLines).toHaveLength(1);
  const [line = {}] = proxy.accessLines;
  expect(line).toMatchObject({
    listener: 'web',
    client: '127.0.0.1',
    method: 'GET',
    host: 'a',
    target: '/where?a=b',
    protocol: 'HTTP/1.1',
    status: 200,
    reason: '',
    pool: 'app',
    backend: 'b1',
    attempts: 0,
    traceId: '',
  });
  expect(line['requestId']).toMatch(/^[0-9a-f]{24}$/);
  const [queue, connect, head, body, whole] = ['queueMs', 'connectMs', 'headMs', 'bodyMs', 'durationMs'].map((name) =>
    Number(line[name]),
  );
  expect(head).toBeGreaterThanOrEqual(WAIT_MS);
  expect(Number(queue) + Number(connect) + Number(head) + Number(body)).toBeCloseTo(Number(whole), 1);
  expect(line['bytesIn']).toBeGreaterThan(50);
  expect(line['bytesOut']).toBeGreaterThan(50);
});

test('logs the reason for a failure, and null for phases that were not reached', async () => {
  const [closed = 0] = await freePorts(1);
  const proxy = await startProxy([closed], { listener: { accessLog } });
  await rawRequest(proxy.port, get());
  expect(proxy.accessLines[0]).toMatchObject({
    status: 502,
    reason: 'upstream-connect-failure',
    backend: 'b1',
    connectMs: null,
    headMs: null,
    bodyMs: null,
  });
});

test('logs each HTTP/2 stream with its number of retries', async () => {
  const [closed = 0] = await freePorts(1);
  const alive = await startBackend();
  const proxy = await startProxy([closed, alive.port], { listener: { accessLog } });
  const session = await http2Client(proxy.port);
  for (let count = 0; count < 3; count++) await http2Get(session, { ':path': `/${count}` });
  session.destroy();
  expect(proxy.accessLines.map(({ target, protocol, status }) => [target, protocol, status])).toEqual([
    ['/0', 'HTTP/2', 200],
    ['/1', 'HTTP/2', 200],
    ['/2', 'HTTP/2', 200],
  ]);
  expect(proxy.accessLines.map(({ attempts }) => attempts)).toContain(1);
});

test('samples requests at the configured ratio', async () => {
  const none = await startFixture(undefined, { listener: { accessLog: { sampleRatio: 0 } } });
  await rawRequest(none.port, get());
  expect(none.proxy.accessLines).toEqual([]);
  const sampled = await startFixture(undefined, { listener: { accessLog: { sampleRatio: 0.5 } } });
  for (let count = 0; count < 200; count++) await rawRequest(sampled.port, get());
  // Allow six standard deviations in either direction.
  expect(Math.abs(sampled.proxy.accessLines.length - 100)).toBeLessThan(43);
});
