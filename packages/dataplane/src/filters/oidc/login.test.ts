/** Tests logins, sessions and logouts of the `oidc` filter against `oidc-provider`. */
import { hash, randomUUID } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { filterEvents, PROTOCOLS } from '../../testing/configured-proxy.ts';
import { CLIENT_SECRET, IdentityProvider } from '../../testing/identity-provider.ts';
import { skipTime } from '../../testing/skip-time.ts';
import { oidcFilter, SECRETS, startOidcSite } from '../../testing/oidc-site.ts';

const HOME = 'http://app.test/';
const CALLBACK = '.test/oauth2/callback';
const provider = new IdentityProvider();
beforeAll(() => provider.listen());
beforeEach(() => provider.reset());
afterAll(() => provider.close());

const groups = (count: number): string[] => Array.from({ length: count }, () => randomUUID());
const tokenRequestCount = (): number => provider.paths.filter((path) => path === '/token').length;

test.each(PROTOCOLS)('finishes a login on another node and returns to the original URL over %s', async (protocol) => {
  const { browser, nodes, app } = await startOidcSite(provider);
  browser.protocol = protocol;
  browser.cookies().set('theme', 'dark');
  const start = await browser.visit('http://app.test/a%20b?x=1&y=%2F', '/auth');
  expect(start.headers['cache-control']).toBe('no-store');
  expect(Object.fromEntries(new URL(start.url).searchParams)).toMatchObject({
    scope: 'openid profile email',
    code_challenge_method: 'S256',
    nonce: expect.stringMatching(/^.{43}$/),
  });
  browser.ports['app.test'] = nodes[1].port;
  expect(await browser.visit(start.url)).toMatchObject({ status: 200, url: 'http://app.test/a%20b?x=1&y=%2F' });

  browser.ports['app.test'] = nodes[0].port;
  await browser.fetch(HOME, { headers: { 'x-user': 'root', x_user: 'root', 'x-phone': '1', 'x.phone': '2' } });
  const { headers } = app.seen[1]!;
  expect(headers).toMatchObject({ 'x-user': 'ada', 'x-groups': 'staff', cookie: 'theme=dark' });
  expect(Buffer.from(headers['x-name'] as string, 'latin1').toString()).toBe('Ada Łęcka');
  expect(Object.keys(headers).filter((name) => /_user|phone|authorization/.test(name))).toEqual([]);
  expect(filterEvents(nodes[1], 'oidc')['logged-in']).toBe(1);
});

test.each([
  { clientId: 'posting', clientAuth: 'post' },
  { clientId: 'public', clientSecret: null },
] as const)('authenticates as the client $clientId', async (fields) => {
  const { browser } = await startOidcSite(provider, fields);
  expect((await browser.visit(HOME)).text).toBe('app');
});

test('sends the characters of common client IDs and secrets unescaped, for providers that do not decode them', async () => {
  const { browser, setSecrets } = await startOidcSite(provider, { clientId: '1234-abcd.apps.example.test' });
  setSecrets({ client: 'PREFIX-a_b.c~d' });
  expect((await browser.visit(HOME)).text).toBe('app');
  expect(provider.credentials).toBe('1234-abcd.apps.example.test:PREFIX-a_b.c~d');
});

test('sets host-only, secure cookies if the client uses HTTPS', async () => {
  const { browser, app } = await startOidcSite(provider, {}, { trustedProxies: ['127.0.0.1/32'] });
  const { url } = await browser.visit('https://app.test/', CALLBACK);
  expect((await browser.fetch(url)).headers['set-cookie']).toEqual([
    expect.stringMatching(
      /^__Host-flotilla-oidc-\w+-0=[-\w]+; Path=\/; HttpOnly; SameSite=Lax; Secure; Max-Age=28\d{3}$/,
    ),
  ]);
  expect((await browser.fetch('https://app.test/')).text).toBe('app');
  expect(app.seen[0]?.headers.cookie).toBeUndefined();
});

