/**
 * Tests the `oidc` filter in Chromium against `oidc-provider`, whose refresh tokens are single-use. The browser's
 * connections go in turn to three real nodes with two proxy threads each.
 */
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { type AddressInfo, connect, createServer as createTcpServer, type Server } from 'node:net';
import { pipeline } from 'node:stream';
import { loadIdentityProvider } from '@flotilla/dataplane/testing';
import { waitFor } from '@flotilla/shared/testing';
import type { Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import { hasBrowser, openBrowser } from '../harness/browser.ts';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';

const TOKEN = 'a-token-for-the-login-test-0123456789abcdef';
const PARALLEL_COUNT = 16;
/** With a signal, Chromium no longer marks the forwarded request as a navigation. */
const SERVICE_WORKER = `
  addEventListener('activate', (event) => event.waitUntil(clients.claim()));
  addEventListener('fetch', (event) => event.respondWith(fetch(event.request, { signal: AbortSignal.timeout(60000) })));`;

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

async function startSite() {
  /** The responses to `/poll` that the backend holds back. */
  const polls: ServerResponse[] = [];
  const backendPort = await listen(
    createServer(({ url, headers }, response) => {
      response.setHeader('cache-control', 'no-store');
      if (url === '/poll') polls.push(response);
      else if (url === '/worker.js') response.setHeader('content-type', 'text/javascript').end(SERVICE_WORKER);
      else response.setHeader('content-type', 'text/html').end(String(headers['x-user']));
    }),
  );
  const serving: ClusterNode[] = [];
  let turn = 0;
  const port = await listen(
    createTcpServer((client) => {
      const node = connect(serving[turn++ % serving.length]!.webPort, '127.0.0.1');
      pipeline(client, node, client, () => undefined);
    }),
  );
  // The provider is on 127.0.0.1, so the browser treats it as another site.
  const origin = `http://localhost:${port}`;

  const { CLIENT_SECRET, IdentityProvider } = await loadIdentityProvider();
  const provider = new IdentityProvider();
  provider.reset();
  provider.accessTokenSeconds = 3;
  await provider.listen([origin]);
  onTestFinished(() => provider.close());

  const filter = {
    type: 'oidc',
    issuer: provider.issuer,
    clientId: 'rotating',
    clientSecret: 'client',
    sessionSecret: 'session',
    refresh: 'token',
    anyUser: true,
    claimHeaders: { 'X-User': 'sub' },
  };
  const cluster = await Cluster.start({
    backends: 0,
    proxyThreads: 2,
    settings: { apiTokens: `admin:${TOKEN}` },
    document: {
      listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [{ pool: 'app', filters: [filter] }] }],
      pools: [{ name: 'app', backends: [{ id: 'b1', address: `127.0.0.1:${backendPort}` }] }],
      secrets: [
        { name: 'client', value: CLIENT_SECRET },
        { name: 'session', value: 'a session secret of sufficient length' },
      ],
    },
  });
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  serving.push(...cluster.nodes);
  return { origin, provider, polls, serving };
}

/** Sends requests from a script at once, and returns the different results. */
async function fetchAtOnce(page: Page): Promise<string[]> {
  const results = await page.evaluate<string[]>(`Promise.all(Array.from({ length: ${PARALLEL_COUNT} }, (_, at) =>
    fetch('/data?' + at).then(async (response) => response.ok ? response.text() : String(response.status))))`);
  return [...new Set(results)];
}

test.skipIf(!hasBrowser)('keeps a login through refreshes on all nodes, and ends it with the logout', async () => {
  const { origin, provider, polls, serving } = await startSite();
  const browser = await openBrowser();
  onTestFinished(() => browser.close());

  async function passRefreshes(page: Page, count: number): Promise<void> {
    const targetCount = provider.issued.length + count;
    const results = new Set<string>();
    await waitFor(
      `${count} refreshes`,
      async () => {
        for (const result of await fetchAtOnce(page)) results.add(result);
        return results.size > 1 || provider.issued.length >= targetCount;
      },
      { timeoutMs: 60_000, everyMs: 400 },
    );
    expect({ results: [...results], grantErrors: provider.grantErrors }).toEqual({ results: ['ada'], grantErrors: [] });
  }

  async function startPoll(page: Page): Promise<() => Promise<unknown>> {
    await page.evaluate(`void (window.poll = fetch('/poll').then((response) => response.status))`);
    const held = await waitFor('the long poll to reach the backend', () => polls.pop());
    return () => {
      held.end();
      return page.evaluate('window.poll');
    };
  }

  const { page } = await browser.open(`${origin}/start?tab=1`);
  expect([page.url(), await page.textContent('body')]).toEqual([`${origin}/start?tab=1`, 'ada']);

  // The response to a long poll arrives after the session has been refreshed several times.
  const finishPoll = await startPoll(page);
  await passRefreshes(page, 3);
  expect(await finishPoll()).toBe(200);
  await passRefreshes(page, 1);

  // Two nodes are still a majority.
  await serving.pop()!.process.end('SIGKILL');
  await passRefreshes(page, 2);
  expect(provider.loginCount).toBe(1);

  await page.evaluate(`navigator.serviceWorker.register('/worker.js').then(() => null)`);
  await page.waitForFunction('navigator.serviceWorker.controller !== null');

  // A response that was under way during the logout does not restore the session.
  const finishLatePoll = await startPoll(page);
  await browser.open(`${origin}/oauth2/logout`);
  expect(provider.revoked).toEqual([provider.issued.at(-1)]);
  await finishLatePoll();
  expect(await fetchAtOnce(page)).toEqual(['401']);

  // Page loads through the service worker log in again.
  await page.reload();
  expect([page.url(), await page.textContent('body')]).toEqual([`${origin}/start?tab=1`, 'ada']);
  await passRefreshes(page, 1);
});
