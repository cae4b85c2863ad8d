/** Tests the Certificates page with a real ACME server, and diffs and rollback in the history of the configuration. */
import { X509Certificate } from 'node:crypto';
import { Resolver } from 'node:dns/promises';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { hasBrowser } from '../../harness/browser.ts';
import { Dashboard, waitForCount } from '../../harness/dashboard.ts';
import { Pebble } from '../../harness/pebble.ts';

const DAY_MS = 86_400_000;
const MANY_NAMES = Array.from({ length: 300 }, (_, at) => `site-${at}.example.org`);

const root = await TestAuthority.create('Root CA');
const intermediate = await root.issueAuthority('Issuing CA');
const expiredIssuer = await root.issue('Old cross-signature', ['old.test'], new Date('2021-09-30T14:01:15Z'));
const ROUTES = [{ redirect: { host: 'www.example.com' } }];
const certificates = [
  { name: 'root', certPem: root.certPem },
  { name: 'wild', ...(await root.issue('', ['*.example.com', '127.0.0.1', '::1'], new Date('2051-04-12T23:30:00Z'))) },
  { name: 'many', ...(await root.issue('many', MANY_NAMES, new Date('2049-12-04T00:00:00Z'))) },
  { name: 'soon', ...(await root.issue('soon.test', undefined, new Date(Date.now() + 3.5 * DAY_MS))) },
  { name: 'bare', ...(await intermediate.issue('bare.test')) },
  await root
    .issue('chain.test')
    .then((pair) => ({ name: 'chain', ...pair, certPem: `${pair.certPem}\n${expiredIssuer.certPem}` })),
];
const tls = { certificates: ['wild', 'soon', 'bare', 'chain'], clientCa: 'root' };

const pebble = new Pebble();
const dashboard = new Dashboard({
  hasTokens: true,
  backends: 0,
  env: { FLOTILLA_CLUSTER_SECRET: 'a secret that encrypts the keys of this test' },
  document: {
    listeners: [
      { name: 'web', port: 8080, protocol: 'http', routes: ROUTES },
      { name: 'secure', port: 8081, protocol: 'https', tls, routes: ROUTES },
    ],
    pools: [{ name: 'api', health: { protocol: 'none' }, backends: [{ id: 'b1', address: '127.0.0.1:9' }] }],
    certificates,
    steering: {
      dns: { port: 8082, zones: [{ name: 'acme.test', records: [{ name: 'auto', values: ['127.0.0.1'] }] }] },
    },
  },
});
beforeAll(() => (hasBrowser ? pebble.start({}) : undefined));
afterAll(() => pebble.close());
beforeEach(() => dashboard.restoreConfigAfterTest());

async function write(method: string, path: string, body: object): Promise<number> {
  const response = await dashboard.call(method, path, { body });
  expect(response.status, JSON.stringify(response.body)).toBe(200);
  return response.body.revision;
}

const row = (name: string) => dashboard.page.locator(`tr[data-key="${name}"]`);
const shows = (name: string, text: string | RegExp) => row(name).filter({ hasText: text }).waitFor();
const order = () => dashboard.page.locator('td.col-name button').allTextContents();
const inDialog = (text: string | RegExp) => dashboard.page.getByRole('dialog').filter({ hasText: text }).waitFor();
const click = (name: string) => dashboard.page.getByRole('button', { name, exact: true }).click();
const weight = async () => (await dashboard.call('GET', '/v1/pools/api/backends/b1')).body.weight;

it.runIf(hasBrowser)('lists the most urgent first, and shows and sorts dates alike in every time zone', async () => {
  const session = await dashboard.page.context().newCDPSession(dashboard.page);
  await session.send('Emulation.setTimezoneOverride', { timezoneId: 'Pacific/Kiritimati' });
  const page = await dashboard.open('certificates', 'viewer');
  await shows('chain', /Expired.*because of Old cross-signature.*2021-09-30/);
  await shows('soon', /Expires soon.*in 3 days.*Manual.*listener secure/);
  await shows('bare', /from Issuing CA.*Incomplete chain/);
  await shows('wild', /\*\.example\.com.*127\.0\.0\.1 and 1 more.*Valid.*2051-04-12/);
  await shows('many', /and 298 more.*Not used/);
  await shows('root', /CA.*Root CA.*listener secure/);
  expect(await order()).toEqual(['chain', 'soon', 'bare', 'many', 'wild', 'root']);
  await click('Expiry');
  await waitFor('the order by date', async () => (await order()).join() === 'chain,soon,many,wild,bare,root');

  await write('PUT', '/v1/certificates/issuing', { certPem: intermediate.certPem });
  await shows('bare', 'Valid');
  expect(await page.getByText('intermediate missing').count()).toBe(0);
});

