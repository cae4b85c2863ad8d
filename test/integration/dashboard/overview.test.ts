/** Tests the dashboard's overview: its charts with their colors and event marks, and the steering tables. */
import type { Locator } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { rounds, waitFor } from '@flotilla/shared/testing';
import { hasBrowser } from '../../harness/browser.ts';
import { targetsOf } from '../../harness/cluster.ts';
import { Dashboard, waitForCount } from '../../harness/dashboard.ts';
import { Traffic } from '../../harness/traffic.ts';

const EVENTS_COUNT = 200;

const dashboard = new Dashboard({ hasTokens: true, backends: 3 });
let traffic: Traffic | undefined;
beforeAll(() => {
  if (hasBrowser)
    traffic = new Traffic({ targets: targetsOf([dashboard.node]), workersPerKind: 1, pauseMs: 500 }).start();
});
afterAll(() => traffic?.stop());

const chart = (id: string): Locator => dashboard.page.locator(`.chart-grid [data-chart="${id}"]`);
const boxOf = async (locator: Locator) => (await locator.boundingBox())!;

async function change(method: string, path: string, body?: object): Promise<void> {
  const response = await dashboard.call(method, path, { body });
  expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
}

async function colorOf(swatch: string): Promise<string> {
  await dashboard.page.locator(swatch).waitFor();
  return dashboard.page.evaluate(`getComputedStyle(document.querySelector('${swatch}')).backgroundColor`);
}

const legendColor = (key: string): Promise<string> => colorOf(`[data-line="${key}"] .swatch`);

/** Waits until the chart of the backends' shares has a pixel of this color. */
const waitForPaint = (color: string): Promise<boolean> =>
  waitFor(`${color} on the canvas`, () =>
    dashboard.page.evaluate<boolean>(`(() => {
      const canvas = document.querySelector('[data-chart="backends"] canvas');
      const pixels = canvas?.getContext('2d').getImageData(0, 0, canvas.width, canvas.height).data ?? [];
      for (let at = 0; at < pixels.length; at += 4)
        if ('rgb(' + pixels.subarray(at, at + 3).join(', ') + ')' === '${color}') return true;
      return false;
    })()`),
  );

/** Explains an unknown node in the URL, and shows unknown values as such. */
async function showUnknownValues(): Promise<void> {
  const page = await dashboard.open('?node=n9');
  await page.getByRole('alert').filter({ hasText: 'n9 is not a member' }).waitFor();
  await page.getByRole('button', { name: 'n9 ✕' }).click();
  await chart('nodes').locator('canvas').waitFor();
  expect(await page.getByRole('alert').count()).toBe(0);

  // The time before the node started is unknown, which is not the same as no traffic.
  await chart('requests').getByRole('slider').press('Home');
  await chart('requests').locator('.chart-cursor').waitFor();
  expect(await chart('requests').locator('.chart-value').innerText()).toBe('–');
}

/** Shows a virtual address without a holder, and fits long names on narrow screens. */
async function showAddressAndLongNames(): Promise<void> {
  const name = `a${'-long-name'.repeat(6)}`;
  const backends = [{ id: name, address: `127.0.0.1:${dashboard.cluster.backends[0]!.port}` }];
  await change('PUT', `/v1/pools/${name}`, { name, backends });
  // No node can hold this virtual address, because the interface does not exist.
  const addresses = [{ name: 'web', address: '10.99.0.1/24', interface: 'none' }];
  await change('PUT', '/v1/config', { ...(await dashboard.call('GET', '/v1/config')).body, steering: { addresses } });
  const page = await dashboard.open(`?backend=${name}/${name}`);
  const table = page.getByRole('table', { name: 'Virtual addresses' });
  await table.locator('tr[data-key="web"]', { hasText: 'no node' }).waitFor();
  await chart('requests').locator('canvas').waitFor();
  await dashboard.expectAccessible();

  const size = page.viewportSize()!;
  for (const width of [1800, 340]) {
    await page.setViewportSize({ ...size, width });
    await waitFor(`the chart to fill its frame at ${width} px`, async () => {
      const [frame, canvas] = await Promise.all([chart('requests'), chart('requests').locator('canvas')].map(boxOf));
      return Math.abs(frame!.width - canvas!.width) <= 3;
    });
  }
  await page.setViewportSize(size);
}

