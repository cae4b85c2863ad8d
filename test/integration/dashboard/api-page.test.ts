/** Tests the API reference at /docs in a browser, which must resolve the references of the OpenAPI document. */
import { expect, it, onTestFinished } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { hasBrowser, openBrowser } from '../../harness/browser.ts';
import { Cluster } from '../../harness/cluster.ts';

it.runIf(hasBrowser)('shows the parameters and the body of an operation at /docs', async () => {
  await using cluster = await Cluster.start({ nodes: 1, backends: 1 });
  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const { page, errors } = await browser.open(`http://${cluster.nodes[0]!.api}/docs`);
  const operation = page.locator('#operations-configuration-patchPoolBackend');
  // With this many operations, Swagger UI renders only those near the visible part of the page.
  await page.locator('.opblock').first().waitFor();
  await waitFor('the operation', async () => {
    if ((await operation.count()) > 0) return true;
    await page.locator('.opblock').last().scrollIntoViewIfNeeded();
    return false;
  });
  await operation.locator('.opblock-summary-method').click();
  for (const text of ['ifVersion', 'Idempotency-Key', '"weight"', 'VERSION_MISMATCH'])
    await operation.getByText(text).first().waitFor();
  expect([errors, await page.locator('.errors-wrapper').allTextContents()]).toEqual([[], []]);
});
