/** A cluster and a browser for one test file, a new tab for each test, and the checks that every page must pass. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AxeResults } from 'axe-core';
import type { Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { type ApiCall, apiOf } from './api.ts';
import { hasBrowser, type OpenBrowser, openBrowser } from './browser.ts';
import { Cluster, type ClusterNode, type ClusterOptions } from './cluster.ts';

const REQUEST_PAUSE_MS = 500;

export type Role = 'viewer' | 'operator' | 'admin';

export const tokenOf = (role: Role): string => `a-long-enough-token-for-the-${role}`;

export interface DashboardOptions extends ClusterOptions {
  /** Gives the nodes a token for each role. */
  readonly hasTokens?: boolean;
}

export class Dashboard {
  cluster!: Cluster;
  /** The first node, which serves the page. */
  node!: ClusterNode;
  /** Calls the API of that node as an administrator. */
  call!: ApiCall;
  page!: Page;
  #browser: OpenBrowser | undefined;
  #errors: readonly string[] = [];
  readonly #foreignUrls: string[] = [];
  readonly #hasTokens: boolean;

  /** Registers the hooks of the test file. The cluster has one node unless `options` says otherwise. */
  constructor({ hasTokens = false, ...options }: DashboardOptions = {}) {
    this.#hasTokens = hasTokens;
    if (!hasBrowser) return;
    const apiTokens = (['viewer', 'operator', 'admin'] as const).map((role) => `${role}:${tokenOf(role)}`).join();
    const settings = { ...(hasTokens ? { apiTokens } : {}), ...options.settings };
    beforeAll(async () => {
      this.#browser = await openBrowser();
      this.cluster = await Cluster.start({ nodes: 1, ...options, settings });
      this.node = this.cluster.nodes[0]!;
      this.call = apiOf(`http://${this.node.api}`, hasTokens ? { authorization: `Bearer ${tokenOf('admin')}` } : {});
    });
    // A tab has its own session storage, viewport, emulation and request handlers.
    beforeEach(async () => {
      await this.page?.close();
      this.#foreignUrls.length = 0;
      ({ page: this.page, errors: this.#errors } = await this.#browser!.open(`http://${this.node.api}/live`));
      this.page.on('request', (request) => {
        const { protocol, hostname } = new URL(request.url());
        if (protocol.startsWith('http') && hostname !== '127.0.0.1') this.#foreignUrls.push(request.url());
      });
    });
    afterEach(() => expectNone([...this.#errors, ...this.#foreignUrls], 'errors, and requests to other hosts'));
    afterAll(async () => {
      await this.#browser?.close();
      await this.cluster?.[Symbol.asyncDispose]();
    });
  }

  /** Loads a page such as `backends?sort=-rate` afresh, and waits for its heading. */
  async open(path: string, role: Role = 'admin'): Promise<Page> {
    const { page } = this;
    if (this.#hasTokens) await page.evaluate(`sessionStorage.setItem('flotilla-token', '${tokenOf(role)}')`);
    // Changing only the hash would not load the document again.
    if (new URL(page.url()).pathname === '/') await page.goto('about:blank');
    await page.goto(`http://${this.node.api}/#/${path}`);
    await page.locator('main h1').waitFor();
    return page;
  }

  async replaceConfig(document: object): Promise<void> {
    const { status, body } = await this.call('PUT', '/v1/config?changeApps=*', { body: document });
    if (status !== 200) throw new Error(`the configuration was rejected: ${JSON.stringify(body)}`);
  }

  /** Restores the current configuration when the test has finished. */
  async restoreConfigAfterTest(): Promise<void> {
    const { body } = await this.call('GET', '/v1/config');
    onTestFinished(() => this.replaceConfig(body));
  }

  /** Waits until every backend is known to be up or down. */
  async waitForVerdicts(): Promise<void> {
    await waitFor('all verdicts', async () => {
      const { items } = (await this.call('GET', '/v1/health')).body as { items: { verdict: string }[] };
      return items.length > 0 && items.every(({ verdict }) => verdict === 'up' || verdict === 'down');
    });
  }

  /** Repeats a request until `stop` is called or the test ends, because the pages show only the last seconds of traffic. */
  keepRequesting(path: string, method = 'GET'): { stop(): Promise<void> } {
    const call = apiOf(`http://127.0.0.1:${this.node.webPort}`);
    const stopping = new AbortController();
    const repeat = async (): Promise<void> => {
      while (!stopping.signal.aborted) await Promise.allSettled([call(method, path), sleep(REQUEST_PAUSE_MS)]);
    };
    const repeating = repeat();
    const stop = (): Promise<void> => {
      stopping.abort();
      return repeating;
    };
    onTestFinished(stop);
    return { stop };
  }

  /** Clicks a button of the open dialog. */
  press(label: string): Promise<void> {
    return this.page.getByRole('dialog').getByRole('button', { name: label, exact: true }).click();
  }

  notification(text: string | RegExp): Locator {
    return this.page.locator('.notification', { hasText: text });
  }

  undo(text: string | RegExp): Promise<void> {
    return this.notification(text).getByRole('button', { name: 'Undo' }).click();
  }

  /**
   * Checks what is shown now: axe must find nothing, and on a phone nothing may be wider than the screen. The second
   * run of axe covers both the narrow layout and the dark colors.
   */
  async expectAccessible(): Promise<void> {
    const { page } = this;
    const size = page.viewportSize()!;
    expectNone(await axeViolations(page), 'in the light theme');
    await page.emulateMedia({ colorScheme: 'dark' });
    await page.setViewportSize({ width: 390, height: 800 });
    try {
      const overflow = `Math.max(...[...document.querySelectorAll('html, main, dialog')].map((e) => e.scrollWidth - e.clientWidth))`;
      // Charts adapt to the new width in the next frames.
      await waitFor('the page to fit into 390 px', async () => (await page.evaluate(overflow)) === 0);
      expectNone(await axeViolations(page), 'in the dark theme at 390 px');
    } finally {
      await page.emulateMedia({ colorScheme: 'light' });
      await page.setViewportSize(size);
    }
  }
}

function expectNone(problems: readonly string[], what: string): void {
  expect(problems, what).toEqual([]);
}

export const waitForCount = (locator: Locator, count: number): Promise<boolean> =>
  waitFor(`${count} of ${locator}`, async () => (await locator.count()) === count).catch(async (cause: unknown) => {
    const page = locator.page();
    const shown = `${page.url()} shows:\n${await page.locator('body').innerText()}`;
    throw new Error(`expected ${count} of ${locator}, found ${await locator.count()}; ${shown}`, { cause });
  });

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

async function axeViolations(page: Page): Promise<string[]> {
  if (await page.evaluate('window.axe === undefined')) await page.evaluate(AXE);
  const run = `axe.run({ resultTypes: ['violations'], preload: false }).then(({ violations }) => violations)`;
  const violations = await page.evaluate<AxeResults['violations']>(run);
  return violations.flatMap(({ id, nodes }) =>
    nodes.map(({ html, failureSummary }) => `${id}: ${html}: ${failureSummary}`),
  );
}