/** Merges 200 events into marks outside the plot area, and describes them on hover and focus. */
async function mergeEventMarks(): Promise<void> {
  const setWeight = (weight: number) => change('PATCH', '/v1/pools/api/backends/b2', { weight });
  await Promise.all(Array.from({ length: EVENTS_COUNT - 1 }, (_, index) => setWeight(200 + index)));
  await setWeight(7);
  const page = await dashboard.open('');
  const marks = chart('requests').getByRole('option');
  await chart('requests').getByRole('option', { name: '→ 7' }).waitFor();
  const plot = await boxOf(chart('requests').locator('canvas'));
  const boxes = await Promise.all((await marks.all()).map(boxOf));
  for (const [index, { x, y, width }] of boxes.entries()) {
    expect(y).toBeGreaterThanOrEqual(plot.y + plot.height);
    expect(x + width).toBeLessThanOrEqual(boxes[index + 1]?.x ?? plot.x + plot.width);
  }
  const labels = await marks.allTextContents();
  const counts = labels.map((label) => label.split('→').length - 1 + Number(/and (\d+) more/.exec(label)?.[1] ?? 0));
  expect(counts.reduce((sum, count) => sum + count)).toBeGreaterThanOrEqual(EVENTS_COUNT);

  const tooltip = page.locator('.chart-tooltip', { hasText: /b2: weight \d+ → 7/ });
  await chart('requests').getByRole('slider').focus();
  await page.keyboard.press('Tab');
  await tooltip.waitFor();
  await page.keyboard.press('Escape');
  await tooltip.waitFor({ state: 'detached' });

  // The last chart's mark is in the bottom right corner of the window, where a tooltip has the least room.
  await page.evaluate(`document.querySelector('[data-chart="backends"]').scrollIntoView({ block: 'end' })`);
  await chart('backends').getByRole('option').last().hover();
  const { x, y, width, height } = await boxOf(tooltip);
  expect(x + width).toBeLessThanOrEqual(page.viewportSize()!.width);
  expect(y + height).toBeLessThanOrEqual(page.viewportSize()!.height);
}

/** Releases its elements and listeners when the page is left. */
async function releaseElements(): Promise<void> {
  const page = await dashboard.open('');
  const session = await page.context().newCDPSession(page);
  const visit = async (times: number) => {
    for (let round = 0; round < times; round++) {
      await page.evaluate(`location.hash = '#/'`);
      await chart('backends').locator('canvas').waitFor();
      await page.evaluate(`location.hash = '#/none'`);
      await page.getByText('This page does not exist').waitFor();
    }
    await session.send('HeapProfiler.collectGarbage');
    const { result } = await session.send('Runtime.evaluate', { expression: 'HTMLCanvasElement.prototype' });
    const { objects } = await session.send('Runtime.queryObjects', { prototypeObjectId: result.objectId! });
    await session.send('Runtime.releaseObject', { objectId: objects.objectId! });
    const { jsEventListeners } = await session.send('Memory.getDOMCounters');
    return { canvases: Number(/\d+/.exec(objects.description!)![0]), listeners: jsEventListeners };
  };
  const before = await visit(1);
  const after = await visit(rounds(3, 100));
  expect(after.canvases).toBeLessThanOrEqual(before.canvases);
  expect(after.listeners).toBeLessThanOrEqual(before.listeners);
}

