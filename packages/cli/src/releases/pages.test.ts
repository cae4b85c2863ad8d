/** Tests which pages a deployment requests, and how it grades and compares the responses. */
import type { BackendProbe } from '@flotilla/shared';
import { expect, it } from 'vitest';
import * as pages from './pages.ts';

const { none, error, refused, good } = pages.GRADES;
const { failedWith } = pages;
const route = (host: string | null, path: string | null, conditions: string[] = [], pool = 'web') => ({
  host,
  path,
  conditions,
  pools: [{ pool }],
});
const list = (listeners: object[], named: string[] = [], configured: object[] = []): string[] =>
  pages.pagesOf('web', { listeners, configured } as unknown as pages.Routing, named).map(pages.pageText);
const probe = (status: number | null, more: Partial<BackendProbe> = {}): BackendProbe => ({
  ok: status !== null && status < 500,
  status,
  failure: null,
  detail: '',
  latencyMs: 1,
  ...more,
});

it('requests hosts and prefixes, preferably with TLS, but no exact paths and no routes for other methods', () => {
  const routes = [
    route('a.test', '/cron.php'),
    route('a.test', '/upload*', ['method POST']),
    route('a.test', '~ ^/x.*'),
    route('a.test', '/api*', ['method GET, POST']),
    route('a.test', null),
    route('*.b.test', null),
    route('c.test', null, [], 'other'),
  ];
  const listeners = [
    { protocol: 'http', routes: [route('a.test', null)] },
    { protocol: 'tcp', routes: [route(null, null)] },
    { protocol: 'https', routes },
  ];
  expect(list(listeners)).toEqual(['https://a.test/api', 'https://www.b.test/', 'https://a.test/']);
});

it('bounds the routed pages, adds the named ones with the host of their route, and applies rewrites', () => {
  const many = Array.from({ length: 30 }, (_, at) => route(`${at}.test`, null));
  const listeners = [{ name: 'l', protocol: 'https', routes: [route('x.test', '/v1*'), ...many] }];
  const rewritten = { match: { host: 'x.test', pathPrefix: '/v1' }, rewrite: { pathPrefix: '/inner', host: null } };
  const found = list(listeners, ['/inner/a b', 'http://y.test/z?q=1'], [{ name: 'l', routes: [rewritten] }]);
  expect(found.slice(0, 3)).toEqual(['https://x.test/inner/a%20b', 'http://y.test/z?q=1', 'https://x.test/inner']);
  expect(found).toHaveLength(10);
});

it('grades responses, and expects only some failures from a server that is loading', () => {
  const results = [probe(200), probe(302), probe(404), probe(500), probe(200, { ok: false }), probe(503), probe(null)];
  const graded = results.map(pages.resultOf);
  expect(graded.map(({ grades }) => grades.status)).toEqual([good, good, refused, error, error, error, none]);
  expect(graded.flatMap(({ mayBeLoading }, at) => (mayBeLoading === true ? at : []))).toEqual([5, 6]);
});

it.each([
  ['fails only on the new release', error, good, [good, error], 'worse'],
  ['is refused, and no old server is left', refused, good, [], 'worse'],
  ['failed before on this server alone', error, error, [good], 'worse'],
  ['hangs while the old servers send errors', none, error, [error], 'worse'],
  ['has begun to fail on the old servers too', error, good, [error, error], 'shared'],
  ['has always been refused', refused, refused, [refused], 'no-worse'],
  ['failed before, and no old server is left', error, error, [], 'no-worse'],
] as const)('compares a page that %s', (...row) => {
  const [, now, before, old, verdict] = row;
  expect(pages.comparePage(failedWith(now), failedWith(before), old.map(failedWith))).toBe(verdict);
});

/** A node follows the redirects, and `movedTo` stays null if they change only the query or the scheme. */
const loaded = (movedTo: string | null, ...missing: string[]): pages.PageResult => {
  const missingFiles = missing.map((path) => ({ path, detail: 'status 404' }));
  return pages.resultOf(probe(200, { followed: { movedTo, missingFiles } }));
};

it.each([
  ['lacks a file', loaded(null, '/a.js'), loaded(null), 'worse'],
  ['lacks one more file', loaded(null, '/a.js', '/b.css'), loaded(null, '/b.css'), 'worse'],
  ['lacks as many files as before', loaded(null, '/new.js'), loaded(null, '/old.js'), 'no-worse'],
  ['redirects to an installer', loaded('/install.php'), loaded(null), 'worse'],
  ['has always redirected to a login', loaded('/login'), loaded('/login'), 'no-worse'],
  ['redirects only to add a query', loaded(null), pages.resultOf(probe(200)), 'no-worse'],
])('compares a loaded page that %s', (_, now, before, verdict) => {
  expect(pages.comparePage(now.grades, before.grades, [before.grades])).toBe(verdict);
});

it('counts a file as lost if it does not exist and is not accepted, but not if it needs a login', () => {
  const details = { '/a.js': 'status 404', '/b.js': 'an HTML page', '/c.js': 'status 401', '/d.js': 'status 404' };
  const missingFiles = Object.entries(details).map(([path, detail]) => ({ path, detail }));
  const result = pages.resultOf(probe(200, { followed: { movedTo: null, missingFiles } }));
  expect(pages.unacceptedLosses(result, ['/d.js'])).toEqual(['/a.js', '/b.js']);
});

it('names the target of a redirect and the first missing file', () => {
  expect(loaded('/install.php', '/a.js', '/b.js', '/c.js').text).toBe(
    'status 200 after a redirect to /install.php, but its file /a.js gets status 404, and 2 more are missing',
  );
});

it('recalls all grades of a page from their text, and without them suspects only a server error', () => {
  const page = { scheme: 'http', host: 'a.test', path: '/' } as const;
  const known = new Map<string, pages.Grade>();
  const { grades } = loaded(null, '/a.js');
  pages.rememberGrades(known, page, grades);
  const decoded = pages.decodeGrades(pages.encodeGrades(known));
  expect(pages.recallGrades(decoded, page)).toEqual(grades);
  expect(pages.recallGrades(decoded, { ...page, path: '/other' })).toEqual(failedWith(refused));
});

it('takes a redirect to another page than before as worse, unless either destination varies', () => {
  const redirect = { status: pages.GRADES.good, place: pages.GRADES.none, files: pages.GRADES.good } as const;
  const [login, installer] = [
    { ...redirect, destination: '/login' },
    { ...redirect, destination: '/install.php' },
  ];
  expect(pages.comparePage(installer, redirect, [login])).toBe('worse');
  expect(pages.comparePage(login, redirect, [login])).toBe('no-worse');
  expect(pages.comparePage(installer, redirect, [redirect])).toBe('no-worse');
  expect(pages.comparePage(redirect, login, [])).toBe('no-worse');
});
