/** Tests the `rewrite-response` filter with a backend that responds with the headers that a test asks for. */
import type { FilterInput } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { encodeCookie } from '../../affinity/cookie.ts';
import {
  configuredSnapshot,
  PROTOCOLS,
  send,
  type SendOptions,
  startApp,
  startConfiguredProxy,
} from '../../testing/configured-proxy.ts';

type Options = Omit<Extract<FilterInput, { type: 'rewrite-response' }>, 'type'>;

async function start(options: Options) {
  const app = await startApp(({ url, headers }, response) => {
    response.writeHead(url === '/401' ? 401 : 302, JSON.parse(String(headers['x-respond']))).end();
  });
  const { port } = await startConfiguredProxy(
    {
      filters: [
        { type: 'rewrite-response', ...options },
        { type: 'error-page', statuses: [401], includeBackends: true, body: 'page' },
      ],
      routes: [{ match: { path: '/generated' }, redirect: { location: '/login' } }, { pool: 'app' }],
    },
    { pools: { app: app.port } },
  );
  const rewrite = async (given: Record<string, string | string[]>, target = '/', more: SendOptions = {}) => {
    const headers = { host: 'shop.test:8443', 'x-respond': JSON.stringify(given), ...more.headers };
    return (await send(port, target, { ...more, headers })).headers;
  };
  /** Each case is a value from the backend, and the value for the client if it differs. */
  const check = async (name: string, cases: readonly (readonly [string, string?])[]) => {
    for (const [given, expected = given] of cases)
      expect(String((await rewrite({ [name]: given }))[name]), given).toBe(expected);
  };
  return { rewrite, check };
}

test.each(PROTOCOLS)('rewrites all URL headers and every cookie over %s', async (protocol) => {
  const { rewrite } = await start({
    location: [{ from: 'http://app:8080/', to: '%{scheme}://%{authority}/shop/' }],
    cookiePath: [{ from: '/', to: '/shop' }],
    cookieDomain: [{ from: 'app', to: '%{host}' }],
  });
  const expires = 'expires=Mon, 26 Apr 2038 11:27:36 GMT';
  const given = {
    location: 'http://app:8080/a?b#c',
    'content-location': 'http://app:8080/a.json',
    refresh: '5; url=http://app:8080/next',
    link: '<http://app:8080/a>',
    'set-cookie': [`a=1;path=/;${expires};domain=app;Secure`, 'b=2', 'c=3; Domain=app; Path=/c'],
  };
  expect(await rewrite(given, '/', { protocol })).toMatchObject({
    location: 'http://shop.test:8443/shop/a?b#c',
    'content-location': 'http://shop.test:8443/shop/a.json',
    refresh: '5; url=http://shop.test:8443/shop/next',
    link: given.link,
    'set-cookie': [`a=1; path=/shop;${expires}; domain=shop.test;Secure`, 'b=2', 'c=3; Domain=shop.test; Path=/shop/c'],
  });
});

test('rewrites URLs on segment boundaries, with the first rule that matches', async () => {
  const { check } = await start({
    location: [
      { from: 'http://app/v1', to: 'https://api.test/' },
      { from: 'http://app', to: '/app' },
      { from: 'http://%{host}:8080/', to: 'https://%{host}/' },
      { from: 'http://%{host}/', to: 'http://%{authority}/' },
      { from: '/internal/', to: '/' },
    ],
  });
  await check('location', [
    ['http://app/v1', 'https://api.test/'],
    ['http://app/v1?a=1', 'https://api.test/?a=1'],
    ['http://app/v1/users', 'https://api.test/users'],
    ['http://app/v10', '/app/v10'],
    ['HTTP://App:80/Users', '/app/Users'],
    ['http://shop.test:8080/folder/', 'https://shop.test/folder/'],
    ['http://shop.test/page.html', 'http://shop.test:8443/page.html'],
    ['/internal', '/'],
    ['/internals'],
    ['http://app.example/'],
    ['http://app:81/'],
    ['http://app@other.test/'],
    ['https://login.test/?next=http://app/v1'],
  ]);
});

test('does not turn a path into a redirect to another host', async () => {
  const { check } = await start({ location: [{ from: '/app', to: '/' }] });
  await check('location', [
    ['/app//other.test/x', '/other.test/x'],
    ['/app/\\other.test', '/other.test'],
    ['/app/\t/other.test', '/other.test'],
  ]);
});

