/** Tests what all pages of the dashboard share: signing in, navigation with the keyboard, and the served files. */
import { expect, it } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { hasBrowser } from '../../harness/browser.ts';
import { Dashboard, tokenOf } from '../../harness/dashboard.ts';

const dashboard = new Dashboard({ hasTokens: true, backends: 1 });

it.runIf(hasBrowser)('asks for a token, rejects a wrong one and never puts it in a URL', async () => {
  const { page, node } = dashboard;
  const requests: { url: string; authorization: string | undefined }[] = [];
  page.on('request', (request) =>
    requests.push({ url: request.url(), authorization: request.headers()['authorization'] }),
  );
  await page.goto(`http://${node.api}/`);
  await page.getByText('flotilla-dev, unless you set FLOTILLA_TOKEN').waitFor();
  expect(await page.content()).not.toContain(tokenOf('admin'));
  await page.getByLabel('API token').fill('wrong');
  await page.keyboard.press('Enter');
  await page.getByRole('alert').filter({ hasText: 'Invalid token' }).waitFor();
  await dashboard.expectAccessible();
  await page.getByLabel('API token').fill(` Bearer ${tokenOf('viewer')} `);
  await page.keyboard.press('Enter');
  await page.locator('#state', { hasText: 'Healthy: 1 node ready' }).waitFor();
  expect(requests.filter(({ url }) => url.includes(tokenOf('viewer')) || url.includes('wrong'))).toEqual([]);
  expect(requests.filter(({ authorization }) => authorization === 'Bearer wrong')).toHaveLength(1);
  await dashboard.expectAccessible();

  await page.getByRole('button', { name: 'Sign out' }).click();
  await page.getByLabel('API token').waitFor();
  expect(await page.evaluate('sessionStorage.length')).toBe(0);
});

it.runIf(hasBrowser)('gives the token to the API documentation', async () => {
  const page = await dashboard.open('', 'viewer');
  await page.getByRole('link', { name: 'API', exact: true }).click();
  await page.locator('.topbar a.link img').waitFor();
  expect(await page.title()).toBe('Flotilla API');
  const operation = page.locator('.opblock', { hasText: '/v1/caller' });
  await operation.getByRole('button').first().click();
  await operation.getByRole('button', { name: 'Try it out' }).click();
  await operation.getByRole('button', { name: 'Execute' }).click();
  await operation.locator('.live-responses-table', { hasText: '"role": "viewer"' }).waitFor();
});

it.runIf(hasBrowser)('opens every page with the keyboard, and moves the focus to its content', async () => {
  const page = await dashboard.open('');
  const focused = () => page.evaluate('document.activeElement.id || document.activeElement.textContent');
  await page.keyboard.press('Tab');
  expect(await focused()).toBe('Skip to content');
  await page.keyboard.press('Enter');
  expect(await focused()).toBe('page');

  const links = page.getByRole('navigation', { name: 'Pages' }).getByRole('link');
  const titles = await links.allTextContents();
  expect(titles).toHaveLength(14);
  for (const [index, title] of titles.slice(1).entries()) {
    await links.nth(index).focus();
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { level: 1, name: title }).waitFor();
    await page.locator('main:focus-within').waitFor();
  }
  await links.filter({ hasText: 'Routes' }).click();
  await page.locator('main:focus-within input[type="search"]').first().waitFor();
  await page.keyboard.type('/a/b');
  expect(await page.locator('input[type="search"]:focus').inputValue()).toBe('a/b');
});

it.runIf(hasBrowser)('hides pages that the role may not read, and explains a link to one or to no page', async () => {
  const page = await dashboard.open('failures', 'viewer');
  await page.getByText('This page requires the role operator').waitFor();
  expect(await page.getByRole('link', { name: 'Failed requests' }).count()).toBe(0);
  await dashboard.open('constructor?%');
  await page.getByText('This page does not exist').waitFor();
});

