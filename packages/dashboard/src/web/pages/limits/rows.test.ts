/** Tests the texts and the search of the Rate limits page. */
import type { RateLimitStatus } from '@flotilla/shared/api';
import { expect, it } from 'vitest';
import { allowanceText, scopeText, selectRows } from './rows.ts';

it.each([
  [5, 60_000, 5, '5 per minute'],
  [1000, 90_000, 2000, '1,000 per 90 seconds, burst 2,000'],
  [1, 1500, 1, '1 per 1,500 ms'],
  [1, null, null, '1 open connection'],
])('formats a limit of %j in %j ms with the burst %j', (limit, perMs, burst, text) => {
  expect(allowanceText({ limit, perMs, burst })).toBe(text);
});

it.each([
  [null, 'All of web'],
  [{ host: null, path: null, conditions: [] }, 'Any host and path'],
  [{ host: 'a.test', path: '/v2*', conditions: ['method POST'] }, 'a.test/v2*, method POST'],
  [{ host: 'a.test', path: '~ ^/x', conditions: [] }, 'a.test ~ ^/x'],
])('describes the route %j', (route, text) => {
  expect(scopeText({ listener: 'web', route: route && { key: 'k', ...route } })).toBe(text);
});

it.each([
  ['', ['login', 'api', 'idle'], ['login/10.0.0.1', 'login/10.0.0.2', 'api/abc123']],
  ['login', ['login'], ['login/10.0.0.1', 'login/10.0.0.2']],
  ['10.0.0.2', ['login'], ['login/10.0.0.2']],
  ['abc123', ['api'], ['api/abc123']],
  ['idle', ['idle'], []],
])('finds limits and keys for the search %j', (search, limitIds, keyIds) => {
  const limit = (id: string, keys: object[] | null) =>
    ({ id, name: id, listener: 'web', route: null, key: 'client-ip', keys }) as RateLimitStatus;
  const client = (value: string, count: number) => ({ type: 'client', value, sha256: null, count, lastSeenAgoMs: 0 });
  const items = [
    limit('login', [client('10.0.0.1', 5), client('10.0.0.2', 1)]),
    limit('api', [{ type: 'header', value: 'sk', sha256: 'abc123', count: 9, lastSeenAgoMs: 60_000 }]),
    limit('idle', null),
  ];
  const { limits, keys } = selectRows(items, (text) => text.includes(search));
  expect([limits.map(({ id }) => id), keys.map(({ id }) => id)]).toEqual([limitIds, keyIds]);
});