test('returns 401 without a cookie to requests that cannot show a login page', async () => {
  const { browser } = await startOidcSite(provider);
  const accept = 'text/html';
  for (const options of [
    {},
    { headers: { accept: 'application/json' } },
    { headers: { accept, 'sec-fetch-mode': 'cors' } },
    { headers: { accept, 'x-requested-with': 'XMLHttpRequest' } },
    { headers: { accept, 'sec-fetch-mode': 'same-origin' } },
    { headers: { accept: 'text/html, application/xhtml+xml', 'user-agent': 'Mozilla/5.0' } },
    { headers: { accept, 'sec-fetch-mode': 'navigate', 'sec-purpose': 'prefetch;prerender' } },
    { headers: { accept, purpose: 'prefetch' } },
    { method: 'POST', headers: { accept, 'sec-fetch-mode': 'navigate' } },
  ]) {
    const { status, headers } = await browser.fetch(HOME, options);
    expect([status, headers['x-flotilla-error']]).toEqual([401, 'login-required']);
  }
  expect([browser.cookies().size, provider.paths]).toEqual([0, []]);
  expect((await browser.fetch(HOME, { headers: { accept } })).status).toBe(303);
});

test.each([
  { name: 'through a service worker', fields: { 'sec-fetch-mode': 'same-origin', 'sec-fetch-dest': 'empty' } },
  { name: 'over plain HTTP', fields: { 'user-agent': 'Mozilla/5.0' } },
])('sends a page load $name to the provider, for a login and for a refresh', async ({ fields }) => {
  const { browser, ageSession } = await startOidcSite(provider);
  const headers = { ...(fields as object), accept: 'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8' };
  expect((await browser.fetch(HOME, { headers })).status).toBe(303);
  await browser.visit(HOME);
  ageSession(3_600_000);
  expect((await browser.fetch(HOME, { headers })).status).toBe(303);
});

test('explains in plain text why a form was not sent', async () => {
  const { browser } = await startOidcSite(provider);
  const response = await browser.fetch(HOME, { method: 'POST', headers: { 'sec-fetch-mode': 'navigate' } });
  expect([response.status, response.text]).toEqual([401, expect.stringContaining('Log in to the site in another tab')]);
});

test('does not log out or use a code for a prefetch', async () => {
  const { browser } = await startOidcSite(provider);
  const headers = { 'sec-purpose': 'prefetch' };
  const { url } = await browser.visit(HOME, CALLBACK);
  expect([(await browser.fetch(url, { headers })).status, tokenRequestCount()]).toEqual([403, 0]);
  await browser.visit(url);
  expect((await browser.fetch(`${HOME}oauth2/logout`, { headers })).status).toBe(403);
  expect((await browser.fetch(HOME)).status).toBe(200);
});

test('repeats the login if the response to its callback was lost', async () => {
  const { browser } = await startOidcSite(provider);
  const { url } = await browser.visit(`${HOME}page`, CALLBACK);
  await browser.send(url);
  expect(await browser.visit(url)).toMatchObject({ status: 200, url: `${HOME}page` });
});

test('stays logged out if the response to a callback arrives after the logout', async () => {
  const { browser } = await startOidcSite(provider);
  const [slow, later] = [await browser.visit(HOME, CALLBACK), await browser.visit(`${HOME}page`, CALLBACK)];
  const logout = await browser.send(`${HOME}oauth2/logout`);
  const callback = await browser.send(slow.url);
  for (const { headers } of [logout, callback]) browser.store(headers['set-cookie']);
  expect((await browser.fetch(HOME)).status).toBe(401);
  expect(await browser.visit(later.url)).toMatchObject({ status: 200, url: `${HOME}page` });
});

test('stays on the site after a login for a target that resembles another host', async () => {
  const { createBrowser } = await startOidcSite(provider);
  for (const target of ['//other.test/x', '/\\other.test/x']) {
    const browser = createBrowser();
    const { url } = await browser.visit(`http://app.test${target}`, CALLBACK);
    expect((await browser.fetch(url)).headers.location).toBe(`http://app.test${target}`);
  }
});

