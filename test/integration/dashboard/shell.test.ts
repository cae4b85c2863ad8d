/** Tests what all pages of the dashboard share: signing in, navigation with the keyboard, and the served files. */
import { expect, it } from 'vitest';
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
