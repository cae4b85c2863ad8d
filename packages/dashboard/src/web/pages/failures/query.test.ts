/** Tests how pasted IDs and typed filters become a query. */
import { expect, it } from 'vitest';
import { requestIdOf, searchOf } from './query.ts';

const TRACE_ID = '4bf92f3577b34da6a3ce929d0e0e4736';

it.each([
  ['  abc \r\n', 'abc'],
  ['X-Request-Id: abc', 'abc'],
  ['< x-request-id:abc', 'abc'],
  ['x-request-id\tabc', 'abc'],
  ['Request ID: abc', 'abc'],
  ['"clientRequestId": "abc",', 'abc'],
  ['trace_id=abc', 'abc'],
  ['a\u200bbc', 'abc'],
  [`traceparent: 00-${TRACE_ID}-00f067aa0ba902b7-01`, TRACE_ID],
  ['urn:uuid:1234', 'urn:uuid:1234'],
  ['X-Amzn-Trace-Id: Root=1-abc', 'Root=1-abc'],
  ['request-id-7', 'request-id-7'],
  ['X-Request-Id:', ''],
])('extracts the ID from %j', (pasted, id) => {
  expect(requestIdOf(pasted)).toBe(id);
});

it('finds a backend by its address, also if it has an ID of its own', () => {
  const pool = (name: string, id: string, address: string) => ({
    name,
    backends: [{ id, address, weight: 100, state: 'enabled' as const }],
  });
  const pools = [pool('api', 'b1', 'one:80'), pool('shop', 'b1', 'two:80'), pool('blog', 'main', 'two:80')];
  const query = (parameters: Record<string, string>) => searchOf((name) => parameters[name] ?? '', pools).query;
  expect(query({ backend: 'ONE:80' })).toEqual({ pool: 'api', backend: 'b1' });
  expect(query({ backend: 'two:80', pool: 'blog' })).toEqual({ pool: 'blog', backend: 'main' });
  expect(query({ backend: 'gone:80' })).toEqual({ backend: 'gone-80' });
});

it.each([
  [{ pool: ' api ', host: ' ', status: '502' }, { pool: 'api', status: '502' }, false],
  [{ pool: 'api', status: '50' }, { pool: 'api' }, true],
  [{ since: '2026-01-31T22:00', until: 'soon' }, { since: new Date(2026, 0, 31, 22).toISOString() }, false],
  [{ status: '404' }, {}, true],
  [{ requestId: 'x'.repeat(300) }, { requestId: 'x'.repeat(256) }, false],
])('sends only filters that the API accepts (%#)', (parameters: Record<string, string>, query, isStatusInvalid) => {
  expect(searchOf((name) => parameters[name] ?? '')).toEqual({ query, isStatusInvalid });
});