it.runIf(hasBrowser)('reports a pool that is down without moving the page, and whether its requests fail', async () => {
  const { call } = dashboard;
  await dashboard.restoreConfigAfterTest();
  const page = await dashboard.open('events');
  await page.locator('#state.good-state').waitFor();
  const heading = page.getByRole('heading', { level: 1 });
  const before = await heading.boundingBox();
  const [port] = await freePorts(1);
  const backends = [{ id: 'x', address: `127.0.0.1:${port}` }];
  await call('PUT', '/v1/pools/dead', { body: { health: { intervalMs: 500, timeoutMs: 500 }, backends } });
  const routeTo = (pool: string) => call('PATCH', '/v1/listeners/web', { body: { routes: [{ pool }] } });
  await routeTo('dead');
  await page
    .locator('#state', {
      hasText: /No backend of pool dead is up.*Its requests get 503.*Since \d.*Next: flotilla health/,
    })
    .waitFor();
  expect(await heading.boundingBox()).toEqual(before);
  await call('PATCH', '/v1/pools/dead', { body: { failOpen: true } });
  await page.getByRole('button', { name: 'Details' }).click();
  await page.locator('#state.open', { hasText: 'still go to these backends because of failOpen' }).waitFor();
  expect((await routeTo('api')).status).toBe(200);
  await page.locator('#state.good-state').waitFor();
});

it.runIf(hasBrowser)('works below a path of a reverse proxy, with storage blocked in the browser', async () => {
  const { call, node } = dashboard;
  await dashboard.restoreConfigAfterTest();
  await call('PUT', '/v1/pools/nodes', { body: { backends: [{ id: 'n1', address: node.api }] } });
  const routes = [{ match: { pathPrefix: '/admin/' }, rewrite: { pathPrefix: '/' }, pool: 'nodes' }];
  expect((await call('PATCH', '/v1/listeners/web', { body: { routes } })).status).toBe(200);
  const url = `http://127.0.0.1:${node.webPort}/admin/`;
  await waitFor('the route', async () => (await (await fetch(url)).text()).includes('<title>Flotilla'));

  await using page = await dashboard.page.context().newPage();
  await page.addInitScript(`for (const name of ['localStorage', 'sessionStorage'])
    Object.defineProperty(window, name, { get() { throw new DOMException('denied', 'SecurityError'); } });`);
  await page.goto(`${url}#/config`);
  await page.getByLabel('API token').fill(tokenOf('admin'));
  await page.keyboard.press('Enter');
  await page.locator('.cm-content', { hasText: '/admin/' }).waitFor();
});

it.runIf(hasBrowser)('distinguishes the errors of a reverse proxy from those of the node', async () => {
  const page = await dashboard.open('backends');
  await page.route('**/backends/b1', (route) => route.fulfill({ status: 504 }));
  await page.getByLabel('Weight of api/b1').fill('7');
  await page.keyboard.press('Enter');
  await dashboard.notification('The change may have been applied').waitFor();
  for (const [status, hasText] of [
    [429, 'The response has status 429'],
    [502, 'This node is not responding'],
  ] as const) {
    await page.route('**/v1/status', (route) => route.fulfill({ status }));
    await page.evaluate(`document.dispatchEvent(new Event('visibilitychange'))`);
    await page.locator('#state', { hasText }).waitFor();
  }
});

it.runIf(hasBrowser)('lets browsers cache the assets but not the page, and compresses only if asked', async () => {
  const page = await dashboard.call('GET', '/');
  expect(page.headers.get('cache-control')).toBe('no-cache');
  const path = `/${/assets\/main-[\w-]+\.js/.exec(page.body)?.[0]}`;
  for (const [accepted, used] of [
    ['gzip, br', 'gzip'],
    ['identity', null],
    ['gzip;q=0, br', null],
  ] as const) {
    const { headers, body } = await dashboard.call('GET', path, { headers: { 'accept-encoding': accepted } });
    expect(headers.get('content-encoding'), accepted).toBe(used);
    expect(headers.get('cache-control')).toContain('immutable');
    expect(body).toContain('Skip to content');
  }
});
