/** Tests the dashboard's tables of backends, routes and sessions, with real traffic and a Docker provider. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { container, EngineServer } from '@flotilla/controlplane/testing';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { hasBrowser } from '../../harness/browser.ts';
import { TEST_HEALTH } from '../../harness/cluster.ts';
import { Dashboard, waitForCount } from '../../harness/dashboard.ts';
import { pinSessions } from '../../harness/pin-sessions.ts';

const SLOW_MS = 300;
const HEADER = 'x-user';
/** Characters with a meaning in URLs, HTML or regular expressions. */
const ODD_KEY = 'a/b?c#%2f<i>&';
const ODD_PATTERN = '^/(a|b)+/<i>[&#%?]';
const LONG_NAME = `a${'-long-name'.repeat(6)}`;

/** Responds slowly, and to `/slow/hold` never. */
const slowServer = createServer(({ url }, response) => {
  if (url !== '/slow/hold') setTimeout(() => response.end(), url === '/ready' ? 0 : SLOW_MS);
});
await once(slowServer.listen(0, '127.0.0.1'), 'listening');
const slowPort = (slowServer.address() as AddressInfo).port;
const [closedPort] = await freePorts(1);
const engine = new EngineServer();
await engine.start();
afterAll(async () => {
  slowServer.close().closeAllConnections();
  await engine.dispose();
});

const backend = (id: string, port: number | undefined) => ({ id, address: `127.0.0.1:${port}` });
const dashboard = new Dashboard({
  hasTokens: true,
  backends: 2,
  settings: { dockerSocket: engine.socketPath },
  document: ([first, second]) => ({
    listeners: [
      {
        name: 'web',
        port: 8080,
        protocol: 'http',
        routes: [
          { match: { host: 'old.test' }, redirect: { host: 'new.test', status: 301 } },
          { match: { pathRegex: ODD_PATTERN }, filters: [{ type: 'compress' }], respond: { status: 418 } },
          { match: { pathPrefix: '/slow' }, pool: 'slow' },
          { match: { pathPrefix: '/broken' }, pool: 'empty' },
          { match: { host: `${LONG_NAME}.test` }, pool: 'api', split: [{ pool: LONG_NAME, weight: 10 }] },
          { pool: 'api' },
        ],
      },
    ],
    pools: [
      {
        name: 'api',
        affinity: { type: 'header', name: HEADER },
        backends: [backend('b2', first!.port), backend('b10', second!.port)],
      },
      {
        name: 'slow',
        upstream: { maxConnections: 1, maxConnectionsScope: 'node', queueTimeoutMs: 60_000 },
        backends: [backend('s1', slowPort)],
      },
      { name: LONG_NAME, backends: [backend(LONG_NAME, closedPort)] },
      { name: 'empty' },
    ].map((pool) => ({ ...pool, health: TEST_HEALTH })),
  }),
});

const rows = (table: string) => dashboard.page.locator(`#${table} tbody tr`);
const row = (key: string) => dashboard.page.locator(`tr[data-key="${key}"]`);
const keys = (table: string) => rows(table).evaluateAll((all) => all.map((item) => item.getAttribute('data-key')));
const sortBy = (table: string, title: string) =>
  dashboard.page.locator(`#${table} thead`).getByRole('button', { name: title }).click();
const dialog = (text: string) => dashboard.page.getByRole('dialog').filter({ hasText: text });
const stored = async (pool: string, id: string) =>
  (await dashboard.call('GET', `/v1/pools/${pool}/backends/${id}`)).body;

const pin = (users: readonly string[]) =>
  pinSessions({ webPort: dashboard.node.webPort, call: dashboard.call }, HEADER, users);

async function send(path: string, signal: AbortSignal): Promise<void> {
  await (await fetch(`http://127.0.0.1:${dashboard.node.webPort}${path}`, { signal })).arrayBuffer();
}

