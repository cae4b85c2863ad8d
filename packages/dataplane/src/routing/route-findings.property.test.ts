/** Checks the analysis of hidden routes and lost access filters against the router. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { rounds } from '@flotilla/shared/testing';
import { type AnyConditions, type AnyRoute, effectivePosition } from '@flotilla/shared';
import { type RouteFinding, routeFindings } from '@flotilla/shared/runtime';
import { configuredSnapshot } from '../testing/configured-proxy.ts';
import { buildTable } from './build-table.ts';
import { FilterCondition } from './filter-condition.ts';
import { privateCounts, RuntimeRegistry } from './runtime-registry.ts';

type Request = NonNullable<RouteFinding['example']>;

const PATHS = ['/', '/z', '/a', '/a/', '/a/z', '/ab', '/a/b', '/a/b/z', '/a/z.php', '/z.php'];
const VARIANTS = [
  {},
  { method: 'POST' },
  { method: 'PUT' },
  { clientIp: '10.1.2.3' },
  { header: { key: '1' } },
  { query: { q: '1' } },
];
const PLAIN = { method: 'GET', clientIp: '127.0.0.1', header: {}, query: {}, cookie: {} };
const REQUESTS: Request[] = ['a.test', 'b.a.test', 'z.a.test', 'z.test', 'other'].flatMap((host) =>
  PATHS.flatMap((path) => VARIANTS.map((variant) => ({ ...PLAIN, host, path, ...variant }))),
);
const OFFICE = [{ type: 'deny', when: { not: [{ clientIp: ['10.0.0.0/8'] }] } }];
const listenerOf = (routes: readonly AnyRoute[]) => ({ protocol: 'http', port: 80, routes });

function routerOf(routes: readonly AnyRoute[]) {
  const named = routes.map((route, at) => ({ ...(route as object), name: `${at}` }));
  const snapshot = configuredSnapshot({ routes: named }, { pools: { app: 1 } });
  const inputs = { nowMs: () => 0, logNowMs: () => 0, random: () => 0 };
  const listener = buildTable(snapshot, new RuntimeRegistry(privateCounts(16)), inputs).listeners.get('web')!;
  return (request: Request) => {
    const query = {
      ...request,
      query: new URLSearchParams(request.query).toString(),
      header: (name: string) => request.header[name],
      headerLines: () => [],
    };
    const spec = listener.matchHttp(query)?.spec;
    const isDenied = spec?.filters?.some((filter) => new FilterCondition(filter).evaluate(query, null)) === true;
    return { at: Number(spec?.name ?? -1), isDenied, isOpen: spec !== undefined && !isDenied };
  };
}

const oneOf = (...choices: AnyConditions[]) => fc.constantFrom(...choices);
const anyRoute = fc
  .tuple(
    oneOf({}, {}, { host: 'A.test' }, { host: '*.test' }, { host: '*.a.test' }, { host: 'b.a.test' }),
    oneOf({}, {}, { path: '/a' }, ...['/', '/a', '/%61', '/a/', '/ab', '/a/b'].map((pathPrefix) => ({ pathPrefix }))),
    fc.oneof(
      oneOf({}),
      oneOf(
        { method: 'post' },
        { methods: ['GET', 'POST'] },
        { header: { Key: '1' } },
        { query: { q: '1' } },
        { clientIp: ['10.1.0.0/16'] },
        { pathRegex: '\\.php$' },
        { pathSuffix: ['.php'] },
        { not: [{ pathPrefix: '/a/b' }] },
      ),
    ),
    fc.constantFrom<AnyRoute>({}, {}, { filters: OFFICE }, { filters: [{ type: 'deny', when: { pathPrefix: '/a' } }] }),
  )
  .map(([host, path, other, rest]): AnyRoute => ({ match: { ...host, ...path, ...other }, pool: 'app', ...rest }));

const site = { match: { host: 'a.test' }, pool: 'app' };
const admin = { match: { pathPrefix: '/a' }, pool: 'app', filters: OFFICE };
const twoExceptions = [
  { match: { not: [{ path: '/a/b' }] }, pool: 'app' },
  { pool: 'app', filters: [{ type: 'deny' }] },
  { pool: 'app', filters: OFFICE },
];
const reachedAsException = [
  { match: { not: [{ pathPrefix: '/a/b' }] }, pool: 'app' },
  { match: { header: { Key: '1' } }, pool: 'app', filters: [{ type: 'deny', when: { pathPrefix: '/a' } }] },
];

test('reports a loss exactly if the router opens a request, and only routes that the router passes over', () => {
  const seen = new Set<string>();
  const routes = fc.array(anyRoute, { minLength: 1, maxLength: 5 });
  fc.assert(
    fc.property(routes, fc.nat(7), fc.nat(4), fc.option(anyRoute, { freq: 2 }), (before, from, to, added) => {
      // This adds, replaces, moves or deletes a route.
      const moved = to % 2 === 0 ? before.slice(from, from + 1) : [];
      const after = before.toSpliced(from, 1).toSpliced(to, 0, ...(added === null ? moved : [added]));
      const [old, now] = [routerOf(before), routerOf(after)];
      const isLost = (request: Request): boolean => old(request).isDenied && now(request).isOpen;
      const findings = routeFindings(listenerOf(after), listenerOf(before));
      const isTrue = ({ kind, at, example }: RouteFinding): boolean => {
        seen.add(kind);
        if (kind === 'hidden') return REQUESTS.every((request) => now(request).at !== at);
        if (kind === 'lost') return isLost(example!) && now(example!).at === at;
        return now(example!).isOpen && routerOf([after[at]!])(example!).isDenied;
      };
      expect(findings.filter((finding) => !isTrue(finding))).toEqual([]);
      expect(findings.some(({ kind }) => kind === 'lost') ? undefined : REQUESTS.find(isLost)).toBeUndefined();
    }),
    {
      numRuns: rounds(300, 5_000),
      examples: [
        [[admin, site], 7, 0, site],
        [twoExceptions, 1, 1, null],
        [reachedAsException, 0, 0, { match: {}, pool: 'app' }],
      ],
    },
  );
  expect([...seen].toSorted()).toEqual(['bypassed', 'hidden', 'lost']);
});

test('finds every hidden route of a long list of hosts and paths, and places it where it takes effect', () => {
  const others = Array.from({ length: 40 }, (_, at) => ({ match: { host: `h${at}` }, pool: 'app' }));
  const simple = anyRoute.filter(({ match }) =>
    Object.keys(match!).every((name) => /^(host|path|pathPrefix)$/.test(name)),
  );
  fc.assert(
    fc.property(simple, simple, (first, added) => {
      const routes = [...others, first];
      const isReachedAt = (position: number): boolean =>
        REQUESTS.map(routerOf(routes.toSpliced(position, 0, added))).some(({ at }) => at === position);
      const findings = routeFindings(listenerOf([...routes, added]));
      expect(findings.some(({ kind }) => kind === 'hidden')).toBe(!isReachedAt(routes.length));
      expect(isReachedAt(effectivePosition(routes, added))).toBe(true);
    }),
    { numRuns: rounds(40, 1_000), examples: [[{ pool: 'app' }, admin]] },
  );
});

const notFound = { respond: { status: 404 } };

test.each<[string, AnyRoute[], AnyRoute[]]>([
  ['an open path within a protected one', [], [{ match: { path: '/a/up' }, pool: 'app' }, admin]],
  ['a network that needs no login', [], [{ match: { clientIp: ['127.0.0.0/8'] }, pool: 'app' }, admin]],
  ['another application ahead of a protected path', [], [{ ...site, pool: 'other' }, admin]],
  ['a new site ahead of a default response', [notFound], [site, notFound]],
  ['another kind of access filter', [admin], [{ ...admin, filters: [{ type: 'oidc' }] }]],
  ['a new redirect', [admin], [{ match: site.match, redirect: {} }, admin]],
  ['a removed site', [admin], []],
])('does not warn about %s', (_, before, after) => {
  expect(routeFindings(listenerOf(after), listenerOf(before))).toEqual([]);
});

test('reports the loss of a response that closed a path, and of a filter of the listener', () => {
  const closed = listenerOf([{ match: { pathRegex: '^/(admin|staff)/.*$' }, respond: { status: 403 } }, site]);
  const filtered = { ...listenerOf([site]), filters: [{ type: 'jwt', when: { method: 'PUT' } }] };
  expect([closed, filtered].flatMap((before) => routeFindings(listenerOf([site]), before))).toMatchObject([
    { message: 'serves http://a.test/admin/ without the response 403 that has protected it so far' },
    { message: 'serves PUT http://a.test/ without the jwt filter that has protected it so far' },
  ]);
});
