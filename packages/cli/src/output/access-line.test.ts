/** Tests the line that `trace` and `failures` print for a request. */
import { stripVTControlCharacters } from 'node:util';
import type { AccessRecord } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { describeRequest } from './access-line.ts';

test.each<[Partial<AccessRecord>, string]>([
  [{ queueMs: 1 }, '900 ms r1'],
  [{ queueMs: 700, queueReason: 'heavy-client' }, '900 ms (queued 700 ms: heavy-client) r1'],
  [{ queueMs: null, queueReason: 'overload' }, '900 ms (queued: overload) r1'],
])('says why a request with %j has waited', (fields, ending) => {
  const access = {
    listener: 'web',
    client: '10.0.0.1',
    status: 200,
    reason: '',
    durationMs: 900,
    requestId: 'r1',
    ...fields,
  };
  const line = describeRequest({ node: 'n1', time: '12:00', access } as Parameters<typeof describeRequest>[0]);
  expect(stripVTControlCharacters(line).slice(-ending.length)).toBe(ending);
});