/** Enlarges a chart with the keyboard, updates it and reads its values, for a viewer. */
async function enlargeChart(): Promise<void> {
  const page = await dashboard.open('', 'viewer');
  const enlarge = page.getByRole('button', { name: 'Enlarge: Requests per second' });
  await enlarge.focus();
  await page.keyboard.press('Enter');
  const dialog = page.getByRole('dialog', { name: 'Requests per second' });
  const cursor = dialog.getByRole('slider');
  const values = async () => (await cursor.getAttribute('aria-valuetext')) ?? '';
  await dialog.locator('canvas').waitFor();
  expect((await boxOf(cursor)).width).toBeGreaterThan(3 * (await boxOf(chart('requests').getByRole('slider'))).width);
  const first = await values();
  await dashboard.expectAccessible();
  await waitFor('a new sample with traffic', async () => {
    const now = await values();
    return now !== first && /: Total [\d.]*[1-9]/.test(now);
  });

  await page.keyboard.press('Home');
  await waitFor('the cursor at the first sample', async () => {
    return (await cursor.getAttribute('aria-valuenow')) === (await cursor.getAttribute('aria-valuemin'));
  });
  await page.keyboard.press('End');
  await dialog.locator('tbody .col-requests', { hasText: /[1-9]/ }).waitFor();
  await page.keyboard.press('Escape');
  await dialog.waitFor({ state: 'detached' });
  await waitForCount(enlarge.and(page.locator(':focus')), 1);

  await chart('errors').getByRole('slider').click();
  await page.getByRole('dialog', { name: 'Errors per second' }).locator('canvas').waitFor();
  await dashboard.press('Close');
}

/** Repaints the charts when the theme of the system or of the page changes. */
async function changeTheme(): Promise<void> {
  const page = await dashboard.open('');
  const light = await legendColor('api/b3');
  await waitForPaint(light);
  await page.emulateMedia({ colorScheme: 'dark' });
  const dark = await legendColor('api/b3');
  expect(dark).not.toBe(light);
  await waitForPaint(dark);
  await page.getByRole('button', { name: /theme/i }).click();
  await waitForPaint(light);
  await page.evaluate(`localStorage.removeItem('flotilla-theme')`);
  await page.emulateMedia({ colorScheme: 'light' });
}

/** Keeps the color of a backend when others come and go, after a reload and on other pages. */
async function keepBackendColors(): Promise<void> {
  const page = await dashboard.open('');
  const keys = ['api/b1', 'api/b2', 'api/b3'];
  const before = await Promise.all(keys.map(legendColor));
  expect(new Set(before).size).toBe(3);
  await change('DELETE', '/v1/pools/api/backends/b1');
  const address = `127.0.0.1:${dashboard.cluster.backends[0]!.port}`;
  for (const id of ['a1', 'a2']) await change('PUT', `/v1/pools/api/backends/${id}`, { id, address });
  await dashboard.open('backends');
  const listed = await Promise.all(['a1', 'a2', 'b2', 'b3'].map((id) => colorOf(`[data-key="api/${id}"] .swatch`)));
  expect(listed.slice(2)).toEqual(before.slice(1));
  expect(new Set([...listed, ...before]).size).toBe(5);

  await page.getByRole('link', { name: 'Overview' }).click();
  expect(await Promise.all(keys.map(legendColor))).toEqual(before);
  await page.locator('[data-line="api/b2"]').click();
  await waitForCount(page.locator('[data-line^="api/"]'), 1);
  expect(await legendColor('api/b2')).toBe(before[1]);
  await page.getByRole('button', { name: 'api/b2 ✕' }).click();
  await waitForCount(page.locator('[data-line^="api/b"]'), 3);
}

// One scenario, because the charts show the node's whole history: its start, every event and every backend.
it.runIf(hasBrowser)('charts the traffic, events and backends of a node from its start', async () => {
  await showUnknownValues();
  await showAddressAndLongNames();
  await mergeEventMarks();
  await releaseElements();
  await enlargeChart();
  await changeTheme();
  await keepBackendColors();
});