it.runIf(hasBrowser)('finds a certificate by a host name and opens its details with the keyboard', async () => {
  const page = await dashboard.open('certificates?q=site-277.example.org', 'viewer');
  await shows('many', 'site-277.example.org');
  await page.keyboard.press('/');
  await page.keyboard.press('Control+A');
  await page.keyboard.type('shop.example.com');
  await waitFor('the wildcard', async () => (await order()).join() === 'wild');
  while ((await page.locator('td.col-name button:focus').count()) === 0) await page.keyboard.press('Tab');
  await page.keyboard.press('Enter');
  await inDialog(/2051-04-12 23:30:00 UTC.*3 names.*::1.*No subject/);
  await inDialog(new X509Certificate(certificates[1]!.certPem).fingerprint256);
  await dashboard.expectAccessible();
  await page.keyboard.press('Escape');
  await page.locator('td.col-name button:focus').waitFor();
});

it.runIf(hasBrowser)('follows ACME orders and their errors, and lets only an admin renew', async () => {
  const { webPort } = dashboard.node;
  pebble.targets = [webPort];
  const resolver = new Resolver({ timeout: 500, tries: 1 });
  resolver.setServers([`127.0.0.1:${webPort + 2}`]);
  await waitFor('the DNS server', () => resolver.resolve4('auto.acme.test'));
  await write('PUT', '/v1/certificates/pebble', { certPem: pebble.caPem });
  for (const name of ['auto', 'unknown']) {
    const acme = { domains: [`${name}.acme.test`], directory: pebble.directory, ca: 'pebble' };
    await write('PUT', `/v1/certificates/${name}?wait=commit`, { acme });
  }
  const page = await dashboard.open('certificates', 'operator');
  await shows('auto', /from Pebble.*auto\.acme\.test.*Valid.*Automaticin \d+ /);
  await shows('unknown', /Cannot be obtained.*cannot validate unknown\.acme\.test.*Failingnext attempt \d/);
  expect(await page.getByRole('button', { name: 'Renew now' }).count()).toBe(0);

  await dashboard.open('certificates');
  const issued = async () => (await dashboard.call('GET', '/v1/certificate-status/auto/chain')).body.items[0];
  const first = await issued();
  await shows('auto', 'Renew now');
  await dashboard.expectAccessible();
  await click('Renew now: auto');
  await dashboard.press('Renew');
  await dashboard.notification('The renewal of auto is requested').waitFor();
  await waitFor('another certificate', async () => (await issued()).fingerprint !== first.fingerprint);
  await row('auto')
    .locator(`.col-expiry time[datetime="${(await issued()).validTo}"]`)
    .waitFor();
});

it.runIf(hasBrowser)('shows a revision, rolls back to an earlier one, and undoes that', async () => {
  const previous = await write('PATCH', '/v1/pools/api/backends/b1', { weight: 50 });
  const revision = await write('PATCH', '/v1/pools/api/backends/b1', { weight: 7 });
  const page = await dashboard.open(`config?back=${previous}`, 'viewer');
  await click(`Show revision ${revision}`);
  await inDialog('pools.api.backends.b1.weight 50 → 7');
  expect(await page.locator('#revisions').getByText('Roll back').count()).toBe(0);

  await dashboard.open(`config?back=${previous}`);
  await inDialog('pools.api.backends.b1.weight 7 → 50');
  expect(page.url()).not.toContain('back=');
  await dashboard.press('Roll back');
  await waitFor('the previous weight', async () => (await weight()) === 50);
  await dashboard.undo(`Rolled back to revision ${previous}`);
  await waitFor('the newer weight', async () => (await weight()) === 7);
});

it.runIf(hasBrowser)(
  'tells apart certificates with equal names and dates, and keeps a renewed one in a rollback',
  async () => {
    const [one, two] = [await root.issue('shop.test'), await root.issue('shop.test')];
    const previous = await write('PUT', '/v1/certificates/shop', one);
    await write('PATCH', '/v1/pools/api/backends/b1', { weight: 8 });
    const revision = await write('PUT', '/v1/certificates/shop', two);
    const page = await dashboard.open('config');
    await click(`Show revision ${revision}`);
    for (const [tag, { certPem }] of [
      ['del', one],
      ['ins', two],
    ] as const) {
      const id = new X509Certificate(certPem).fingerprint256.slice(0, 11);
      await page
        .locator(`dialog ${tag}`, { hasText: `shop.test, valid 2020-01-01 to 2120-01-01, SHA-256 ${id}` })
        .waitFor();
    }
    await inDialog('private key changed');
    await dashboard.expectAccessible();
    await dashboard.press('Close');

    await click(`Roll back to revision ${previous}`);
    await waitForCount(page.locator('dialog .diff-changes > li'), 1);
    await dashboard.press('Roll back');
    await waitFor('the previous weight', async () => (await weight()) !== 8);
    expect((await dashboard.call('GET', '/v1/certificates/shop')).body.certPem).toBe(two.certPem);
  },
);
