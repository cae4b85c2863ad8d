/** Checks against the router which changes get a warning or a refusal for opening a backend under any name or port. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { AnyConditions, AnyRoute } from '@flotilla/shared';
import { accessView, changeWarnings, openedPaths } from '@flotilla/shared/runtime';
import { rounds } from '@flotilla/shared/testing';
import { configuredSnapshot } from '../testing/configured-proxy.ts';
import { buildTable } from './build-table.ts';
import { FilterCondition } from './filter-condition.ts';
import { privateCounts, RuntimeRegistry } from './runtime-registry.ts';

interface Listener {
  readonly port: number;
  readonly allow?: readonly string[];
  readonly filters?: NonNullable<AnyRoute['filters']>;
  readonly routes: readonly AnyRoute[];
}
interface Config {
  readonly listeners: readonly Listener[];
  /** The address of each pool's backend. */
  readonly addresses: Readonly<Record<string, string>>;
}
interface Request {
  readonly port: number;
  readonly host: string;
  readonly path: string;
  readonly method: string;
}

const PORTS = [81, 82];
const ORIGINS = PORTS.flatMap((port) => ['a.test', 'b.test', 'any.test', 'other'].map((host) => ({ port, host })));
const TARGETS = ['/', '/z', '/a', '/a/z', '/a/b'].flatMap((path) =>
  ['GET', 'POST'].map((method) => ({ path, method })),
);

function matcherOf({ routes, filters = [] }: Listener) {
  const options = { pools: { p: 1, q: 2, r: 3 }, secrets: { staff: 'alice:x' } };
  const named = routes.map((route, at) => ({ ...(route as object), name: `${at}` }));
  const snapshot = configuredSnapshot({ routes: named, filters: filters as [] }, options);
  const inputs = { nowMs: () => 0, logNowMs: () => 0, random: () => 0 };
  const table = buildTable(snapshot, new RuntimeRegistry(privateCounts(16)), inputs).listeners.get('web')!;
  return (request: Request) => {
    const query = { ...request, clientIp: '127.0.0.1', query: '', header: () => undefined, headerLines: () => [] };
    const spec = table.matchHttp(query)?.spec;
    const applying = [...(snapshot.listeners[0]!.filters ?? []), ...(spec?.filters ?? [])]
      .filter((filter) => new FilterCondition(filter).evaluate(query, null))
      .map(({ type }) => `${type} filter`);
    return { route: routes[Number(spec?.name)], applying };
  };
}

/** Returns the backend that a request would reach if it passed all access rules, and those rules. */
function routerOf({ listeners, addresses }: Config) {
  const all = listeners.map((listener) => ({
    listener,
    actual: matcherOf(listener),
    unrefused: matcherOf({ ...listener, routes: listener.routes.filter(({ pool }) => pool) }),
  }));
  return (request: Request) => {
    const found = all.find(({ listener }) => listener.port === request.port);
    const { route, applying = [] } = found?.unrefused(request) ?? {};
    const rules = [
      ...applying,
      ...(found?.actual(request).route?.respond ? ['response 403'] : []),
      ...(found?.listener.allow ? ['allow list'] : []),
    ];
    return { pool: route?.pool, backend: addresses[route?.pool ?? ''], rules };
  };
}

const viewOf = ({ listeners, addresses }: Config) =>
  accessView({
    listeners: listeners.map((listener) => ({ ...listener, name: `l${listener.port}`, protocol: 'http' })),
    pools: Object.entries(addresses).map(([name, address]) => ({ name, backends: [{ address }] })),
  });

const oneOf = (...choices: AnyConditions[]) => fc.constantFrom(...choices);
const anyHost = oneOf({ host: 'a.test' }, { host: 'a.test' }, { host: 'b.test' }, { host: '*.test' }, {});
const anyPart = oneOf({}, {}, { pathPrefix: '/a' }, { path: '/a/b' }, { method: 'POST' }, { not: [{ path: '/a' }] });
const anyConditions = fc.tuple(anyHost, anyPart).map(([host, part]) => ({ ...host, ...part }));
const login = (when: AnyConditions) => [{ type: 'basic-auth', users: 'staff', when }];
const anyPool = fc.constantFrom('p', 'p', 'q', 'r');
const openRoute = fc.record({ match: anyConditions, pool: anyPool });
const anyRoute: fc.Arbitrary<AnyRoute> = fc.oneof(
  openRoute,
  fc.record({ match: anyConditions, pool: anyPool, filters: anyPart.map(login) }),
  fc.record({ match: anyHost.map((host) => ({ ...host, pathPrefix: '/a' })), respond: fc.constant({ status: 403 }) }),
);
const anyListener = (port: number): fc.Arbitrary<Listener> =>
  fc
    .tuple(
      fc.array(anyRoute, { maxLength: 3 }),
      fc.oneof(
        fc.constant({}),
        fc.constant({}),
        fc.constant({ allow: ['10.0.0.0/8'] }),
        fc.record({ filters: anyConditions.map(login) }),
      ),
    )
    .map(([routes, rules]) => ({ port, routes, ...rules }));