/** Changes the weight of a backend through the API, and waits until the page has polled it. */
async function changeElsewhere(weight: number): Promise<void> {
  await dashboard.call('PATCH', '/v1/pools/slow/backends/s1', { body: { weight } });
  // The page polls at once when its tab becomes visible, which saves waiting for the interval.
  await dashboard.page.evaluate(`document.dispatchEvent(new Event('visibilitychange'))`);
  const field = dashboard.page.getByLabel('Weight of slow/s1');
  await waitFor('the next poll', async () => (await field.inputValue()) === `${weight}`);
}

async function expectNoSidewaysScrolling(): Promise<void> {
  expect(dashboard.page.viewportSize()?.width).toBe(1280);
  const hidden = await dashboard.page
    .locator('main, main .scroll')
    .evaluateAll((all) => all.map(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth));
  expect(Math.max(...hidden)).toBe(0);
}

describe.runIf(hasBrowser)('tables', () => {
  beforeAll(() => dashboard.waitForVerdicts());

  it('finds the slowest backend, the failing route and the queue by sorting', async () => {
    const waitForFirst = (table: string, text: string) =>
      waitFor(`${text} to be first`, async () => (await rows(table).first().textContent())?.includes(text));
    for (const path of ['/', '/broken']) dashboard.keepRequesting(path);
    const slowRequests = dashboard.keepRequesting('/slow');
    const page = await dashboard.open('backends');
    await waitForFirst('backends', 'down');
    await sortBy('backends', 'p50');
    // The text of another row can contain "s1", because its cells are joined without spaces.
    await waitFor('the slow backend to be first', async () => (await keys('backends'))[0] === 'slow/s1');
    // In the first figures, other backends may have no responses either.
    await waitFor('the backend without responses to be last', async () =>
      (await keys('backends')).at(-1)?.includes(LONG_NAME),
    );
    await slowRequests.stop();
    await expectNoSidewaysScrolling();
    await dashboard.expectAccessible();

    const holding = new AbortController();
    const held = Promise.allSettled([1, 2, 3].map(() => send('/slow/hold', holding.signal)));
    await page.getByRole('link', { name: 'Routes' }).click();
    await sortBy('routes', 'Errors/s');
    await waitForFirst('routes', '/broken*');
    expect(await rows('routes').first().locator('.col-target').textContent()).toContain('no backends');
    const failures = await rows('routes').first().locator('.col-errors a').getAttribute('href');
    expect(failures).toBe('#/failures?path=%2Fbroken&pool=empty');
    await sortBy('routes', 'Queue');
    await rows('routes').first().filter({ hasText: '/slow*' }).locator('.col-queued', { hasText: /^2$/ }).waitFor();
    await expectNoSidewaysScrolling();
    await page.goto(`http://${dashboard.node.api}/#/backends?sort=-queued`);
    await rows('backends').first().filter({ hasText: 's1' }).locator('.col-queued', { hasText: '2 shared' }).waitFor();
    await rows('backends').first().locator('.col-open', { hasText: /^1$/ }).waitFor();
    await page.goto(`http://${dashboard.node.api}/#/explain?url=/slow`);
    await page.getByText('Queue on all nodes: 2 requests').waitFor();
    await page.locator('.col-open', { hasText: /^1$/ }).waitFor();
    holding.abort();
    await held;
  });

  it('keeps the search, the order, selected text and a weight that is being typed while polling', async () => {
    const page = await dashboard.open('backends?sort=backend&q=127.0.0.1');
    await waitForCount(rows('backends'), 4);
    expect((await keys('backends')).slice(1)).toEqual(['api/b2', 'api/b10', 'slow/s1']);
    await row('api/b2').locator('small').first().selectText();
    await changeElsewhere(99);
    expect(await page.evaluate('getSelection().toString()')).toContain('127.0.0.1:');

    // The heaviest backend must wait for its move to the top, and half of a number must not be saved.
    await sortBy('backends', 'Weight');
    const field = page.getByLabel('Weight of api/b10');
    await field.fill('1');
    await changeElsewhere(500);
    expect((await keys('backends')).at(-1)).toBe('slow/s1');
    await page.keyboard.type('7');
    expect((await stored('api', 'b10')).weight).toBe(100);
    await page.keyboard.press('Enter');
    await dashboard.notification('api/b10: weight 100 → 17').waitFor();
    expect((await stored('api', 'b10')).weight).toBe(17);
    await dashboard.undo('api/b10: weight');
    await dashboard.notification('api/b10 has weight 100 again').waitFor();
    expect((await stored('api', 'b10')).weight).toBe(100);
    expect(page.url()).toContain('sort=-weight&q=127.0.0.1');
  });

  it('reports an empty or invalid weight, and warns before the last backend of a pool gets weight 0', async () => {
    const page = await dashboard.open('backends?pool=slow', 'operator');
    const field = page.getByLabel('Weight of slow/s1');
    const before = await field.inputValue();
    for (const text of ['', '1001', '1.5']) {
      await field.fill(text);
      await field.press('Enter');
      await field.blur();
      await dashboard.notification('Enter an integer from 0 to 1000').getByRole('button').click();
      await waitFor('the previous weight', async () => (await field.inputValue()) === before);
    }
    await field.fill('0');
    await field.press('Enter');
    await dialog('No other backend in pool slow is available. New requests will fail with 503.').waitFor();
    await dashboard.press('Cancel');
    await waitFor('the previous weight', async () => (await field.inputValue()) === before);
    expect(await page.locator('.notification').count()).toBe(0);
  });

  it('drains a backend, undoes that and opens its details with the keyboard only', async () => {
    const page = await dashboard.open('backends', 'operator');
    const { keyboard } = page;
    const tabTo = async (name: string) => {
      const target = page.getByLabel(name, { exact: true }).or(page.getByRole('button', { name, exact: true }));
      await target.waitFor();
      await waitFor(
        `the focus on ${name}`,
        async () => {
          await keyboard.press('Tab');
          return target.evaluate((element) => element.matches(':focus'));
        },
        { everyMs: 1 },
      );
    };
    await keyboard.press('/');
    await keyboard.type('API/b2');
    await waitForCount(rows('backends'), 1);
    await tabTo('b2');
    await keyboard.press('Enter');
    await dialog('Health checks')
      .locator('tbody tr', { hasText: /n1.*up/ })
      .waitFor();
    expect(await dialog('api/b2').getByRole('link', { name: 'Charts' }).getAttribute('href')).toBe(
      '#/?backend=api%2Fb2',
    );
    await dashboard.expectAccessible();
    await keyboard.press('Escape');

    await tabTo('State of api/b2');
    await keyboard.press('ArrowDown');
    await dialog('from existing sticky sessions.1 backend remains: b10.').waitFor();
    await tabTo('Drain');
    await keyboard.press('Enter');
    await row('api/b2').locator('.badge', { hasText: 'draining' }).waitFor();
    await tabTo('Undo');
    await keyboard.press('Enter');
    await dashboard.notification('api/b2 is enabled again').waitFor();
    expect((await stored('api', 'b2')).state).toBe('enabled');
  });

  it('refuses a drain or an undo that a change by another user has made harmful', async () => {
    await dashboard.restoreConfigAfterTest();
    const page = await dashboard.open('backends?pool=api', 'operator');
    const setState = (id: string, state: string) =>
      dashboard.call('PATCH', `/v1/pools/api/backends/${id}`, { body: { state } });
    await page.getByLabel('State of api/b2').selectOption('draining');
    await dialog('1 backend remains: b10.').waitFor();
    await setState('b10', 'maintenance');
    await dashboard.press('Drain');
    await dashboard.notification('api/b2 is now the last available backend').waitFor();
    expect((await stored('api', 'b2')).state).toBe('enabled');

    await page.getByLabel('State of api/b2').selectOption('draining');
    await dialog('New requests will fail with 503').waitFor();
    await dashboard.press('Drain');
    await page.locator('#state', { hasText: 'No backend of pool api is in service' }).waitFor();
    await setState('b2', 'maintenance');
    await dashboard.undo('api/b2 is draining');
    await dashboard.notification('has since been changed to maintenance').waitFor();
    expect((await stored('api', 'b2')).state).toBe('maintenance');
  });

  it('shows a viewer what is down, without controls or links that need a higher role', async () => {
    await pin(['alice']);
    const page = await dashboard.open('backends?show=down', 'viewer');
    await row('empty').filter({ hasText: 'no backends' }).waitFor();
    expect(await keys('backends')).toEqual([`${LONG_NAME}/${LONG_NAME}`]);
    expect(await page.locator('tbody :is(input, select), a[href*="failures"]').count()).toBe(0);
    await page.getByRole('link', { name: 'Sessions' }).click();
    await row('api/alice').waitFor();
    expect(await page.getByRole('button', { name: 'Remove' }).count()).toBe(0);
  });

  it('finds and removes sessions, also with special characters, and keeps their keys out of the URL', async () => {
    await pin(['alice', 'bob', ODD_KEY]);
    const page = await dashboard.open('sessions', 'operator');
    await waitForCount(rows('sessions'), 3);
    await dashboard.expectAccessible();
    const find = async (key: string) => {
      await page.getByLabel('Session key').fill(key);
      await page.keyboard.press('Enter');
    };
    await find('nobody');
    await page.getByText('Pool api has no such session').waitFor();
    await find('..');
    await page.getByText('This key cannot be looked up').waitFor();
    await find(ODD_KEY);
    await rows('sessions').filter({ hasText: ODD_KEY }).getByRole('button', { name: 'Remove' }).click();
    expect(new URL(page.url()).hash).toBe('#/sessions');
    await dashboard.press('Remove');
    await waitForCount(rows('sessions'), 2);
    await page.getByRole('button', { name: 'Remove all' }).click();
    await dialog('All clients of pool api').waitFor();
    await dashboard.press('Remove all');
    await page.getByText('No sessions', { exact: true }).waitFor();
  });

  it('shows the owners of routes and backends, rejected objects, a failing provider and a bind error', async () => {
    const address = { NetworkSettings: { Networks: { front: { IPAddress: '127.0.0.1' } } } };
    engine.put(container(1, { host: 'app.test', port: `${slowPort}` }, address), 'start');
    engine.put(container(2, { hots: 'typo.test' }, address), 'start');
    await waitFor('the container', async () => (await dashboard.call('GET', '/v1/pools/app')).status === 200);
    await engine.stop();
    onTestFinished(async () => {
      engine.containers = [];
      await engine.start();
      expect((await dashboard.call('DELETE', '/v1/listeners/taken')).status).toBe(200);
      const backends = async () => (await dashboard.call('GET', '/v1/pools/app/backends')).body.items;
      await waitFor('the backend of the container to be removed', async () => (await backends()).length === 0);
    });
    const taken = { port: 8080 + slowPort - dashboard.node.webPort, protocol: 'tcp', routes: [{ pool: 'api' }] };
    await dashboard.call('PUT', '/v1/listeners/taken?force=true', { body: taken });
    await waitFor('the error', async () => (await dashboard.call('GET', '/v1/providers')).body.items[0].error !== '');

    const page = await dashboard.open('routes');
    await page.locator('#providers', { hasText: 'Docker is failing on n1' }).waitFor();
    await rows('rejections')
      .filter({ hasText: /c2.*flotilla\.hots/ })
      .waitFor();
    await rows('listeners')
      .first()
      .filter({ hasText: `n1 cannot open port ${slowPort}` })
      .waitFor();
    await dashboard.expectAccessible();

    await page.getByRole('searchbox').fill(ODD_PATTERN);
    await waitForCount(rows('routes'), 1);
    expect(await rows('routes').textContent()).toContain(`2~ ${ODD_PATTERN}webcompressrespond 418`);
    await page.getByRole('searchbox').fill('');
    await page.getByLabel('Owner', { exact: true }).selectOption('Docker');
    await waitForCount(rows('routes'), 1);
    await rows('routes').filter({ hasText: 'app.test' }).locator('.col-target a').click();
    await rows('backends').filter({ hasText: 'Docker' }).getByRole('spinbutton').fill('5');
    await page.keyboard.press('Tab');
    await dashboard.notification('weight 100 → 5').waitFor();
    await page.goBack();
    await waitForCount(rows('routes'), 1);
  });
});
