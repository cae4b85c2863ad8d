/** Tests that W3C trace context is forwarded unchanged, started if configured, and replaced if malformed. */
import { describe, expect, test } from 'vitest';
import { startFixture, get } from '../../testing/http-fixture.ts';
import { rawRequest } from '../../testing/raw-tcp.ts';
import { traceIdOf } from './trace-context.ts';

const ID = '4bf92f3577b34da6a3ce929d0e0e4736';
const GOOD = `00-${ID}-00f067aa0ba902b7-01`;

describe('traceparent parsing', () => {
  test.each([
    ['accepts version 00', GOOD, ID],
    ['accepts an unsampled trace', `00-${ID}-00f067aa0ba902b7-00`, ID],
    ['accepts a later version with extra fields', `01-${ID}-00f067aa0ba902b7-01-what`, ID],
    ['rejects version ff', `ff-${ID}-00f067aa0ba902b7-01`, ''],
    ['rejects version 00 with extra fields', `${GOOD}-what`, ''],
    ['rejects upper case', GOOD.toUpperCase(), ''],
    ['rejects an all-zero trace ID', `00-${'0'.repeat(32)}-00f067aa0ba902b7-01`, ''],
    ['rejects an all-zero parent ID', `00-${ID}-${'0'.repeat(16)}-01`, ''],
    ['rejects a truncated value', GOOD.slice(0, 54), ''],
    ['rejects wrong separators', GOOD.replaceAll('-', '_'), ''],
    ['returns no ID for a missing header', undefined, ''],
  ])('traceIdOf %s', (_, value, id) => expect(traceIdOf(value)).toBe(id));
});

async function sent(startRatio: number, fields: string): Promise<{ received: string; line: Record<string, unknown> }> {
  const { backend, proxy, port } = await startFixture(undefined, {
    listener: { traceContext: { startRatio }, accessLog: { sampleRatio: 1 } },
  });
  await rawRequest(port, get(fields));
  return { received: backend.received, line: proxy.accessLines[0] ?? {} };
}

const FIELDS = `traceparent: ${GOOD}\r\ntracestate: a=1,b=2\r\n`;

test.each([0, 1])('forwards an existing trace context unchanged with startRatio %d', async (startRatio) => {
  const { received, line } = await sent(startRatio, FIELDS);
  expect(received).toContain(FIELDS);
  expect(received.match(/traceparent/g)).toHaveLength(1);
  expect(line['traceId']).toBe(ID);
});

test('starts a trace if the request has none and logs its ID', async () => {
  const { received, line } = await sent(1, '');
  const [, id = ''] = /\r\ntraceparent: 00-([0-9a-f]{32})-[0-9a-f]{16}-01\r\n/.exec(received) ?? [];
  expect(id).toHaveLength(32);
  expect(traceIdOf(`00-${id}-00f067aa0ba902b7-01`)).toBe(id);
  expect(line['traceId']).toBe(id);
  expect((await sent(0, '')).received).not.toContain('traceparent');
});

test('replaces a malformed traceparent and drops its tracestate', async () => {
  const { received } = await sent(1, 'Traceparent: 00-xyz\r\ntracestate: a=1\r\n');
  expect(received.match(/traceparent/gi)).toHaveLength(1);
  expect(received).toMatch(/\r\ntraceparent: 00-[0-9a-f]{32}-[0-9a-f]{16}-01\r\n/);
  expect(received).not.toContain('tracestate');
});
