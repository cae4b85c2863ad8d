/** Tests request traces: filters by client, path and ID, the rate limit, and expiry. */
import { expect, test } from 'vitest';
import { startFixture, get } from '../testing/http-fixture.ts';
import { rawRequest } from '../testing/raw-tcp.ts';

const ANY = { client: null, path: null, requestId: null, leftMs: 60_000 };

test('reports and logs matching requests even if the access log is disabled', async () => {
  const { proxy, port } = await startFixture();
  await rawRequest(port, get('', '/shop/before'));
  proxy.traces.replace([
    { ...ANY, id: 'path', path: '/shop' },
    { ...ANY, id: 'client', client: '127.0.0.0/8', path: '/shop/1' },
    { ...ANY, id: 'other', client: '127.0.0.9' },
    { ...ANY, id: 'named', requestId: 'my-42' },
  ]);
  for (const [fields, path] of [
    ['', '/shop/1?a=b'],
    ['X-Request-Id: my-42\r\n', '/'],
    ['', '/other'],
  ] as const)
    await rawRequest(port, get(fields, path));
  expect(proxy.traced.map(({ trace }) => trace)).toEqual(['path', 'client', 'named']);
  expect(proxy.traced[0]?.line).toMatchObject({ target: '/shop/1', status: 200, headMs: expect.any(Number) });
  expect(proxy.accessLines.map(({ target }) => target)).toEqual(['/shop/1', '/']);
});

test('matches malformed requests by client address', async () => {
  const { proxy, port } = await startFixture();
  proxy.traces.replace([{ ...ANY, id: 'client', client: '127.0.0.1' }]);
  await rawRequest(port, 'GET / HTTP/1.1\r\nBad Header: x\r\n\r\n');
  expect(proxy.traced[0]?.line).toMatchObject({ status: 400, client: '127.0.0.1', reason: 'space-before-colon' });
});

test('rate-limits a trace, counts skipped entries and stops when it expires', async () => {
  const { proxy, port } = await startFixture();
  const many = (count: number): string => 'GET / HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(count) + get();
  proxy.traces.replace([{ ...ANY, id: 'all' }]);
  await rawRequest(port, many(99));
  expect(proxy.traced).toHaveLength(50);
  proxy.aheadMs = 2_000;
  await rawRequest(port, get());
  expect(proxy.traced.at(-1)?.skipped).toBe(50);
  proxy.aheadMs = 60_001;
  await rawRequest(port, get());
  expect(proxy.traced).toHaveLength(51);
  expect(proxy.traces.isActive).toBe(false);
});
