/** Tests the argument of `flotilla purge`, and how commands show the use of the cache. */
import { type AccessRecord, cacheEventText, cacheSummary } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { describeRequest } from '../../output/index.ts';
import { parsePurgeTarget } from './purge.ts';

it.each([
  ['Example.com.', 'example.com', '/', undefined],
  ['*.example.com/blog/*', '*.example.com', '/blog/', undefined],
  ['https://example.com:8443/a?b=/c#d', 'example.com', '/a', 'b=/c'],
  ['example.com?p=7', 'example.com', '/', 'p=7'],
  ['http://[::1]:8080/a#b?', '[::1]', '/a', undefined],
])('reads the host, the prefix and the query of %s', (text, host, pathPrefix, query) => {
  expect(parsePurgeTarget(text)).toEqual({ host, pathPrefix, query });
});

it('takes an exact URL literally', () => {
  expect(parsePurgeTarget('example.com/a*', true)).toEqual({ host: 'example.com', pathPrefix: '/a*', query: '' });
});

it.each(['/blog', '*', 'ftp://example.com', 'ann@example.com'])('rejects %s as a target of a purge', (text) => {
  expect(() => parsePurgeTarget(text)).toThrow('does not begin with a host');
});

it('sums up hits and the most frequent reasons, and shows nothing without a cache', () => {
  const rates = { hit: 900, 'stale-if-error': 30, stored: 7, cookie: 20, method: 1, private: 40, vary: 2 };
  const events = Object.entries(rates).map(([event, rate]) => ({ filter: 'cache', event, rate }));
  const other = { filter: 'deny', event: 'denied', rate: 500 };
  expect(cacheSummary([...events, other])).toBe(
    '93 % hits, 1 % stored; not stored: 4 % private, 2 % cookie, < 1 % vary',
  );
  expect(cacheSummary([other])).toBe('');
});

it('names the event of the cache in the line of a request, and explains a miss', () => {
  const line = (fields: object) =>
    describeRequest({ node: 'n1', time: '', access: { status: 200, ...fields } as AccessRecord });
  expect(line({ cache: 'private' })).toContain('(cache: private)');
  expect(line({})).not.toContain('cache');
  expect(['hit', 'private'].map(cacheEventText)).toEqual(['hit', 'not stored, because the response has `private`']);
});
