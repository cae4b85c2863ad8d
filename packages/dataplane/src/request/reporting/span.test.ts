/** Tests the OpenTelemetry spans of requests and how they link to the client's trace and to the backend. */
import { freePorts } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { startFixture, get, startProxy } from '../../testing/http-fixture.ts';
import type { HttpFixtureOptions } from '../../testing/http-fixture.ts';
import { rawRequest } from '../../testing/raw-tcp.ts';

const TRACE = '4bf92f3577b34da6a3ce929d0e0e4736';
const PARENT = '00f067aa0ba902b7';
const context = (flags: string): string => `traceparent: 00-${TRACE}-${PARENT}-${flags}\r\ntracestate: a=1,b=2\r\n`;
const SENT = /\r\ntraceparent: 00-([0-9a-f]{32})-([0-9a-f]{16})-(\d\d)\r\n/;
const started = { traceContext: { startRatio: 1 } };

interface Result {
  readonly received: string;
  readonly spans: readonly Record<string, unknown>[];
}

async function send(fields: string, options: HttpFixtureOptions = {}, target = '/where?secret=1'): Promise<Result> {
  const { backend, proxy, port } = await startFixture(undefined, { spans: true, ...options });
  await rawRequest(port, get(fields, target));
  return { received: backend.received, spans: proxy.spans ?? [] };
}

/** Returns the attributes of a span as a plain object. */
function attributes(span: Record<string, unknown> | undefined): Record<string, unknown> {
  const list = (span?.['attributes'] ?? []) as { key: string; value: Record<string, unknown> }[];
  return Object.fromEntries(list.map(({ key, value }) => [key, Object.values(value)[0]]));
}

test('continues the client trace and passes the proxy span to the backend as its parent', async () => {
  const { received, spans } = await send(context('01'));
  const [, traceId, spanId, flags] = SENT.exec(received) ?? [];
  expect([traceId, flags]).toEqual([TRACE, '01']);
  expect(spanId).not.toBe(PARENT);
  expect(received.match(/traceparent/gi)).toHaveLength(1);
  expect(received).toContain('\r\ntracestate: a=1,b=2\r\n');
  expect(spans).toMatchObject([{ traceId: TRACE, spanId, parentSpanId: PARENT, name: 'GET', kind: 2 }]);
  expect(attributes(spans[0])).toMatchObject({
    'http.request.method': 'GET',
    'http.response.status_code': '200',
    'url.path': '/where',
    'server.address': 'a',
    'client.address': '127.0.0.1',
    'flotilla.backend': 'b1',
  });
  expect(JSON.stringify(spans)).not.toContain('secret');
});

test('forwards only the sampled and random trace flags', async () => {
  expect(SENT.exec((await send(context('ff'))).received)?.[3]).toBe('03');
});

test('records no span for an unsampled request and forwards its context unchanged', async () => {
  const { received, spans } = await send(context('00'), { listener: started });
  expect(received).toContain(context('00'));
  expect(spans).toEqual([]);
  expect((await send('')).spans).toEqual([]);
});

test('records a root span for a trace that the listener starts', async () => {
  const { received, spans } = await send('', { listener: started });
  const [, traceId, spanId] = SENT.exec(received) ?? [];
  expect(spans).toMatchObject([{ traceId, spanId }]);
  expect(spans[0]).not.toHaveProperty('parentSpanId');
});

test('records the phases of a request as ordered span events', async () => {
  const [span] = (await send(context('01'))).spans;
  const events = (span?.['events'] ?? []) as { name: string; timeUnixNano: string }[];
  expect(events.map(({ name }) => name)).toEqual(['connection to the backend', 'request sent', 'response begins']);
  const times = [span?.['startTimeUnixNano'], ...events.map((event) => event.timeUnixNano), span?.['endTimeUnixNano']];
  const ms = times.map((time) => Number(time) / 1e6);
  expect(ms).toEqual(ms.toSorted((a, b) => a - b));
  expect(Math.abs((ms[0] ?? 0) - Date.now())).toBeLessThan(60_000);
});

test('records the failure reason in the span', async () => {
  const proxy = await startProxy(await freePorts(1), { spans: true });
  await rawRequest(proxy.port, get(context('01')));
  expect(proxy.spans).toMatchObject([{ status: { code: 2, message: 'upstream-connect-failure' } }]);
  expect(attributes(proxy.spans?.[0])['error.type']).toBe('upstream-connect-failure');
});