test('adds a prefix only to absolute paths, and can replace only the scheme', async () => {
  const { check, rewrite } = await start({
    location: [
      { from: '/', to: '/app/' },
      { from: 'http://', to: 'https://' },
    ],
  });
  await check('location', [
    ['/', '/app/'],
    ['/login', '/app/login'],
    ['http://a.test:80/x', 'https://a.test/x'],
    ['//cdn.test/x'],
    ['?page=2'],
    ['../up'],
  ]);
  await check('refresh', [["0;URL='/a'", "0;URL='/app/a'"], ['1.5, /a', '1.5, /app/a'], ['30']]);
  expect((await rewrite({}, '/generated')).location).toBe('/login');
});

test('rewrites only the Path and Domain attributes of cookies, and only if they match', async () => {
  const { check } = await start({
    cookiePath: [{ from: '/app/', to: '/' }],
    cookieDomain: [
      { from: '.App.Internal', to: 'shop.test' },
      { from: 'localhost', to: null },
    ],
  });
  await check('set-cookie', [
    ['a=1; Path=/app', 'a=1; Path=/'],
    ['a=1; PATH = /app/x ; HttpOnly', 'a=1; PATH=/x; HttpOnly'],
    ['a=1; Domain=.app.INTERNAL', 'a=1; Domain=shop.test'],
    ['a=1; Domain=localhost; Max-Age=0', 'a=1; Max-Age=0'],
    ['a=1; Path=/application'],
    ['a=1; Domain=myapp.internal'],
    ['path=/app; X-Path=/app'],
    ['a="Path=/app, Domain=localhost"'],
  ]);
});

test('keeps the scope of __Host- cookies and of the affinity and oidc cookies', async () => {
  const { check } = await start({ cookiePath: [{ from: '/', to: '/app' }], cookieDomain: [{ from: '*', to: null }] });
  const affinity = encodeCookie({ key: 'key', pool: 'app' }, { backendId: 'app-1', expiresMs: Date.now() });
  await check('set-cookie', [
    ['a=1; Path=/; Domain=any.test', 'a=1; Path=/app'],
    ['__Host-a=1; Path=/; Secure'],
    ['flotilla-oidc-a-0=1; Path=/'],
    [`LB=${affinity}; Path=/app; Domain=shop.test`],
  ]);
});

test('does not let a variable add cookie attributes', async () => {
  const { rewrite } = await start({ cookieDomain: [{ from: '*', to: '%{host}' }] });
  const headers = await rewrite({ 'set-cookie': 'a=1; Domain=app' }, '/', { headers: { host: 'a;max-age=9' } });
  expect(headers['set-cookie']).toEqual(['a=1; Domain=a%3Bmax-age=9']);
});

test('adds cookie flags once, also to a response that got an error page', async () => {
  const { check, rewrite } = await start({
    cookieFlags: [{ names: ['embed'], sameSite: 'none' }, { names: ['csrf'] }, { secure: true, httpOnly: true }],
  });
  await check('set-cookie', [
    ['a=secure;', 'a=secure; Secure; HttpOnly'],
    ['a=1; secure; httponly; SameSite=Strict'],
    ['embed=1; samesite=lax; Path=/', 'embed=1; Path=/; Secure; SameSite=None'],
    ['csrf=1'],
  ]);
  expect(await rewrite({ 'set-cookie': 'a=1' }, '/401')).toMatchObject({
    'content-length': '4',
    'set-cookie': ['a=1; Secure; HttpOnly'],
  });
});

test.each<[Options, string]>([
  [{ location: [{ from: 'app:8080', to: '/' }] }, 'must begin with'],
  [{ location: [{ from: 'http://', to: '/' }] }, 'only a scheme on both sides'],
  [{ location: [{ from: '/', to: 'https://%{hots}/' }] }, 'unknown variable'],
  [{ cookiePath: [{ from: '/', to: '/; Secure' }] }, 'use cookieFlags'],
  [{ cookieDomain: [{ from: 'app', to: 'shop.test:8443' }] }, 'without a port'],
])('rejects the configuration %j', (options, message) => {
  expect(() => configuredSnapshot({ filters: [{ type: 'rewrite-response', ...options }] })).toThrow(message);
});

test('keeps the case of credentials in a URL', async () => {
  const { check } = await start({ location: [{ from: 'http://', to: 'https://' }] });
  await check('location', [['HTTP://User:PaSS@Host:80/A', 'https://User:PaSS@host/A']]);
});