test('drops a query that is too long for the state parameter', async () => {
  const { browser } = await startOidcSite(provider);
  expect(await browser.visit(`${HOME}page?${'x'.repeat(6_000)}`)).toMatchObject({ status: 200, url: `${HOME}page` });
});

test('returns each of several tabs to its own page with two cookies in total', async () => {
  const { browser } = await startOidcSite(provider);
  const pages = [1, 2, 3, 4].map((tab) => `${HOME}${tab}`);
  const starts = await Promise.all(pages.map((page) => browser.visit(page, '/auth')));
  for (let tab = 0; tab < 10; tab++) await browser.visit(HOME, '/auth');
  expect(browser.cookies().size).toBe(1);
  for (const [tab, { url }] of starts.entries())
    expect(await browser.visit(url)).toMatchObject({ status: 200, url: pages[tab] });
  expect([browser.cookies().size, provider.loginCount]).toEqual([2, 1]);
});

test('returns to the page without reusing the code if the callback is loaded again', async () => {
  const { browser } = await startOidcSite(provider);
  const { url } = await browser.visit(`${HOME}page`, CALLBACK);
  await browser.visit(url);
  expect(await browser.visit(url)).toMatchObject({ status: 200, url: `${HOME}page` });
  expect(tokenRequestCount()).toBe(1);
});

test('creates no session from the callback of another browser or with a changed state', async () => {
  const { browser, createBrowser } = await startOidcSite(provider);
  const { url } = await browser.visit(HOME, CALLBACK);
  const other = createBrowser();
  expect(await other.visit(url)).toMatchObject({ status: 400, text: expect.stringContaining('Allow cookies') });
  await other.visit(HOME, '/auth');
  expect((await other.fetch(url)).headers['set-cookie']).toBeUndefined();
  for (const changed of [url.replace('state=', 'state=AAAA'), `${HOME}oauth2/callback`])
    expect((await browser.visit(changed)).status).toBe(400);
  expect(tokenRequestCount()).toBe(0);
});

test('rejects a code that was issued for another login, nonce or issuer', async () => {
  const { browser, createBrowser } = await startOidcSite(provider);
  const foreign = new URL((await createBrowser().visit(HOME, CALLBACK)).url).searchParams.get('code');
  const { url } = await browser.visit(HOME, CALLBACK);
  // The first attempt is repeated, because a lost response has the same effect.
  for (const status of [303, 400])
    expect((await browser.fetch(url.replace(/code=[^&]+/, `code=${foreign}`))).status).toBe(status);
  expect((await browser.visit(url.replace(/iss=[^&]+/, 'iss=other'))).status).toBe(502);
  const start = await browser.visit(HOME, '/auth');
  expect((await browser.visit(start.url.replace('nonce=', 'nonce=x'))).status).toBe(502);
  expect((await browser.fetch(HOME)).status).toBe(401);
});

test('shows an error instead of redirecting again if the provider refuses the user', async () => {
  const { browser } = await startOidcSite(provider);
  provider.user = null;
  expect(await browser.visit(HOME)).toMatchObject({ status: 403, text: expect.stringContaining('access_denied') });
});

test('logs a wrong client secret without credentials, and uses a corrected one at once', async () => {
  const { browser, setSecrets, logLines } = await startOidcSite(provider);
  setSecrets({ client: 'outdated-secret' });
  const { status, url } = await browser.visit(HOME);
  expect(status).toBe(502);
  expect(logLines).toEqual([expect.stringContaining('invalid_client')]);
  expect(logLines[0]).not.toMatch(new RegExp(`outdated-secret|${new URL(url).searchParams.get('code')}`));
  setSecrets({ client: `${CLIENT_SECRET}\n` });
  expect((await browser.visit(HOME)).status).toBe(200);
});

