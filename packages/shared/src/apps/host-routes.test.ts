/** Where the routes of a host go in a listener. */
import { expect, it } from 'vitest';
import { replaceRoutes, type Route, widerHosts } from './index.ts';

/** `host/path`, with `!` for a refusal. */
function route(text: string): Route {
  const [, refusal, host = '', pathPrefix] = /^(!?)([^/]*)(\/.*)?$/.exec(text) ?? [];
  const match = { ...(host !== '*' && { host }), ...(pathPrefix && { pathPrefix }) };
  return { name: text, match, ...(refusal ? { respond: { status: 403 } } : { pool: 'p' }) };
}

function replaced(before: string, own: string): string {
  const wanted = Map.groupBy(own.split(' ').map(route), ({ match }) => match?.host ?? '*');
  return replaceRoutes(before.split(' ').map(route), wanted)
    .map(({ name }) => name)
    .join(' ');
}

it.for([
  ['ahead of the default route', 'a.test *', 'b.test', 'a.test b.test *'],
  ['behind a refusal for all hosts', '!*/.git */static *', 'b.test', '!*/.git b.test */static *'],
  ['behind a refusal for its domain', '!*.test/.git *', 'b.test', '!*.test/.git b.test *'],
  ['ahead of all routes of a wildcard site', '!*.test/admin *.test', 'b.test', 'b.test !*.test/admin *.test'],
  ['behind the hosts that it covers', '*/static a.test *', '*.test', '*/static a.test *.test *'],
  ['ahead of the default route, even if that hides such a host', '* a.test', '*.test', '*.test * a.test'],
  ['by its specificity among other new hosts', '*', '*.test *.a.test b.a.test', 'b.a.test *.a.test *.test *'],
])('puts a new host %s', ([, before = '', own = '', after]) => {
  expect(replaced(before, own)).toBe(after);
});

it('leaves each route of a host on its side of the routes for many hosts', () => {
  expect(replaced('a.test/x */static a.test', 'a.test/new a.test/x a.test/y a.test')).toBe(
    'a.test/new a.test/x */static a.test/y a.test',
  );
});

it('puts the first route for all requests of a wildcard behind the hosts that it covers', () => {
  expect(replaced('*.test/x a.test * b.test', '*.test/x *.test')).toBe('*.test/x a.test *.test * b.test');
});

it('keeps the identity of unchanged routes and lists, and ignores routes that pass TLS through', () => {
  const routes = [
    { match: { sni: 'a.test' }, passthrough: true },
    route('a.test/x'),
    route('A.test.'),
    route('b.test'),
  ];
  expect(replaceRoutes(routes, new Map([['b.test', [route('b.test')]]]))).toBe(routes);
  const next = replaceRoutes(routes, new Map([['a.test', [route('a.test/x')]]]));
  expect(next.map((item) => routes.indexOf(item))).toEqual([0, 1, 3]);
});

it('lists the wildcards that cover a host', () => {
  expect(widerHosts('a.b.test')).toEqual(['*.b.test', '*.test', '*']);
  expect(widerHosts('*.b.test')).toEqual(['*.test', '*']);
  expect(widerHosts('*')).toEqual([]);
});
