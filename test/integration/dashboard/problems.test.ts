/** Tests that the banner, the map and the events tell the same about a failing site, and what the editor says about apps. */
import { expect, it } from 'vitest';
import { freePorts } from '@flotilla/shared/testing';
import { hasBrowser } from '../../harness/browser.ts';
import { WEB_PORT } from '../../harness/cluster.ts';
import { Dashboard } from '../../harness/dashboard.ts';

const dashboard = new Dashboard({ backends: 1 });
const SLOW = { timeout: 90_000 };

it.runIf(hasBrowser)(
  'leads from a failing site to its requests, and shows it on the map and among the events',
  async () => {
    await dashboard.restoreConfigAfterTest();
    const routes = [{ match: { host: '127.0.0.1' }, pool: 'shop' }];
    await dashboard.replaceConfig({
      listeners: [{ name: 'web', port: WEB_PORT, protocol: 'http', routes }],
      pools: [{ name: 'shop', backends: [`127.0.0.1:${(await freePorts(1))[0]}`] }],
    });
    dashboard.keepRequesting('/cart');
    const page = await dashboard.open('');
    const link = page.locator('#state').getByRole('link', { name: 'flotilla failures --host 127.0.0.1' });
    await link.waitFor(SLOW);
    await dashboard.expectAccessible();
    await link.click();
    await page.locator('main', { hasText: '/cart' }).waitFor();
    expect(await page.getByLabel('Host').inputValue()).toBe('127.0.0.1');

    await dashboard.open('map');
    await page.locator('main', { hasText: 'clients fail' }).waitFor();

    await dashboard.open('events?show=problems');
    await page.locator('.events li', { hasText: /Requests to 127.0.0.1 fail.*critical, ongoing/ }).waitFor(SLOW);
    await page.getByLabel('Filter events').selectOption('Everything');
    await page.locator('.events li', { hasText: 'pool shop added' }).waitFor();
    expect(await page.locator('.events li', { hasText: 'pool shop added' }).count()).toBe(1);
    await page.locator('.events li', { hasText: 'Requests to 127.0.0.1 fail' }).waitFor();
    await dashboard.expectAccessible();
  },
);

it.runIf(hasBrowser)('says in the editor which apps a change would affect', async () => {
  const body = { app: 'wiki', hosts: ['wiki.test'], backends: ['127.0.0.1:9'], httpPort: WEB_PORT };
  expect(await dashboard.call('PUT', '/v1/apps/wiki?takeOver=true&force=true', { body })).toMatchObject({
    status: 200,
  });
  const page = await dashboard.open('config');
  await page.locator('.cm-line', { hasText: `port: ${WEB_PORT}` }).click();
  await page.keyboard.press('End');
  await page.keyboard.insertText('\n    deny: [10.0.0.0/8]');
  await page.getByRole('button', { name: 'Apply …', exact: true }).click();
  await page
    .getByRole('dialog')
    .filter({ hasText: /app wiki.*gets other values of deny/s })
    .waitFor();
});
