/** Tests the names of groups, the bounds of the table, and which client is left out. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import '../get-or-insert.ts';
import { type CountedResponse, evidenceOf, groupOf, ResponseTable, widerGroups } from './index.ts';

const response = (group: string, more: Partial<CountedResponse> = {}): CountedResponse => ({
  route: 'web/a',
  pool: 'a',
  backend: 'b1',
  group,
  client: 'visitor',
  result: 'success',
  outcome: null,
  hiddenBy: null,
  isSequel: false,
  weight: 1,
  ...more,
});
const slug = (number: number): string =>
  String(number).replaceAll(/\d/g, (digit) => 'abcdefghij'.charAt(Number(digit)));

it.each([
  ['/', ['GET /', 'GET /**', 'GET']],
  ['/my-article/', ['GET /my-article', 'GET /**', 'GET']],
  ['/api/v2/orders/17', ['GET /api/v2/orders/*', 'GET /api/**', 'GET']],
  ['/reset/AbCdEf/qwertyuiopasdfghjklzxcv', ['GET /reset/*/*', 'GET /reset/**', 'GET']],
  ['/assets/app-1f.js', ['GET /assets/*.js', 'GET scripts', 'GET /assets/**', 'GET']],
  ['/a b with login/**', ['GET /*/*', 'GET /*/**', 'GET']],
])('counts a request for %s in its groups', (path, expected) => {
  const group = groupOf({ method: 'GET', path, hasLogin: false });
  expect([group, ...widerGroups(group)]).toEqual(expected);
});

it('puts no digit or capital of a path into the name of a group, except a version', () => {
  const paths = fc.array(fc.stringMatching(/^[a-cA-C1-3.%-]{0,30}(\.js)?$/)).map((parts) => `/${parts.join('/')}`);
  const property = fc.property(paths, (path) => {
    expect(groupOf({ method: 'x1', path, hasLogin: true })).toMatch(/^OTHER \/[a-z.*/-]{0,130} with login$/);
  });
  fc.assert(property, { seed: 1 });
});

it('keeps a page, a rare form, the totals and the name of a scanner among endless paths and clients', () => {
  const table = new ResponseTable();
  table.add(response('POST /checkout', { result: 'error' }));
  for (let at = 0; at < 10_000; at++) {
    table.add(response(`GET /blog/${slug(at)}`, { client: `c${at}`, result: at % 3 === 0 ? 'redirect' : 'success' }));
    if (at % 10 === 0) table.add(response(`GET /${slug(at)}/x`, { client: 'scanner', result: 'missing' }));
    if (at % 50 === 0) table.add(response('GET /pricing'));
  }
  expect(table.rows().length).toBeLessThan(1_000);
  const copy = new ResponseTable(JSON.parse(JSON.stringify(table.rows())));
  expect([copy.worstClient(), copy.total().total]).toEqual(['scanner', 11_201]);
  expect(Object.fromEntries(copy.groups('scanner'))).toMatchObject({
    GET: { total: 10_200, missing: 0 },
    'GET /blog/**': { total: 10_000 },
    'GET /pricing': { total: 200 },
    'POST /checkout': { error: 1 },
  });
});

it('leaves out the worst client only if another is served', () => {
  const table = new ResponseTable();
  table.add(response('GET /', { client: 'office' }));
  for (const client of ['office', 'office', 'caller']) table.add(response('GET /', { client, result: 'error' }));
  expect(table.worstClient()).toBeNull();
  table.add(response('GET /'));
  expect(table.worstClient()).toBe('office');
});

it('takes a sampled response as one observation, and a hang with its end as one request', () => {
  const table = new ResponseTable();
  for (const result of ['success', 'success', 'hang'] as const) table.add(response('GET /', { result, weight: 100 }));
  table.add(response('GET /', { result: 'error', weight: 100, isSequel: true }));
  expect(table.total()).toMatchObject({ total: 300, hang: 100, error: 100 });
  expect(evidenceOf(table.total())).toMatchObject({ total: 3, success: 2, hang: 1, error: 1 });
});
