/**
 * Runs Chromium against a real node: a page and its requests over HTTP/2, server-sent events, an upload, and a
 * WebSocket on the same connection.
 */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { WebSocketServer } from 'ws';
import { startHttpBackend, TestAuthority } from '@flotilla/dataplane/testing';
import { hasBrowser, openBrowser } from '../harness/browser.ts';
import { Edge } from './edge.ts';
import { startOrigin } from './origin.ts';

if (!hasBrowser) console.log('chromium is not installed: skipping the tests that need it');

describe.skipIf(!hasBrowser)('Chromium', () => {
  const closers: (() => unknown)[] = [];
  let edge: Edge;
  let page: Page;

  beforeAll(async () => {
    const origin = await startOrigin('origin');
    const pages = await startHttpBackend('pages', (_request, response) => {
      response.setHeader('content-type', 'text/html');
      response.end('<!doctype html><title>harbour</title>');
    });
    const chat = new WebSocketServer({ host: '127.0.0.1', port: 0 });
    chat.on('connection', (socket) => socket.on('message', (data) => socket.send(`echo ${String(data)}`)));
    await once(chat, 'listening');
    closers.push(
      () => origin.close(),
      () => pages.close(),
      () => chat.close(),
    );
    const site = await (await TestAuthority.create()).issue('localhost');
    edge = await Edge.start({
      listeners: {
        secure: {
          protocol: 'https',
          tls: { certificates: ['site'] },
          routes: [
            { match: { path: '/' }, pool: 'pages' },
            { match: { path: '/chat' }, pool: 'chat' },
            { pool: 'origin' },
          ],
        },
      },
      pools: {
        origin: { ports: [origin.port] },
        pages: { ports: [pages.port] },
        chat: { ports: [(chat.address() as AddressInfo).port] },
      },
      certificates: [{ name: 'site', ...site }],
    });
    const browser = await openBrowser();
    closers.push(() => browser.close());
    page = await browser.context.newPage();
    await page.goto(`https://localhost:${edge.port('secure')}/`);
  });
  afterAll(async () => {
    for (const close of closers.splice(0).reverse()) await close();
    await edge?.[Symbol.asyncDispose]();
  });

  // Browser code is passed as strings, because this project is not compiled with the DOM types.
  it('loads a page and sends 100 concurrent requests over HTTP/2', async () => {
    expect(await page.title()).toBe('harbour');
    await page.evaluate('performance.clearResourceTimings()');
    const urls = (await page.evaluate(
      `Promise.all(Array.from({ length: 100 }, (_, at) => fetch('/ask/' + at).then((r) => r.json()).then((told) => told.url)))`,
    )) as string[];
    expect(urls).toEqual(Array.from({ length: 100 }, (_, at) => `/ask/${at}`));
    const protocols = (await page.evaluate(
      `[...new Set([...performance.getEntriesByType('resource'), ...performance.getEntriesByType('navigation')].map((entry) => entry.nextHopProtocol))]`,
    )) as string[];
    expect(protocols).toEqual(['h2']);
  });

  it('uploads and downloads a 1 MB body', async () => {
    const uploadedBytes = await page.evaluate(
      `fetch('/up', { method: 'POST', body: new Blob([new Uint8Array(1_000_000)]) }).then((r) => r.json()).then((told) => told.bodyBytes)`,
    );
    expect(uploadedBytes).toBe(1_000_000);
    const bytes = await page.evaluate(`fetch('/bytes/1000000').then((r) => r.blob()).then((blob) => blob.size)`);
    expect(bytes).toBe(1_000_000);
  });

  it('receives server-sent events without buffering', async () => {
    // The origin sends the next event only after the previous one is acknowledged.
    const events = await page.evaluate(`new Promise((resolve, reject) => {
      const source = new EventSource('/events?id=chromium');
      const seen = [];
      source.onmessage = (event) => {
        seen.push(event.data);
        if (seen.length < 3) fetch('/ack?id=chromium').catch(reject);
        else { source.close(); resolve(seen); }
      };
    })`);
    expect(events).toEqual(['1', '2', '3']);
  });

  it('opens a WebSocket on the existing HTTP/2 connection', async () => {
    const devtools = await page.context().newCDPSession(page);
    await devtools.send('Network.enable');
    const handshakeStatus = new Promise<number>((resolve) => {
      devtools.once('Network.webSocketHandshakeResponseReceived', ({ response }) => resolve(response.status));
    });
    const reply = await page.evaluate(`new Promise((resolve, reject) => {
      const socket = new WebSocket('wss://' + location.host + '/chat');
      socket.onopen = () => socket.send('ahoy');
      socket.onmessage = (event) => { socket.close(); resolve(event.data); };
      socket.onerror = () => reject(new Error('socket'));
    })`);
    expect(reply).toBe('echo ahoy');
    // Chromium uses extended CONNECT (RFC 8441, status 200) only on an existing connection. On a new one it upgrades
    // HTTP/1.1 (status 101).
    expect(await handshakeStatus).toBe(200);
  });
});
