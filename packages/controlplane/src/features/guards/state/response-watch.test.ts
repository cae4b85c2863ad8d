/** Tests which changes in the responses of a pool make a guard undo a change. */
import type { ResponseClass, ResponseRow } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { counts } from '../testing/counts.ts';
import { GuardedCluster, type Load, sites } from '../testing/guarded-cluster.ts';

const GUARD = { watchMs: 30_000 };
const [BEFORE, AFTER] = [sites(['x=a', { pool: 'b' }]), sites(['x=c', { pool: 'b' }])];

const row = (group: string, result: ResponseClass, total: number, client = ''): ResponseRow => [
  client,
  group,
  { total, squares: total, [result]: total },
];
const [PAGES, MISSING] = [row('GET /news/*', 'success', 90), row('GET /news/*', 'missing', 2)];
const checkout = (result: ResponseClass) => row('POST /secret-checkout', result, 1);

/** `untested` requests are answered by the cache or a filter. */
function load(rows: ResponseRow[], { host = 'x', untested = 0 } = {}): Load {
  const sum = (name: 'total' | 'error') => rows.reduce((total, [, , own]) => total + (own[name] ?? 0), 0);
  const requests = sum('total') + untested;
  return { routes: { [host]: counts({ requests, errors: sum('error'), untested }) }, responses: { [host]: rows } };
}
const USUAL = load([PAGES, MISSING, checkout('success')]);

function outcomeOf(cluster: GuardedCluster, after: Load, document: object = AFTER): string {
  const revision = cluster.apply(document, GUARD);
  for (let round = 0; round < 1_200 && cluster.guard(revision).endedAt === null; round++) cluster.run(200, after);
  const { status, cause, evidence } = cluster.guard(revision);
  return `${cause ?? status}: ${evidence.join('; ')}`;
}

function serving(before = USUAL): GuardedCluster {
  const cluster = new GuardedCluster(BEFORE);
  cluster.run(30_000, before);
  return cluster;
}

it.each<[string, Load, RegExp]>([
  ['nothing changes', USUAL, /^healthy/],
  ['a rare form fails', load([PAGES, checkout('error')]), /^errors: route x .*POST of one path: \d+ of \d+ .*failed/],
  ['a rare form hangs', load([PAGES, checkout('hang')]), /^stalled: /],
  ['the only caller of a form is denied', load([PAGES, row('POST /secret-checkout', 'denied', 1, 'one')]), /^4xx: /],
  ['a rare form is denied', load([PAGES, checkout('denied')]), /^4xx: /],
  ['all pages are lost', load([row('GET /news/*', 'missing', 90), checkout('success')]), /^4xx: .*GET: .*missing/],
  ['all get a cookie, and the pages are lost', load([row('GET /news/* with login', 'missing', 90)]), /^4xx: .*missing/],
  ['a scanner arrives', load([PAGES, row('GET /news/*', 'missing', 50, 'scanner')]), /^healthy/],
  ['a cache now serves the pages that exist', load([MISSING, checkout('success')], { untested: 90 }), /^healthy/],
  ['a new login answers most requests', load([row('GET /news/*', 'success', 5)], { untested: 90 }), /^healthy/],
])('judges a change after which %s, and logs no path', (_, after, expected) => {
  const outcome = outcomeOf(serving(), after);
  expect(outcome).toMatch(expected);
  expect(outcome).not.toMatch(/secret|news/);
});

it('undoes the same mistake again, although the first attempt is in its past', () => {
  const cluster = serving();
  for (const _ of [1, 2, 3]) expect(outcomeOf(cluster, load([PAGES, checkout('denied')]))).toMatch(/^4xx/);
});

it('keeps an attempt to repair a form that had begun to fail', () => {
  const [cluster, failing] = [serving(), load([PAGES, checkout('error')])];
  cluster.run(12_000, failing);
  expect(outcomeOf(cluster, failing)).not.toMatch(/^errors/);
});

it('keeps a change despite an outage of ten seconds that begins later', () => {
  const cluster = serving();
  const revision = cluster.apply(AFTER, GUARD);
  cluster.run(4_000, USUAL);
  cluster.run(10_000, load([row('GET /news/*', 'error', 90)]));
  cluster.run(40_000, USUAL);
  expect(cluster.guard(revision).status).toBe('inconclusive');
});

it('does not compare a new site with the default route', () => {
  const cluster = serving(load([PAGES], { host: '*' }));
  const document = sites(['x=a', 'new=c', { pool: 'b' }]);
  const after = load([row('GET /news/*', 'success', 40), row('GET /news/*', 'denied', 50)], { host: 'new' });
  expect(outcomeOf(cluster, after, document)).toMatch(/^healthy/);
});
