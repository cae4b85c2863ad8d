/** Tests how X-Request-Id is generated, forwarded, returned and logged. */
import { expect, test } from 'vitest';
import type { HeaderEdits } from '@flotilla/shared';
import { startFixture, get, response, startProxy } from '../../testing/http-fixture.ts';
import { http2Client, http2Get } from '../../testing/http2-peers.ts';
import { rawRequest } from '../../testing/raw-tcp.ts';
import { routeTo } from '../../testing/snapshots.ts';

const OURS = /^[0-9a-f]{24}$/;
const idIn = (text: string): string => /X-Request-Id: (.*)\r\n/i.exec(text)?.[1] ?? '';
const logged = { accessLog: { sampleRatio: 1 } };

test('uses the same request ID for the client, the backend and the log', async () => {
  const { backend, proxy, port } = await startFixture(undefined, { listener: logged });
  const id = idIn(await rawRequest(port, get()));
  expect(id).toMatch(OURS);
  expect(idIn(backend.received)).toBe(id);
  expect(proxy.accessLines[0]).toMatchObject({ requestId: id });
});

test('echoes and logs an untrusted request ID but sends a generated one to the backend', async () => {
  const { backend, proxy, port } = await startFixture(undefined, { listener: logged });
  expect(idIn(await rawRequest(port, get('X-Request-Id: my-42\r\n')))).toBe('my-42');
  const sent = idIn(backend.received);
  expect(sent).toMatch(OURS);
  expect(proxy.accessLines[0]).toMatchObject({ requestId: sent, clientRequestId: 'my-42' });
  for (const odd of ['two words', 'x'.repeat(129), ''])
    expect(idIn(await rawRequest(port, get(`X-Request-Id: ${odd}\r\n`)))).toMatch(OURS);
});

test('uses the request ID of a trusted proxy everywhere', async () => {
  const listener = { ...logged, trustedProxies: ['127.0.0.0/8'] };
  const { backend, proxy, port } = await startFixture(undefined, { listener });
  expect(idIn(await rawRequest(port, get('X-Request-Id: edge-7\r\n')))).toBe('edge-7');
  expect(idIn(backend.received)).toBe('edge-7');
  expect(proxy.accessLines[0]).toMatchObject({ requestId: 'edge-7' });
});

test('keeps a request ID that the backend sets in its response', async () => {
  const { port } = await startFixture(() => response('x-request-id: of-the-app\r\n'));
  const got = await rawRequest(port, get());
  expect(got.match(/x-request-id/gi)).toHaveLength(1);
  expect(idIn(got)).toBe('of-the-app');
});

test('lets a route remove or replace X-Request-Id in the response', async () => {
  const edited = async (response: HeaderEdits): Promise<string> => {
    const route = { ...routeTo('app'), headers: { request: { set: [], remove: [] }, response } };
    const { port } = await startFixture(undefined, { listener: { routes: [route] } });
    return rawRequest(port, get());
  };
  expect(await edited({ set: [], remove: ['X-Request-Id'] })).not.toMatch(/x-request-id/i);
  expect(
    (await edited({ set: [{ name: 'X-Request-Id', value: 'set' }], remove: [] })).match(/x-request-id.*/gi),
  ).toEqual(['X-Request-Id: set']);
});

test('gives each proxy error a unique request ID and logs it with the reason', async () => {
  const proxy = await startProxy([], {});
  const [first, second] = [await rawRequest(proxy.port, get()), await rawRequest(proxy.port, get('', '/again'))];
  expect(first).toContain('X-Flotilla-Error: no-backend');
  expect(idIn(first)).toMatch(OURS);
  expect(idIn(second)).not.toBe(idIn(first));
  // Proxy errors are logged even with the access log disabled, since no backend has a record of them.
  expect(proxy.accessLines).toMatchObject([
    { requestId: idIn(first), status: 503, reason: 'no-backend', target: '/', queueMs: null },
    { requestId: idIn(second), status: 503, reason: 'no-backend', target: '/again' },
  ]);
  const invalid = await rawRequest(proxy.port, 'GET / HTTP/1.1\r\nBad Header: x\r\n\r\n');
  expect(invalid).toMatch(/^HTTP\/1.1 400 /);
  expect(idIn(invalid)).toMatch(OURS);
});

test('rate-limits the logging of proxy errors', async () => {
  const proxy = await startProxy([], {});
  const pipelined = Array.from({ length: 40 }, (_, at) => `GET /${at} HTTP/1.1\r\nHost: a\r\n\r\n`).join('');
  await rawRequest(proxy.port, pipelined + get());
  expect(proxy.accessLines.length).toBeGreaterThanOrEqual(10);
  expect(proxy.accessLines.length).toBeLessThanOrEqual(20);
});

test('returns the request ID over HTTP/2', async () => {
  const { backend, port } = await startFixture();
  const session = await http2Client(port);
  const { headers } = await http2Get(session, { ':path': '/' });
  session.destroy();
  expect(headers['x-request-id']).toBe(idIn(backend.received));
});
