/** Saves screenshots of the dashboard's pages in each state of a cluster, for review and for the README. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Page } from 'playwright-core';
import { openBrowser } from '../harness/browser.ts';
import { Scene } from './scene.ts';

const LOOKS = {
  light: { width: 1440, height: 800, colorScheme: 'light' },
  dark: { width: 1440, height: 800, colorScheme: 'dark' },
  phone: { width: 390, height: 800, colorScheme: 'light' },
} as const;
const HEIGHT_MAX_PX = 1800;
/** Time for charts and animations to adapt to a new size. */
const SETTLE_MS = 300;

const { values } = parseArgs({
  options: {
    out: { type: 'string', default: '.test-results/screenshots' },
    pages: {
      type: 'string',
      default:
        'overview,apps,map,routes,backends,certificates,limits,sessions,failures,busiest,explain,events,nodes,config',
    },
    states: { type: 'string', default: 'empty,healthy,strained,failing,no-quorum' },
    looks: { type: 'string', default: Object.keys(LOOKS).join() },
    nodes: { type: 'string', default: '3' },
    'extra-routes': { type: 'string', default: '0' },
    /** How long traffic flows in each state before the first screenshot. */
    seconds: { type: 'string', default: '10' },
  },
});

async function capture(page: Page, name: string): Promise<void> {
  await page.locator('main h1').waitFor();
  await page.locator('.loading').first().waitFor({ state: 'detached' });
  for (const look of values.looks.split(',') as (keyof typeof LOOKS)[]) {
    const { width, height, colorScheme } = LOOKS[look];
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height });
    await sleep(SETTLE_MS);
    // The page scrolls inside the window, so the window has to grow to show all of it.
    const hidden = await page.locator('main').evaluate((main) => main.scrollHeight - main.clientHeight);
    await page.setViewportSize({ width, height: Math.min(height + hidden, HEIGHT_MAX_PX) });
    const path = join(values.out, `${name}-${look}.png`);
    await page.screenshot({ path });
    console.log(path);
  }
}

mkdirSync(values.out, { recursive: true });
await using scene = await Scene.start(Number(values.nodes));
const browser = await openBrowser();
const { page, errors } = await browser.open('about:blank');
const stages = {
  empty: async () => undefined,
  healthy: () => scene.serve(Number(values['extra-routes'])),
  strained: () => scene.strain(),
  failing: () => scene.fail(),
  'no-quorum': () => scene.loseQuorum(),
};
const wanted = new Set(values.states.split(','));
try {
  for (const [state, enter] of Object.entries(stages)) {
    if (wanted.size === 0) break;
    await enter();
    if (!wanted.delete(state)) continue;
    if (state !== 'empty') await sleep(Number(values.seconds) * 1000);
    for (const path of values.pages.split(',')) {
      await page.goto('about:blank');
      await page.goto(`http://${scene.cluster.nodes[0]!.api}/#/${path.replace(/^overview/, '')}`);
      await capture(page, `${path.replaceAll(/\W+/g, '-')}-${state}`);
    }
  }
} finally {
  await browser.close();
}
if (errors.length > 0) throw new Error(`errors in the browser:\n${errors.join('\n')}`);
