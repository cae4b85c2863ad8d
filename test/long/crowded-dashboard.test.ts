/**
 * Story: a thousand backends and fifty nodes on one dashboard that people leave open. What needs somebody comes first, anything else is
 * a word away, and while nothing happens neither the network nor the browser has anything to do.
 */
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { hasBrowser, openBrowser } from '../harness/browser.ts';
import type { OpenBrowser } from '../harness/browser.ts';
import { Cluster } from '../harness/cluster.ts';
import { Crowd, crowdedDocument } from '../harness/crowd.ts';

const ROUNDS_WATCHED = 4;
const WITHIN = { timeout: 20_000 };

let cluster: Cluster;
let crowd: Crowd;
let browser: OpenBrowser;
let page: Page;
beforeAll(async () => {
  if (!hasBrowser) return;
  const [closed = 0] = await freePorts(1);
  const document = ([backend]: readonly { readonly port: number }[]) => crowdedDocument(backend?.port ?? 0, closed);
  cluster = await Cluster.start({ nodes: 1, backends: 1, document });
  const isUp = async () => {
    const { items } = (await cluster.nodes[0]!.call('GET', '/v1/health')).body;
    return items.filter(({ verdict }: { readonly verdict: string }) => verdict === 'up').length === 998;
  };
  await waitFor('first verdicts', isUp, { timeoutMs: 40_000, everyMs: 500 });
  crowd = await new Crowd(cluster.nodes[0]!, 50, 'n37').start();
  browser = await openBrowser();
  page = await browser.context.newPage();
});
afterAll(async () => {
  await browser?.close();
  await crowd?.[Symbol.asyncDispose]();
  await cluster?.[Symbol.asyncDispose]();
});

const asked = (path: string): readonly number[] => crowd.answers.get(path) ?? [];

it.runIf(hasBrowser)('shows first what is down, and finds one backend of a thousand', async () => {
  await page.goto(`${crowd.url}/#/backends`);
  const pools = page.locator('#backends > section');
  await pools.nth(1).locator('tr[data-backend="b2"]', { hasText: 'down' }).waitFor(WITHIN);
  expect(await pools.nth(1).getAttribute('data-pool')).toBe('small-50');
  const large = page.locator('section[data-pool="large"]');
  expect(await large.locator('tbody tr').count()).toBe(50);
  expect(await large.locator('tbody tr').first().getAttribute('data-backend')).toBe('b600');
  // As many results as there are nodes would be a page of their own.
  await large.locator('tr[data-backend="b600"] .checks', { hasText: 'and 42 more' }).waitFor();
  await page.keyboard.press('/');
  await page.keyboard.type('large/b59');
  await waitFor('the ones meant', async () => (await page.locator('#backends tbody tr').count()) === 11);
  await page.keyboard.press('ControlOrMeta+A');
  await page.keyboard.press('Backspace');
  await large.locator('button', { hasText: 'Show all 600' }).click();
  expect(await large.locator('tbody tr').count()).toBe(600);
});

it.runIf(hasBrowser)('changes nothing and asks for little while nothing happens', async () => {
  await waitFor('a round without news', () => asked('/v1/health').at(-1) === 0);
  await page.evaluate(`{
    globalThis.changes = 0;
    const count = (records) => { globalThis.changes += records.length; };
    new MutationObserver(count).observe(document.querySelector('#backends'), { childList: true, subtree: true });
  }`);
  const [before, pools] = [asked('/v1/status').length, asked('/v1/pools').length];
  const sum = () => [...crowd.answers.values()].flat().reduce((total, bytes) => total + bytes, 0);
  const bytes = sum();
  await waitFor('some rounds', () => asked('/v1/status').length >= before + ROUNDS_WATCHED);
  expect(await page.evaluate('globalThis.changes')).toBe(0);
  expect(asked('/v1/pools')).toHaveLength(pools);
  expect((sum() - bytes) / ROUNDS_WATCHED, 'bytes a second').toBeLessThan(60_000);
});

it.runIf(hasBrowser)('names the nodes that need somebody first', async () => {
  for (const path of ['', 'nodes']) {
    await page.goto(`${crowd.url}/#/${path}`);
    const rows = page.locator(path === '' ? '#nodes .card' : 'tr[data-node]');
    await rows.nth(49).waitFor(WITHIN);
    expect(await rows.first().textContent()).toContain('n37');
  }
});
