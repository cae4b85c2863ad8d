/** Tests the Apps page, and that the pages name a backend by its address. */
import { get } from 'node:http';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { freePorts } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { hasBrowser } from '../../harness/browser.ts';
import { TEST_HEALTH, WEB_PORT } from '../../harness/cluster.ts';
import { Dashboard, waitForCount } from '../../harness/dashboard.ts';

const DAY_MS = 86_400_000;
const HTTPS_PORT = WEB_PORT + 1;
const DOWN = `127.0.0.1:${(await freePorts(1))[0]}`;

const authority = await TestAuthority.create('Root CA');
const expiring = await authority.issue('blog.test', undefined, new Date(Date.now() + 3 * DAY_MS));

const dashboard = new Dashboard({
  hasTokens: true,
  backends: 1,
  env: { FLOTILLA_CLUSTER_SECRET: 'a secret that encrypts the keys of this test' },
  document: {
    listeners: [
      { name: 'web', port: WEB_PORT, protocol: 'http' },
      { name: 'secure', port: HTTPS_PORT, protocol: 'https', tls: { certificates: ['shared'] } },
    ],
    certificates: [
      { name: 'root', certPem: authority.certPem },
      { name: 'shared', ...(await authority.issue('', ['*.shop.test'], new Date('2049-12-04'))) },
    ],
  },
});

async function write(method: string, path: string, body?: object) {
  const response = await dashboard.call(method, path, { body });
  expect(response.status, JSON.stringify(response.body)).toBe(200);
  return response.body;
}

/** Creates apps until the end of the test, and returns the revision. */
async function apply(...apps: { app: string; [field: string]: unknown }[]): Promise<number> {
  const { revision } = await write('POST', '/v1/apps', { apps: apps.map((app) => ({ httpPort: WEB_PORT, ...app })) });
  onTestFinished(async () => {
    for (const { app } of apps) await write('DELETE', `/v1/apps/${app}`);
  });
  return revision;
}

const up = () => `127.0.0.1:${dashboard.cluster.backends[0]!.port}`;
const redirecting = (app: string) => ({
  app,
  hosts: [`${app}.test`],
  plainHttp: true,
  routes: [{ redirect: { host: 'www.shop.test' } }],
});

function applySites(): Promise<number> {
  const common = { httpsPort: HTTPS_PORT, health: TEST_HEALTH };
  return apply(
    redirecting('archive'),
    { app: 'blog', hosts: ['blog.test'], backends: [up()], certificates: [{ name: 'blog', ...expiring }], ...common },
    { app: 'shop', hosts: ['www.shop.test'], backends: [up(), DOWN], certificate: 'shared', ...common },
  );
}

const cell = (app: string, column: string) => dashboard.page.locator(`tr[data-key="${app}"] td.col-${column}`);
const shows = (app: string, column: string, hasText: string | RegExp) =>
  cell(app, column).filter({ hasText }).waitFor();
const names = () => dashboard.page.locator('td.col-app strong');

it.runIf(hasBrowser)('lists each app with its own state, certificate and problems, and links to them', async () => {
  const page = await dashboard.open('apps', 'viewer');
  await page.getByText('No apps yet').waitFor();
  const revision = await applySites();
  await shows('shop', 'state', '1 of 2 up');
  await shows('shop', 'certificate', /Valid.*until 2049-12-04/);
  await shows('shop', 'release', `Revision ${revision}`);
  await shows('shop', 'problems', `shop/${DOWN}`);
  await shows('blog', 'certificate', 'Expires soon');
  await shows('blog', 'problems', /certificate/i);
  await shows('archive', 'certificate', 'No HTTPS');
  await shows('archive', 'problems', 'None');
  expect(await cell('blog', 'problems').innerText()).not.toContain(DOWN);
  expect(await names().allTextContents()).toEqual(['blog', 'shop', 'archive']);
  expect(await page.getByRole('link', { name: 'Failed requests' }).count()).toBe(0);
  await dashboard.expectAccessible();
  await write('PUT', '/v1/apps/blog/maintenance', {});
  await shows('blog', 'state', 'maintenance');

  for (const [column, target] of [
    ['app', '.map-backend'],
    ['hosts', '#routes tr:has-text("www.shop.test")'],
    ['state', '#backends tr[data-key^="shop/"]'],
    ['certificate', 'dialog:has-text("*.shop.test")'],
    ['problems', '#backends tr[data-key^="shop/"]'],
  ] as const) {
    await cell('shop', column).getByRole('link').first().click();
    await page.locator(target).first().waitFor();
    await page.goBack();
  }
});

