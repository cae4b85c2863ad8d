/** Tests how the `oidc` filter refreshes and ends sessions, against `oidc-provider`. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { Browser } from '../../testing/browser.ts';
import { filterEvents } from '../../testing/configured-proxy.ts';
import { IdentityProvider } from '../../testing/identity-provider.ts';
import { oidcFilter, startOidcSite } from '../../testing/oidc-site.ts';

const HOME = 'http://app.test/';
const HOUR_MS = 3_600_000;
const provider = new IdentityProvider();
beforeAll(() => provider.listen());
beforeEach(() => provider.reset());
afterAll(() => provider.close());

const tokenRequestCount = (): number => provider.paths.filter((path) => path === '/token').length;

/** Sends three requests to each node at once, all with the same cookies. Returns the distinct statuses. */
async function burst(browser: Browser, nodes: readonly { readonly port: number }[]): Promise<number[]> {
  const responses = [...nodes, ...nodes, ...nodes].map(({ port }) => {
    browser.ports['app.test'] = port;
    return browser.fetch(HOME);
  });
  return [...new Set((await Promise.all(responses)).map(({ status }) => status))];
}

test('refreshes a session by redirecting a page load, and never interrupts other requests', async () => {
  const { browser, app, ageSession } = await startOidcSite(provider);
  await browser.visit(HOME);
  provider.accounts.set('ada', { groups: ['admins'] });
  ageSession(HOUR_MS);
  await browser.fetch(HOME, { method: 'POST' });
  await browser.fetch(HOME, { headers: { 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'iframe' } });
  expect(await browser.visit(`${HOME}page`)).toMatchObject({ status: 200, url: `${HOME}page` });
  expect(app.seen.map(({ headers }) => headers['x-groups'])).toEqual(['staff', 'staff', 'staff', 'admins']);
  expect(provider.loginCount).toBe(1);
});

test('keeps a due session on all nodes although the provider rotates refresh tokens', async () => {
  const { browser, nodes, ageSession } = await startOidcSite(provider, { clientId: 'rotating' });
  await browser.visit(HOME);
  ageSession(HOUR_MS);
  expect(await burst(browser, nodes)).toEqual([200]);
  expect((await browser.visit(HOME)).status).toBe(200);
  expect(await burst(browser, nodes)).toEqual([200]);
  expect(provider.loginCount).toBe(1);
});

test.each(['redirect', 'token'] as const)('ends a session after its lifetime with refresh by %s', async (refresh) => {
  const { browser, ageSession } = await startOidcSite(provider, { refresh });
  await browser.visit(HOME);
  ageSession(7 * HOUR_MS);
  expect((await browser.fetch(HOME)).status).toBe(200);
  ageSession(HOUR_MS);
  expect((await browser.fetch(HOME)).status).toBe(401);
});

test.each(['/', '/token'])('keeps a due session while the path %s of the provider is down', async (path) => {
  const { browser, nodes, ageSession } = await startOidcSite(provider);
  await browser.visit(HOME);
  ageSession(HOUR_MS);
  provider.failingPath = path;
  browser.ports['app.test'] = nodes[1].port;
  for (let count = 0; count < 2; count++) expect((await browser.visit(HOME)).text).toBe('app');
});

test('uses a rotating refresh token once for concurrent and late requests on all nodes, and forwards the new token', async () => {
  const fields = { clientId: 'rotating', refresh: 'token', forwardAccessToken: true } as const;
  const { browser, nodes, app, ageSession } = await startOidcSite(provider, fields);
  await browser.visit(HOME);
  for (const round of [1, 2]) {
    ageSession(HOUR_MS);
    const cookie = [...browser.cookies()].map((pair) => pair.join('=')).join('; ');
    expect(await burst(browser, nodes)).toEqual([200]);
    const late = await browser.fetch(HOME, { headers: { cookie, authorization: 'Bearer forged' } });
    expect([late.status, late.headers['cache-control'], tokenRequestCount()]).toEqual([200, 'no-store', 1 + round]);
    expect((await browser.fetch(HOME)).headers['cache-control']).toBe('max-age=60');
  }
  const tokens = [...new Set(app.seen.map(({ headers }) => headers.authorization!))];
  expect(tokens).toHaveLength(3);
  const info = await browser.fetch(`${provider.issuer}/me`, { headers: { authorization: tokens[2]! } });
  expect(JSON.parse(info.text)).toMatchObject({ sub: 'ada' });
});

test('updates the claims from a refresh response that has only an access token', async () => {
  const { browser, app, ageSession } = await startOidcSite(provider, { refresh: 'token' });
  await browser.visit(HOME);
  provider.omitted = ['id_token', 'refresh_token', 'expires_in'];
  provider.accounts.set('ada', {});
  for (const failingPath of ['/me', null]) {
    provider.failingPath = failingPath;
    ageSession(HOUR_MS);
    await browser.fetch(HOME);
  }
  expect(app.seen.map(({ headers }) => [headers['x-user'], headers['x-groups']])).toEqual([
    ['ada', 'staff'],
    ['ada', 'staff'],
    ['ada', undefined],
  ]);
});

