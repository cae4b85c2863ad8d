/** Tests the pages Rate limits, Failed requests, and Clients and paths in a browser. */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { hasBrowser } from '../../harness/browser.ts';
import { Dashboard, waitForCount } from '../../harness/dashboard.ts';

const SECRET = 'sk_live_0123456789abcdef0123456789';
const MARKUP = '<img/src=x/onerror=alert(1)>';

const backend = createServer((request, response) =>
  request.url === '/reset' ? response.destroy() : response.writeHead(500).end(),
);
beforeAll(() => once(backend.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => backend.close().closeAllConnections());

function document(): object {
  const limited = (path: string, options: object) => ({
    match: { path },
    respond: { status: 200 },
    filters: [{ type: 'rate-limit', requests: 1, perMs: 86_400_000, ...options }],
  });
  const routes = [
    limited('/login', { name: 'login' }),
    limited('/api', { name: 'trial', key: 'header:x-api-key', mode: 'count' }),
    { match: { path: '/nowhere' }, pool: 'empty' },
    { pool: 'app' },
  ];
  const backends = [{ id: 'b1', address: `127.0.0.1:${(backend.address() as AddressInfo).port}` }];
  return {
    listeners: [{ name: 'web', port: 8080, protocol: 'http', accessLog: { sampleRatio: 1 }, routes }],
    pools: [{ name: 'app', health: { protocol: 'none' }, outlier: null, backends }, { name: 'empty' }],
  };
}

const dashboard = new Dashboard({ hasTokens: true, backends: 0, document });

async function send(path: string, headers: Record<string, string> = {}): Promise<void> {
  await (await fetch(`http://127.0.0.1:${dashboard.node.webPort}${path}`, { headers })).arrayBuffer();
}

/** Makes the page poll now, as it does when its tab becomes visible. */
const poll = () => dashboard.page.evaluate(`document.dispatchEvent(new Event('visibilitychange'))`);

/** Lists limited clients without whole API keys, and sorts and searches them. */
async function listLimitedClients(): Promise<void> {
  const page = await dashboard.open('limits', 'operator');
  await page.getByText('No client is being limited').waitFor();
  for (let sent = 0; sent < 3; sent++) await send('/login');
  for (let sent = 0; sent < 5; sent++) await send('/api', { 'x-api-key': SECRET });
  const table = page.getByRole('table', { name: 'Limited clients' });
  const counts = async () => (await table.locator('td.col-count').allTextContents()).join();
  await waitFor('the counts', async () => (await poll(), (await counts()) === '4,2'), { everyMs: 200 });
  const [first, second] = await table.locator('tbody tr').allTextContents();
  expect(first).toMatch(new RegExp(`sk_live_… ${hash('sha256', SECRET, 'hex').slice(0, 12)}trial.*Would (be|have)`));
  expect(second).toMatch(/127\.0\.0\.1login \/login.*Limited/);
  expect(await page.content()).not.toContain(SECRET.slice(8));
  await dashboard.expectAccessible();

  await table.getByRole('button', { name: 'Client' }).press('Enter');
  await waitFor('the order by client', async () => (await counts()) === '2,4');
  await page.getByRole('searchbox').fill('127.0.0');
  await waitForCount(page.locator('tbody tr'), 2);
  expect(await counts()).toBe('2');
}

/** Shows a viewer the totals of the limits, but no clients. */
async function showTotalsToViewer(): Promise<void> {
  const page = await dashboard.open('limits', 'viewer');
  await page.getByText('Clients are shown only to operators').waitFor();
  expect(await page.locator('td.col-count').allTextContents()).toEqual(['4', '2']);
}

/** Lists a block, and shows its reason as text. */
async function listBlockedClient(): Promise<void> {
  const body = { addresses: ['203.0.113.7'], ttlMs: 60_000, reason: MARKUP };
  await dashboard.call('POST', '/v1/blocks', { body });
  const page = await dashboard.open('limits', 'operator');
  const row = page.getByRole('table', { name: 'Blocked clients' }).locator('tbody tr', { hasText: '203.0.113.7' });
  expect(await row.textContent()).toContain(MARKUP);
  await dashboard.expectAccessible();
}

it.runIf(hasBrowser)('lists limited clients for an operator, and only their totals for a viewer', async () => {
  await listLimitedClients();
  await showTotalsToViewer();
  await listBlockedClient();
});

/** Finds a failed request by a pasted header line, and explains a missing ID. */
async function findFailedRequest(): Promise<void> {
  const page = await dashboard.open('failures', 'operator');
  await page.getByText('No failed requests since').waitFor();
  await send('/pay', { 'x-request-id': MARKUP });
  await send('/nowhere');
  await send('/reset');
  await page.getByRole('searchbox').fill(`  X-Request-Id: ${MARKUP} `);
  const found = page.getByRole('region', { name: 'The failed request' });
  expect(await found.textContent()).toMatch(
    /The backend itself responded with a 5xx status.*\/pay.*Wait for the response\d/,
  );
  expect(await found.textContent()).toContain(MARKUP);
  expect(await found.getByRole('link', { name: 'b1' }).getAttribute('href')).toContain('backend=app%2Fb1');

  await page.getByLabel('Pool').fill('empty');
  const missing = page.locator('.failures-missing');
  expect(await missing.textContent()).toMatch(/filters above also apply.*Only failures are kept.*last 10,000/);
  expect(page.url()).toContain('pool=empty');
}

/** Applies the filters of a link, and opens the details with the keyboard. */
async function filterFailedRequests(): Promise<void> {
  const page = await dashboard.open('failures?pool=app&backend=b1&host=127.0.0.1', 'operator');
  await waitForCount(page.locator('tbody tr'), 2);
  await dashboard.expectAccessible();
  await page.getByLabel('Until').fill('2020-01-31T22:00');
  await page.getByText('No failed request matches the filters').waitFor();
  await page.getByRole('button', { name: 'Clear filters' }).press('Enter');
  await waitForCount(page.locator('tbody tr'), 3);
  const row = page.getByRole('button', { name: '/nowhere' });
  for (const key of ['Tab', 'Tab', 'Enter']) await page.keyboard.press(key);
  expect(await page.getByRole('dialog').textContent()).toContain('The pool had no available backend');
  await dashboard.expectAccessible();
  await page.keyboard.press('Escape');
  await row.and(page.locator(':focus')).waitFor();
}

/** Holds the list while text is selected, the pointer is on it, or it is paused. */
async function holdFailedRequests(): Promise<void> {
  const page = await dashboard.open('failures', 'operator');
  const rows = page.locator('tbody tr');
  await waitForCount(rows, 3);
  const selection = `getSelection().selectAllChildren(document.querySelector('td.col-client'))`;
  const holds = [
    [() => page.evaluate(selection), () => page.evaluate('getSelection().empty()')],
    [() => rows.first().hover(), () => page.locator('h1').hover()],
    [() => page.getByRole('button', { name: 'Pause' }).click(), () => page.getByText('Show 1 new').click()],
  ] as const;
  for (const [round, [hold, release]] of holds.entries()) {
    await hold();
    await send('/more');
    await poll();
    await page.getByRole('button', { name: 'Show 1 new' }).waitFor();
    expect(await rows.count()).toBe(3 + round);
    await release();
    await waitForCount(rows, 4 + round);
  }
}

/** Shows a client's markup as text, filters by host, and links a failing path to its requests. */
async function followFailingPath(): Promise<void> {
  const client = connect(dashboard.node.webPort, '127.0.0.1');
  client.write('GET /<b>bold/17?secret HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n\r\n');
  await client.toArray();
  const page = await dashboard.open('busiest', 'operator');
  const failing = page.getByRole('table', { name: 'Most failing paths' }).locator('tbody tr');
  await failing.getByText('/nowhere').waitFor();
  await page.getByRole('table', { name: 'Busiest clients' }).getByText('127.0.0.1', { exact: true }).waitFor();
  await dashboard.expectAccessible();
  await failing.getByRole('link', { name: 'shop.test' }).click();
  await waitForCount(failing, 1);
  expect(await failing.textContent()).toContain('shop.test/<b>bold/*server-error');
  await failing.locator('.col-failed a').click();
  await page.getByRole('button', { name: '/<b>bold/17' }).waitFor();
  await waitForCount(page.locator('tbody tr'), 1);
}

it.runIf(hasBrowser)('finds, filters and holds failed requests, and reaches them from a failing path', async () => {
  await findFailedRequest();
  await filterFailedRequests();
  await holdFailedRequests();
  await followFailingPath();
});
