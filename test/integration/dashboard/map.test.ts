/** Tests the map and the Explain page in a browser, with a real node, traffic and a Docker engine. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { afterAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { container, EngineServer } from '@flotilla/controlplane/testing';
import { hasBrowser } from '../../harness/browser.ts';
import { TEST_HEALTH } from '../../harness/cluster.ts';
import { Dashboard, waitForCount } from '../../harness/dashboard.ts';

const LONG_HOST = `${'a-very-long-label-'.repeat(3)}x.${'and-another-one-'.repeat(3)}x.example.com`;
const ROUTES = [
  {
    match: { pathPrefix: '/status' },
    filters: [
      { type: 'cors', origins: ['https://app.example.com'] },
      { type: 'deny', when: { method: 'POST' } },
    ],
    respond: { status: 418, body: 'ok' },
  },
  { match: { pathPrefix: '/old' }, redirect: { scheme: 'https', path: '/new', status: 301 } },
  { match: { pathPrefix: '/api' }, pool: 'api', split: [{ pool: 'canary', weight: 10 }] },
  { match: { pathPrefix: '/broken' }, respond: { status: 503 } },
  { match: { host: LONG_HOST, pathRegex: '^/a&b=[#?%"<i>]+/\\d+$' }, pool: 'api' },
];
const WEB = { name: 'web', port: 8080, protocol: 'http', filters: [{ type: 'compress' }], routes: ROUTES };

const engine = new EngineServer();
await engine.start();
afterAll(() => engine.dispose());

const dashboard = new Dashboard({
  hasTokens: true,
  backends: 2,
  settings: { dockerSocket: engine.socketPath },
  document: (threads) => {
    const backends = threads.map(({ id, port }) => ({ id, address: `127.0.0.1:${port}` }));
    return {
      listeners: [WEB],
      pools: [
        { name: 'api', health: TEST_HEALTH, affinity: { type: 'header', name: 'x-user' }, backends },
        { name: 'canary', health: TEST_HEALTH, backends: backends.slice(1) },
        { name: 'spare', backends: [] },
      ],
    };
  },
});
beforeEach(() => dashboard.waitForVerdicts());

const box = (id: string) => dashboard.page.locator(`button[data-id="${id}"]`);
const route = (text: string) => dashboard.page.locator('button.map-route', { hasText: text });
const details = () => dashboard.page.getByRole('region', { name: 'Details' });
const trace = (text: string | RegExp) => dashboard.page.locator('.map-trace', { hasText: text });
const litTitles = () => dashboard.page.locator('button.map-lit .map-title').allInnerTexts();

const putListener = (body: { name: string } & Record<string, unknown>) =>
  dashboard.call('PUT', `/v1/listeners/${body.name}?force=true`, { body });

it.runIf(hasBrowser)('explains routes, filters and the backend of a client, and links to the map', async () => {
  const page = await dashboard.open('explain?listener=web&url=/status', 'viewer');
  const lines = page.locator('.explain-summary [role="status"] > p');
  const explain = async (url: string | null, firstLine: string): Promise<string[]> => {
    if (url !== null) await page.getByLabel('URL or path').fill(url);
    if (url !== null) await page.getByRole('button', { name: 'Explain' }).click();
    await lines.filter({ hasText: firstLine }).waitFor();
    return (await lines.allTextContents()).slice(1);
  };
  expect(await explain(null, 'Route 1 matches.')).toEqual([
    'Filters, in order: compress (listener), cors (route).',
    'Skipped because their conditions do not match: deny (route).',
    'The node responds with status 418, without contacting a backend.',
  ]);
  expect(await explain('/old', 'Route 2 matches.')).toEqual([
    'Filters, in order: compress (listener).',
    'The node redirects with status 301: scheme https, path /new',
  ]);
  expect(await explain('/old/..%2fstatus', 'The path is ambiguous')).toEqual([]);
  await page.getByLabel('Headers').fill('x-user alice');
  await page.getByRole('button', { name: 'Explain' }).click();
  await page.getByRole('alert').filter({ hasText: 'is not a header' }).waitFor();
  await page.getByLabel('Headers').fill('x-user: alice');
  await explain('/api', 'Route 3 matches.');
  // The header makes the client sticky, so it reaches only one pool of the split.
  await page.getByRole('heading', { name: /^Pool api: b\d$/ }).waitFor();
  expect(page.url()).not.toContain('alice');
  expect(await page.getByRole('alert').count()).toBe(0);
  await dashboard.expectAccessible();

  await page.getByRole('link', { name: 'Show on the map' }).click();
  await details().getByRole('heading', { name: 'route /api*' }).waitFor();
  expect(await details().getByRole('link').allInnerTexts()).toEqual(['Routes', 'Explain']);
});

it.runIf(hasBrowser)('is operated with the keyboard alone, as one tab stop', async () => {
  const page = await dashboard.open('map');
  await box('listener:web').waitFor();
  await page.keyboard.press('/');
  await page.keyboard.type('canary');
  await waitForCount(page.locator('button.map-route'), 1);
  const focusAfter = async (...keys: string[]) => {
    for (const key of keys) await page.keyboard.press(key);
    return page.locator(':focus').getAttribute('data-id');
  };
  // The grouping, the checkbox and "Show all" come before the map.
  expect(await focusAfter('Tab', 'Tab', 'Tab', 'Tab')).toBe('listener:web');
  expect(await focusAfter('ArrowLeft')).toBe('port:web');
  expect(await focusAfter(...Array<string>(5).fill('ArrowRight'), 'Enter')).toBe('backend:canary/b2');
  await details().getByRole('heading', { name: 'backend b2' }).waitFor();
  expect(await litTitles()).toEqual(['*:8080', 'web', '/api*', 'canary', 'b2']);
  expect(await page.locator('.map-box[tabindex="0"]').count()).toBe(1);
  expect(await focusAfter('Tab', 'Escape')).toBe('backend:canary/b2');
  await waitForCount(details(), 0);
});

it.runIf(hasBrowser)(
  'shows traffic, errors and owners, and keeps the selection and the layout in updates',
  async () => {
    const { cluster } = dashboard;
    const page = await dashboard.open('map');
    await route(LONG_HOST).click();
    // The link to a route with special characters survives a reload.
    await page.reload();
    await details().getByRole('heading', { name: '^/a&b=[#?%"<i>]+/\\d+$' }).waitFor();
    expect(await details().getByRole('link', { name: 'Failed requests' }).count()).toBe(1);
    expect(await box('pool:spare').innerText()).toContain('no route');
    const geometry = () => page.locator('.map-box').evaluateAll((all) => all.map((item) => item.getAttribute('style')));
    const before = await geometry();
    for (const path of ['/broken', '/api']) dashboard.keepRequesting(path);
    dashboard.keepRequesting('/status', 'POST');
    await route('/broken').filter({ hasText: '100 %' }).waitFor();
    const stopped = page.locator('.map-filters', { hasText: 'stopped' });
    await stopped.filter({ hasText: /status.*100 % stopped/ }).waitFor();
    expect(await stopped.count()).toBe(1);
    expect(await page.locator('.map-edge[data-id^="listener:web"] .map-errors').count()).toBe(1);
    expect(await geometry()).toEqual(before);
    expect(await route(LONG_HOST).getAttribute('aria-pressed')).toBe('true');
    const overflowing = await page
      .locator('.map-line')
      .evaluateAll((all) => all.filter((line) => line.scrollWidth > line.clientWidth).map((line) => line.textContent));
    expect(overflowing).toEqual([]);
    await dashboard.expectAccessible();

    const labels = { pool: 'app', port: String(cluster.backends[0]!.port), listener: 'web', host: 'app.example.com' };
    const NetworkSettings = { Networks: { front: { IPAddress: '127.0.0.1' } } };
    engine.put(container(2, labels, { NetworkSettings }), 'start');
    await route('app.example.com').filter({ hasText: 'Docker' }).click();
    await details().filter({ hasText: 'Docker: containers of app' }).waitFor();
  },
);

it.runIf(hasBrowser)('follows a URL with a port offset, also into a closed group after a change', async () => {
  const { node } = dashboard;
  const page = await dashboard.open('map');
  const url = page.getByLabel('Follow a URL');
  await url.fill(`http://127.0.0.1:${node.webPort}/api/orders?id=7`);
  await trace('Pool canary (10 % of the requests)').waitFor();
  expect((await litTitles()).sort()).toEqual(['*:8080', '/api*', 'api', 'b1', 'b2', 'b2', 'canary', 'web']);
  expect(await box('backend:api/b1').locator('.map-mark').innerText()).toBe('50 %');
  await url.fill('localhost:8080/status');
  await trace('Skipped because their conditions do not match: deny').waitFor();
  await url.fill('https://localhost:8080/');
  await trace('Listener web on port 8080 expects http, not https.').waitFor();
  await url.fill('bücher.example:8080/p3/x');
  await trace('No route matches.').waitFor();

  const more = Array.from({ length: 400 }, (_, index) => ({
    match: { host: index < 396 ? `h${index >> 2}.example` : 'xn--bcher-kva.example', pathPrefix: `/p${index % 4}` },
    pool: 'canary',
  }));
  onTestFinished(async () => expect((await putListener(WEB)).status).toBe(200));
  expect((await putListener({ ...WEB, routes: [...ROUTES, ...more] })).status).toBe(200);
  await trace(/Route 40\d matches/).waitFor();
  expect(await litTitles()).toEqual(['*:8080', 'web', 'xn--bcher-kva.example/p3*', 'canary', 'b2']);
  expect(await page.locator('.map-box').count()).toBeLessThan(50);
  await route('h1.example').click();
  await route('h1.example/p2*').waitFor();
  await route('more routes').click();
  await route('h25.example').waitFor();
});

it.runIf(hasBrowser)('shows one path on a phone, and a listener whose port is in use', async () => {
  const { page, node } = dashboard;
  const squatter = createServer();
  await once(squatter.listen(node.webPort + 1, '127.0.0.1'), 'listening');
  onTestFinished(() => void squatter.close());
  const port = WEB.port + 1;
  const { body } = await putListener({ ...WEB, name: 'blocked', port, routes: [{ pool: 'api' }] });
  onTestFinished(async () => expect((await dashboard.call('DELETE', '/v1/listeners/blocked')).status).toBe(200));
  expect(body.error.code).toBe('NOT_SERVED');
  await page.setViewportSize({ width: 390, height: 800 });
  await dashboard.open('map?listener=blocked');
  await details().filter({ hasText: 'n1 cannot open port' }).waitFor();
  expect(await page.locator('.map-path .map-title').allInnerTexts()).toEqual([
    `*:${port}`,
    'blocked',
    'All requests',
    'api',
    'b1',
    'b2',
  ]);
  await page.getByRole('button', { name: '1 more Listeners' }).click();
  await box('listener:web').click();
  await box('port:web').waitFor();
  expect(await box('listener:blocked').count()).toBe(0);
});