const withListener = (config: Config, at: number, edit: (listener: Listener) => Listener): Config => ({
  ...config,
  listeners: config.listeners.with(at, edit(config.listeners[at]!)),
});
const anyEdit = fc.oneof(
  fc.tuple(fc.nat(1), fc.nat(3), fc.nat(1), fc.array(openRoute, { maxLength: 1 })).map(
    ([at, start, count, added]) =>
      (config: Config) =>
        withListener(config, at, (own) => ({ ...own, routes: own.routes.toSpliced(start, count, ...added) })),
  ),
  anyListener(82).map((listener) => (config: Config) => withListener(config, 1, () => listener)),
  fc.constant((config: Config) => withListener(config, 0, ({ port, routes }) => ({ port, routes }))),
  fc.constant((config: Config) => ({ ...config, addresses: { ...config.addresses, r: 'one:80' } })),
);

const site = { match: { host: 'a.test' }, pool: 'p' };
const refusal = { match: { ...site.match, pathPrefix: '/a' }, respond: { status: 403 } };
const addAlias = (config: Config) =>
  withListener(config, 1, (own) => ({ ...own, routes: [...own.routes, { match: { host: 'b.test' }, pool: 'q' }] }));
/** Random changes reach each of these in about one round of a hundred. */
const RARE_CASES: [Listener, Listener, typeof addAlias][] = [
  [{ port: 81, routes: [] }, { port: 82, routes: [refusal, site] }, addAlias],
  [{ port: 81, routes: [site], allow: ['10.0.0.0/8'] }, { port: 82, routes: [] }, addAlias],
];

const WARNING = /^serves (.+?) without the (.+?) that has protected (?:it so far|the same backend at (.+?);)/;

function requestOf(text: string): Request {
  const [url = '', method = 'GET'] = text.split(' ').toReversed();
  const { port, hostname, pathname } = new URL(url);
  return { port: Number(port), host: hostname, path: pathname, method };
}

test('warns if a change opens a path of a backend that was protected everywhere, and gives only true examples', () => {
  const seen = new Set<string>();
  fc.assert(
    fc.property(anyListener(81), anyListener(82), anyEdit, (first, second, edit) => {
      const before = { listeners: [first, second], addresses: { p: 'one:80', q: 'one:80', r: 'two:80' } };
      const after = edit(before);
      const [old, now] = [routerOf(before), routerOf(after)];
      const rulesAt = (router: typeof old, backend: string | undefined, target: Omit<Request, 'port' | 'host'>) =>
        ORIGINS.map((origin) => router({ ...target, ...origin }))
          .filter((outcome) => outcome.backend === backend)
          .map(({ rules }) => rules);
      const warnings = changeWarnings(viewOf(before), viewOf(after)).flatMap(({ message }) => {
        const [, open, rule = '', closed] = WARNING.exec(message) ?? [];
        return open === undefined ? [] : [{ open: requestOf(open), rule, closed: closed && requestOf(closed) }];
      });

      for (const { open, rule, closed } of warnings) {
        const [was, is] = [old(closed || open), now(open)];
        expect(was.rules).toContain(rule);
        expect(is.rules).not.toContain(rule);
        expect(is.backend).toBeDefined();
        if (!closed) continue;
        expect(was.backend).toBe(is.backend);
        expect(rulesAt(old, is.backend, open)).not.toContainEqual([]);
        seen.add(rule).add(open.port === closed.port ? 'name' : 'port');
        if (was.pool !== is.pool) seen.add('pool');
      }
      const opened = ['one:80', 'two:80'].flatMap((backend) =>
        TARGETS.filter((target) => {
          const previous = rulesAt(old, backend, target);
          const wasProtected = previous.length > 0 && previous.every((rules) => rules.length > 0);
          return wasProtected && rulesAt(now, backend, target).some((rules) => rules.length === 0);
        }),
      );
      expect(warnings.length === 0 ? opened : []).toEqual([]);
    }),
    { numRuns: rounds(600, 5_000), examples: RARE_CASES },
  );
  expect([...seen].toSorted()).toEqual(['allow list', 'basic-auth filter', 'name', 'pool', 'port', 'response 403']);
});

test('refuses a new name that gets around a login, and only with true examples', () => {
  let refusedCount = 0;
  fc.assert(
    fc.property(anyListener(81), anyListener(82), anyEdit, (first, second, edit) => {
      const addresses = { p: 'one:80', q: 'one:80', r: 'two:80' };
      const before = { listeners: [first, second], addresses };
      const after = edit(before);
      const now = routerOf(after);
      const empty = viewOf({ listeners: [], addresses });
      expect([...openedPaths(viewOf(after), viewOf(after))]).toEqual([]);
      const fresh = [...openedPaths(empty, viewOf(after))];
      for (const { open, closed, rule } of [...openedPaths(viewOf(before), viewOf(after)), ...fresh]) {
        const [is, other] = [open, closed].map(({ request, entrance }) => now({ ...request, ...entrance.listener }));
        expect([is!.backend, is!.rules.includes(rule.label)]).toEqual([other!.backend, false]);
        expect(other!.rules).toContain(rule.label);
        refusedCount++;
      }
      const hasBypass = TARGETS.some((target) => {
        const outcomes = ORIGINS.map((origin) => now({ ...target, ...origin })).filter(({ backend }) => backend);
        const logins = outcomes.filter(({ rules }) => rules.join() === 'basic-auth filter');
        return outcomes.some(({ backend, rules }) => rules.length === 0 && logins.some((it) => it.backend === backend));
      });
      expect(fresh.length > 0 || !hasBypass).toBe(true);
    }),
    { numRuns: rounds(300, 5_000) },
  );
  expect(refusedCount).toBeGreaterThan(0);
});