test('applies the required claims of each route to a shared session', async () => {
  const needs = (group: string) => oidcFilter(provider, { requiredClaims: [{ claim: 'groups', values: [group] }] });
  const routes = [
    { match: { pathPrefix: '/admin' }, pool: 'app', filters: [needs('admins')] },
    { match: { pathPrefix: '/staff' }, pool: 'app', filters: [needs('staff')] },
  ];
  const { browser, app } = await startOidcSite(provider, {}, { filters: [oidcFilter(provider)], routes });
  expect((await browser.visit(`${HOME}staff`)).status).toBe(200);
  expect((await browser.visit(`${HOME}admin`)).headers['x-flotilla-error']).toBe('claims-denied');
  expect(app.seen.map(({ headers }) => [headers['x-user'], headers.cookie])).toEqual([['ada', undefined]]);
});

test('refuses a user whose groups the provider has left out, and reports that as a failure', async () => {
  provider.accounts.set('ada', {
    _claim_names: { groups: 'src1' },
    _claim_sources: { src1: { endpoint: `${provider.issuer}/groups` } },
  });
  const { browser, logLines, nodes } = await startOidcSite(provider, {
    requiredClaims: [{ claim: 'groups', values: ['staff'] }],
  });
  const { status, headers } = await browser.visit(HOME);
  expect([status, headers['x-flotilla-error']]).toEqual([403, 'claims-omitted']);
  expect(logLines).toEqual([expect.stringContaining('left out the claim groups')]);
  expect(nodes[0].failures).toMatchObject([{ status: 403, outcome: 'claims-omitted' }]);
});

test('ignores a session that was changed, or made for another host, client or issuer', async () => {
  const routes = [
    { match: { path: '/client' }, pool: 'app', filters: [oidcFilter(provider, { clientId: 'rotating' })] },
    { match: { path: '/issuer' }, pool: 'app', filters: [oidcFilter(provider, { issuer: `${provider.issuer}/b` })] },
    { pool: 'app', filters: [oidcFilter(provider)] },
  ];
  const { browser } = await startOidcSite(provider, {}, { routes });
  await browser.visit(HOME);
  const [name, value] = [...browser.cookies()].find(([key]) => key.endsWith('-0'))!;
  const status = async (url: string, cookie: string) => (await browser.fetch(url, { headers: { cookie } })).status;
  expect(await status(HOME, `${name}=${value}`)).toBe(200);
  expect(await status('http://other.test/', `${name}=${value}`)).toBe(401);
  for (const changed of ['', '1', 'x%', `9${value.slice(1, 90)}`, `${value.slice(0, 50)}AAAA${value.slice(54)}`])
    expect(await status(HOME, `${name}=${changed}`)).toBe(401);
  for (const [path, ...client] of [
    ['client', provider.issuer, 'rotating'],
    ['issuer', `${provider.issuer}/b`, 'app'],
  ]) {
    const renamed = `flotilla-oidc-${hash('sha256', JSON.stringify(client)).slice(0, 8)}-0`;
    expect(await status(`${HOME}${path}`, `${renamed}=${value}`)).toBe(401);
  }
});

test('keeps sessions while their secret is listed, and logs in again once it is removed', async () => {
  const { browser, setSecrets, logLines } = await startOidcSite(provider);
  await browser.visit(HOME);
  const next = 'the next session secret, also long enough';
  setSecrets({ session: `${next}\n${SECRETS.session}\n` });
  expect((await browser.fetch(HOME)).status).toBe(200);
  setSecrets({ session: next });
  expect((await browser.fetch(HOME)).status).toBe(401);
  expect((await browser.visit(HOME)).status).toBe(200);
  setSecrets({ session: 'hunter2' });
  expect((await browser.visit(HOME)).status).toBe(500);
  expect(logLines.join()).toContain('at least 32');
  expect(logLines.join()).not.toContain('hunter2');
});

