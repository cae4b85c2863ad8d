/** Tests the `maintenance` filter and its switch. */
import type { FilterInput } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { configuredSnapshot, PROTOCOLS, send, startApp, startConfiguredProxy } from '../../testing/configured-proxy.ts';

type Options = Omit<Extract<FilterInput, { type: 'maintenance' }>, 'type'>;

const listener = (options: Options) => ({
  trustedProxies: ['127.0.0.1'],
  filters: [{ type: 'maintenance' as const, ...options }],
  routes: [{ pool: 'app' }],
});

test.each(PROTOCOLS)(
  'shows the built-in page over %s, except to the office, until it is disabled',
  async (protocol) => {
    const pools = { app: (await startApp()).port };
    const when = { not: [{ clientIp: ['10.1.0.0/16'] }] };
    const proxy = await startConfiguredProxy(listener({ when }), { pools });
    expect(await send(proxy.port, '/', { protocol })).toMatchObject({
      status: 503,
      headers: {
        'content-type': 'text/html; charset=utf-8',
        'retry-after': '300',
        'cache-control': 'no-store',
        'x-flotilla-error': 'maintenance',
      },
      text: expect.stringContaining('<h1>Down for maintenance</h1>'),
    });
    expect((await send(proxy.port, '/', { protocol, headers: { 'x-forwarded-for': '10.1.2.3' } })).status).toBe(200);
    proxy.replace(configuredSnapshot(listener({ when, enabled: false }), { pools }));
    expect((await send(proxy.port, '/', { protocol })).status).toBe(200);
  },
);

test.each([
  [1_500, '2'],
  [0, undefined],
])('sends a custom page, and %i ms as Retry-After %s', async (retryAfterMs, expected) => {
  const options = { retryAfterMs, contentType: 'application/json', body: '{"bis":"später"}' };
  const proxy = await startConfiguredProxy(listener(options), { pools: { app: (await startApp()).port } });
  const { status, headers, text } = await send(proxy.port, '/');
  expect([status, headers['content-type'], text]).toEqual([503, options.contentType, options.body]);
  expect(headers['retry-after']).toBe(expected);
});

test('does not reject an ambiguous path while it is disabled', async () => {
  const options = { enabled: false, when: { pathPrefix: '/a' } };
  const proxy = await startConfiguredProxy(listener(options), { pools: { app: (await startApp()).port } });
  expect((await send(proxy.port, '/a;x')).status).toBe(200);
});

test('rejects another content type for the built-in page', () => {
  const filters = [{ type: 'maintenance' as const, contentType: 'application/json' }];
  expect(() => configuredSnapshot({ filters })).toThrow('needs a body');
});
