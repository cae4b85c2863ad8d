/** Launches an installed Chromium with a temporary profile for dashboard tests. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { chromium } from 'playwright-core';
import type { BrowserContext, Page } from 'playwright-core';

/** The headless shell comes first, because it has no user interface to load and needs far less CPU time. */
const BROWSERS = [
  '/usr/bin/chromium-headless-shell',
  '/usr/bin/chromium',
  '/usr/bin/chromium-browser',
  '/usr/bin/google-chrome',
];
const FLAGS =
  '--no-sandbox --disable-gpu --disable-quic --no-first-run --disable-background-networking --disable-component-update --disable-sync';
/** Tabs share a renderer, and with it the compiled scripts. Pages are too short-lived to repay optimizing compilers. */
const CPU_FLAGS = [
  '--process-per-site',
  '--renderer-process-limit=1',
  '--disable-site-isolation-trials',
  '--js-flags=--max-optimized-bytecode-size=0 --no-maglev --single-threaded-gc',
];
/** The time limit of each action on a page. Some wait for an election or a traffic sample. */
const ACTION_TIMEOUT_MS = Number(process.env['FLOTILLA_TEST_ACTION_MS'] ?? 60_000);
const browser = BROWSERS.find((path) => existsSync(path));

/** Browser tests are skipped if no browser is installed. */
export const hasBrowser: boolean = browser !== undefined;

export interface OpenPage {
  readonly page: Page;
  /** Uncaught page errors and Content Security Policy violations. */
  readonly errors: readonly string[];
}

export interface OpenBrowser {
  readonly context: BrowserContext;
  open(url: string): Promise<OpenPage>;
  close(): Promise<void>;
}

/** The browser accepts any certificate. Other tests cover certificate verification. */
export async function openBrowser(): Promise<OpenBrowser> {
  if (browser === undefined) throw new Error('no Chromium or Chrome is installed');
  const profile = mkdtempSync(join(tmpdir(), 'flotilla-browser-'));
  const options = { executablePath: browser, args: [...FLAGS.split(' '), ...CPU_FLAGS], ignoreHTTPSErrors: true };
  const context = await chromium.launchPersistentContext(profile, options);
  context.setDefaultTimeout(ACTION_TIMEOUT_MS);
  return {
    context,
    async open(url) {
      const errors: string[] = [];
      const page = await context.newPage();
      page.on('pageerror', (error) => errors.push(error.message));
      page.on('console', (message) => {
        if (message.type() === 'error' && /policy/i.test(message.text())) errors.push(message.text());
      });
      await page.goto(url);
      return { page, errors };
    },
    async close() {
      await context.close();
      rmSync(profile, { recursive: true, force: true });
    },
  };
}