test.each(PROTOCOLS)('splits a large session and removes its unused parts over %s', async (protocol) => {
  const { browser, app, ageSession } = await startOidcSite(provider, { claimHeaders: { 'X-Groups': 'groups' } });
  browser.protocol = protocol;
  const many = groups(250);
  provider.accounts.set('ada', { groups: many });
  await browser.visit(HOME);
  expect(browser.cookies().size).toBe(5);
  expect(app.seen[0]?.headers['x-groups']).toBe(many.join(','));
  expect(app.seen[0]?.headers.cookie).toBeUndefined();
  provider.accounts.set('ada', { groups: ['staff'] });
  ageSession(3_600_000);
  await browser.visit(HOME);
  expect([browser.cookies().size, app.seen[1]?.headers['x-groups']]).toEqual([2, 'staff']);
});

test('fails a login whose session does not fit into the cookies', async () => {
  const { browser, logLines } = await startOidcSite(provider);
  provider.accounts.set('ada', { groups: groups(500) });
  expect((await browser.visit(HOME)).status).toBe(502);
  expect(logLines).toEqual([expect.stringContaining('too large')]);
});

test('removes the session cookies on logout and sends the browser to the provider', async () => {
  const { browser } = await startOidcSite(provider, { afterLogoutUrl: `${HOME}bye` });
  provider.accounts.set('ada', { groups: groups(100) });
  await browser.visit(HOME);
  expect(browser.cookies().size).toBe(3);
  const logout = `${HOME}oauth2/logout`;
  expect((await browser.fetch(logout, { headers: { 'sec-fetch-site': 'cross-site' } })).status).toBe(403);
  const { status, url } = await browser.visit(logout);
  expect([status, new URL(url).pathname, ...browser.cookies().keys()]).toEqual([
    200,
    '/session/end',
    expect.stringMatching(/-logout$/),
  ]);
  expect([...new URL(url).searchParams.keys()]).toEqual(['id_token_hint', 'post_logout_redirect_uri', 'client_id']);
});

test('returns 503 until a provider that is down at startup recovers, and limits the discovery requests', async () => {
  const { browser, nodes } = await startOidcSite(provider);
  provider.failingPath = '/';
  for (let count = 0; count < 3; count++)
    expect((await browser.visit(HOME)).headers['x-flotilla-error']).toBe('provider-unavailable');
  expect(provider.paths).toHaveLength(1);
  provider.failingPath = null;
  await skipTime(nodes[0], 5_000);
  expect((await browser.visit(HOME)).status).toBe(200);
});

test('accepts sessions, and reports a logout as incomplete, on a node that has never reached the provider', async () => {
  const { browser, nodes } = await startOidcSite(provider);
  await browser.visit(HOME);
  provider.failingPath = '/';
  browser.ports['app.test'] = nodes[1].port;
  expect((await browser.visit(HOME)).text).toBe('app');
  const { status, text } = await browser.visit(`${HOME}oauth2/logout`);
  expect([status, text]).toEqual([503, expect.stringContaining('may still be logged in')]);
  expect([...browser.cookies().keys()]).toEqual([expect.stringMatching(/-logout$/)]);
});

test('logs the issuer of the provider if the configured one differs', async () => {
  const { browser, logLines } = await startOidcSite(provider, { issuer: `http://localhost:${provider.port}` });
  expect((await browser.visit(HOME)).status).toBe(503);
  expect(logLines).toEqual([expect.stringContaining(`issuer is \\"${provider.issuer}\\"`)]);
});

test('forwards all digits of a 64-bit number from the provider', async () => {
  const json = JSON as unknown as { rawJSON(text: string): unknown };
  provider.accounts.set('ada', { groups: [json.rawJSON('1234567890123456789')] });
  const { browser, app } = await startOidcSite(provider);
  await browser.visit(HOME);
  expect(app.seen[0]!.headers['x-groups']).toBe('1234567890123456789');
});
