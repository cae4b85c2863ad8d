/** Tests span export to a collector that is unavailable, overloaded or rejects requests. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { createLogger } from '@flotilla/shared/runtime';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { SpanExport } from './span-export.ts';

const log = createLogger({ level: 'silent', nodeId: 'n1', thread: 'main' });

/** The collector's responses, in order. The last one repeats. */
let responses: { readonly status: number; readonly retryAfter?: string }[];
let received: { readonly names: string[]; readonly atMs: number; readonly apiKey: unknown }[];
let server: Server;
let spans: SpanExport;

const listen = (port: number): Promise<void> => new Promise((settle) => server.listen(port, '127.0.0.1', settle));
const portOf = (): number => (server.address() as AddressInfo).port;
const span = (name: string): string => `${JSON.stringify({ name })},`;

async function receive(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { resourceSpans } = (await json(request)) as {
    resourceSpans: { scopeSpans: { spans: { name: string }[] }[] }[];
  };
  const all = resourceSpans.flatMap((item) => item.scopeSpans).flatMap((item) => item.spans);
  received.push({ names: all.map(({ name }) => name), atMs: performance.now(), apiKey: request.headers['x-api-key'] });
  const [{ status, retryAfter } = { status: 200 }] = responses.length > 1 ? responses.splice(0, 1) : responses;
  response.setHeader('location', '/elsewhere');
  response.writeHead(status, retryAfter === undefined ? {} : { 'retry-after': retryAfter }).end('{}');
}

const exporter = (everyMs: number): SpanExport =>
  new SpanExport({
    url: `http://127.0.0.1:${portOf()}/v1/traces`,
    headers: { 'x-api-key': 'secret' },
    clusterName: 'test',
    nodeId: 'n1',
    log,
    everyMs,
  });

beforeEach(async () => {
  responses = [{ status: 200 }];
  received = [];
  server = createServer((request, response) => void receive(request, response));
  const [port = 0] = await freePorts(1);
  await listen(port);
  spans = exporter(20);
});
afterEach(async () => {
  await spans.close();
  server.closeAllConnections();
  await new Promise((settle) => server.close(settle));
});

it('batches queued spans into one request', async () => {
  spans.add(span('a') + span('b'));
  spans.add(span('c'));
  await waitFor('the spans', () => received.length > 0);
  expect(received.map(({ names }) => names)).toEqual([['a', 'b', 'c']]);
});

it('sends the configured headers, and does not pass them on to the target of a redirect', async () => {
  responses = [{ status: 307 }, { status: 200 }];
  spans.add(span('a'));
  await waitFor('the redirect', () => received.length === 1);
  spans.add(span('b'));
  await waitFor('the next request', () => received.length === 2);
  expect(received).toMatchObject([
    { names: ['a'], apiKey: 'secret' },
    { names: ['b'], apiKey: 'secret' },
  ]);
});

it('retries spans after the delay in Retry-After', async () => {
  responses = [{ status: 503, retryAfter: '2' }, { status: 200 }];
  spans.add(span('a'));
  await waitFor('the second try', () => received.length === 2);
  expect(received.map(({ names }) => names)).toEqual([['a'], ['a']]);
  expect((received[1]?.atMs ?? 0) - (received[0]?.atMs ?? 0)).toBeGreaterThan(1_900);
});

it('does not retry spans that the collector rejects with 400', async () => {
  responses = [{ status: 400 }, { status: 200 }];
  spans.add(span('a'));
  await waitFor('the refusal', () => received.length === 1);
  spans.add(span('b'));
  await waitFor('the next ones', () => received.length === 2);
  expect(received[1]?.names).toEqual(['b']);
});

it('keeps the newest spans while the collector is down, and delivers them afterwards', async () => {
  const port = portOf();
  await new Promise((settle) => server.close(settle));
  const large = 'x'.repeat(500_000);
  for (let count = 0; count < 40; count++) spans.add(span(`${count}-${large}`));
  await listen(port);
  await waitFor('the spans', () => received.flatMap(({ names }) => names).some((name) => name.startsWith('39-')));
  const first = Number.parseInt(received[0]?.names[0] ?? '', 10);
  expect(first).toBeGreaterThan(20);
  expect(received.every(({ names }) => names.length <= 2)).toBe(true);
});

it('flushes the remaining spans when the node stops', async () => {
  spans = exporter(600_000);
  spans.add(span('a'));
  await spans.close();
  expect(received).toHaveLength(1);
});