it.runIf(hasBrowser)('starts a team with the list of its own apps', async () => {
  await applySites();
  const { token } = await write('POST', '/v1/tokens', { name: 'shop-ci', apps: ['shop'], hosts: ['www.shop.test'] });
  const { page, node } = dashboard;
  await page.goto(`http://${node.api}/`);
  await page.getByLabel('API token').fill(token);
  await page.keyboard.press('Enter');
  await shows('shop', 'problems', DOWN);
  await shows('shop', 'certificate', 'Valid');
  expect(await names().allTextContents()).toEqual(['shop']);
  await cell('shop', 'app').getByRole('link', { name: 'Failed requests' }).click();
  await page.getByText('No failed request matches the filters').waitFor();
});

const visit = (host: string, path: string) =>
  new Promise((resolve) =>
    get({ host: '127.0.0.1', port: dashboard.node.webPort, path, headers: { host }, agent: false }, (response) =>
      response.resume().on('end', resolve),
    ),
  );

it.runIf(hasBrowser)("leads a team from an app to all that app's hosts, and to nothing of its other app", async () => {
  const site = (app: string, ...hosts: string[]) => ({
    ...{ app, hosts, plainHttp: true, health: TEST_HEALTH, backends: [up()] },
    routes: [
      { match: { path: '/fail' }, respond: { status: 500 } },
      { match: { path: '/search' }, pool: 'common' },
    ],
  });
  await write('PUT', '/v1/pools/common', { health: TEST_HEALTH, backends: [up()] });
  await apply(site('forum', 'forum.store.test'), site('other', 'a.test'), site('store', 'store.test', '*.store.test'));
  const { token } = await write('POST', '/v1/tokens', { name: 'two', apps: ['store', 'forum'], hosts: ['*.test'] });
  for (const host of ['a.test', 'forum.store.test', 'eu.store.test']) await visit(host, '/fail');
  const { page, node } = dashboard;
  await page.goto(`http://${node.api}/`);
  await page.getByLabel('API token').fill(token);
  await page.keyboard.press('Enter');
  const content = page.locator('.content');
  for (const [link, hasText] of [
    ['Failed requests', 'eu.store.test'],
    ['Map', '*.store.test'],
    ['store.test', 'App'],
    ['Events', 'store'],
    ['Backends', up()],
  ] as const) {
    await page.goto(`http://${node.api}/#/apps`);
    await page.locator('tr[data-key="store"]').getByRole('link', { name: link, exact: true }).click();
    await content.locator('.selected-app', { hasText: 'store' }).waitFor();
    await content.locator('table, .map-box, ol', { hasText }).first().waitFor();
    expect(await content.innerText()).not.toMatch(/forum|a\.test|does not exist|no backends/);
  }
  await page.getByLabel(`Weight of store/${up()}`).fill('7');
  await page.keyboard.press('Enter');
  await dashboard.notification('weight 100 → 7').waitFor();
  await dashboard.expectAccessible();
  await page.getByRole('button', { name: 'Show all apps' }).click();
  await page.locator('#backends tr[data-key^="forum/"] .owner', { hasText: 'App' }).waitFor();

  // The node reports the position of the route among those of all apps.
  await page.goto(`http://${node.api}/#/map?app=store&url=http://eu.store.test:${WEB_PORT}/fail`);
  await page.locator('button.map-route.map-lit', { hasText: '*.store.test/fail' }).waitFor();
  await write('PUT', '/v1/apps/store/maintenance', {});
  await page.goto(`http://${node.api}/#/explain?url=http://store.test:${WEB_PORT}/`);
  await page.getByText('The node responds with status 503').waitFor();
  expect(await content.innerText()).not.toContain('100 %');
});