test('ends the session of a deleted user, and a copy of a session after logout, at the next refresh', async () => {
  const { browser, ageSession } = await startOidcSite(provider, { refresh: 'token' });
  await browser.visit(HOME);
  const copy = [...browser.cookies()];
  await browser.fetch(`${HOME}oauth2/logout`, { method: 'POST' });
  browser.cookies().clear();
  for (const [name, value] of copy) browser.cookies().set(name, value);
  ageSession(HOUR_MS);
  expect((await browser.fetch(HOME)).status).toBe(401);
  expect((await browser.visit(HOME)).status).toBe(200);
  provider.accounts.clear();
  ageSession(HOUR_MS);
  expect((await browser.fetch(HOME)).status).toBe(401);
});

test.each([
  { failure: null, forwardAccessToken: false, status: 200 },
  { failure: 404, forwardAccessToken: false, status: 200 },
  { failure: 502, forwardAccessToken: true, status: 503 },
])(
  'returns $status if a refresh gets status $failure and forwardAccessToken is $forwardAccessToken',
  async (options) => {
    const { failure, forwardAccessToken, status } = options;
    provider.failureStatus = failure;
    const { browser, nodes, ageSession } = await startOidcSite(provider, { refresh: 'token', forwardAccessToken });
    await browser.visit(HOME);
    ageSession(HOUR_MS);
    provider.failingPath = '/';
    for (let count = 0; count < 2; count++) expect((await browser.fetch(HOME)).status).toBe(status);
    provider.failingPath = null;
    ageSession(30_000);
    expect((await browser.fetch(HOME)).status).toBe(200);
    expect(filterEvents(nodes[0], 'oidc')).toMatchObject({ 'refresh-failed': 1, refreshed: 1 });
  },
);

test('stores the tokens that a route needs if another route handles the callback', async () => {
  const api = oidcFilter(provider, { refresh: 'token', forwardAccessToken: true });
  const routes = [
    { match: { pathPrefix: '/api' }, pool: 'app', filters: [api] },
    { pool: 'app', filters: [oidcFilter(provider)] },
  ];
  const { browser, app } = await startOidcSite(provider, {}, { routes });
  for (const path of ['', 'api', '']) await browser.visit(HOME + path);
  expect(app.seen.map(({ headers }) => 'authorization' in headers)).toEqual([false, true, false]);
});

test('forwards the access token on one route after a login on a route that does not forward it', async () => {
  const filters = (forwardAccessToken: boolean) => [oidcFilter(provider, { refresh: 'token', forwardAccessToken })];
  const routes = [
    { match: { pathPrefix: '/api' }, pool: 'app', filters: filters(true) },
    { pool: 'app', filters: filters(false) },
  ];
  const { browser, app } = await startOidcSite(provider, {}, { routes });
  await browser.visit(HOME);
  await browser.fetch(`${HOME}api`);
  expect(app.seen.map(({ headers }) => 'authorization' in headers)).toEqual([false, true]);
});

describe('with a provider like Google', () => {
  const google = new IdentityProvider({ isLikeGoogle: true });
  const OFFLINE = { refresh: 'token', authorizationParameters: { access_type: 'offline', prompt: 'consent' } } as const;
  beforeAll(() => google.listen());
  beforeEach(() => google.reset());
  afterAll(() => google.close());

  test('logs the parameters that are needed for a refresh token', async () => {
    const { browser, logLines } = await startOidcSite(google, { refresh: 'token' });
    await browser.visit(HOME);
    expect(logLines).toEqual([expect.stringContaining('{ access_type: offline, prompt: consent }')]);
  });

  test.each([
    [{}, 200],
    [{ revokeAtLogout: true }, 401],
  ])('after a logout with %j, refuses a copy of the session, and gives another browser %i', async (fields, status) => {
    const { browser, createBrowser, ageSession } = await startOidcSite(google, { ...OFFLINE, ...fields });
    const [other, copy] = [createBrowser(), createBrowser()];
    await browser.visit(HOME);
    await other.visit(HOME);
    for (const [name, value] of browser.cookies()) copy.cookies().set(name, value);
    expect((await browser.fetch(`${HOME}oauth2/logout`)).status).toBe(200);
    ageSession(HOUR_MS);
    expect([(await copy.fetch(HOME)).status, (await other.fetch(HOME)).status]).toEqual([401, status]);
  });
});

test('does not revoke the refresh token with revokeAtLogout: false', async () => {
  const { browser } = await startOidcSite(provider, { refresh: 'token', revokeAtLogout: false });
  await browser.visit(HOME);
  await browser.fetch(`${HOME}oauth2/logout`);
  expect([provider.issued.length, provider.revoked]).toEqual([1, []]);
});