it.runIf(hasBrowser)('marks an app that has lost its route, and lists the requests that found none', async () => {
  await apply({ app: 'lost', hosts: ['lost.test'], plainHttp: true, health: TEST_HEALTH, backends: [up()] });
  await write('DELETE', '/v1/listeners/web/routes/lost');
  await visit('lost.test', '/nowhere');
  const page = await dashboard.open('apps');
  await shows('lost', 'state', 'route missing');
  await page.locator('#state', { hasText: 'Host lost.test of app lost has no route' }).waitFor();
  await cell('lost', 'app').getByRole('link', { name: 'Failed requests' }).click();
  await page.getByText('/nowhere').waitFor();
});

it.runIf(hasBrowser)('says that a rollback would delete an app, and names its backend by its address', async () => {
  const before = await apply(redirecting('older'));
  await apply({ app: 'newer', hosts: ['newer.test'], plainHttp: true, backends: ['localhost:1'] });
  const page = await dashboard.open(`config?back=${before}`);
  const preview = page.getByRole('dialog');
  await preview.getByText(/app newer: .*would be deleted/).waitFor();
  expect(await preview.innerText()).toContain('newer/localhost:1');
  expect(await preview.innerText()).not.toContain('localhost-1');
  await dashboard.press('Cancel');
});

it.runIf(hasBrowser)('shows many apps in pages, and finds one by its host', async () => {
  await apply(...Array.from({ length: 101 }, (_, at) => redirecting(`site-${at}`)));
  const page = await dashboard.open('apps');
  await page.getByText('1–100 of 101').waitFor();
  await page.getByLabel('App or host').fill('site-99.test');
  await waitForCount(names(), 1);
  await page.getByLabel('App or host').fill('missing');
  await page.getByText('No app matches the search').waitFor();
});

it.runIf(hasBrowser)('reports a refused request, and does not present the missing data as good news', async () => {
  await applySites();
  const { page } = dashboard;
  const refuse = (url: RegExp) =>
    page.route(url, (route) => route.fulfill({ status: 403, json: { error: { message: 'this is refused' } } }));
  await refuse(/\/v1\/(certificate-status|problems)/);
  await dashboard.open('apps');
  await page.getByText('Cannot load the certificates. This is refused.').waitFor();
  await page.locator('#state', { hasText: 'Cannot load the problems' }).waitFor();
  await shows('blog', 'state', '1 of 1 up');
  await shows('blog', 'certificate', 'Unknown');
  await shows('blog', 'problems', 'Unknown');

  await refuse(/\/v1\/apps/);
  await dashboard.open('apps');
  await page.getByText('The data could not be loaded. This is refused.').waitFor();
  expect(await page.getByText('No apps yet').count()).toBe(0);
});

it.runIf(hasBrowser)('names a backend by its address on every page, and filters failures by it', async () => {
  // Unlike an IPv4 address, a host name cannot be read from the ID.
  const address = DOWN.replace('127.0.0.1', 'localhost');
  await apply({ app: 'wiki', hosts: ['127.0.0.1'], plainHttp: true, backends: [address] });
  dashboard.keepRequesting('/');
  const explain = `explain?url=http://127.0.0.1:${WEB_PORT}/`;
  for (const path of ['backends', 'map', `failures?backend=${address}`, 'events', explain, '']) {
    const page = await dashboard.open(path);
    const content = page.locator(path === '' ? '.chart-legend' : '.content');
    await content.filter({ hasText: address, hasNotText: address.replace(':', '-') }).waitFor();
  }
  await dashboard.page.getByText('A number counts several events').waitFor();
});
