/** Runs `expose` and `describeSite` on random configurations, and compares what the real router does before and after. */
import { expect, it } from 'vitest';
import { loadExpose } from '@flotilla/cli/testing';
import { compileListener, decideRoute, routeQuery } from '@flotilla/dataplane/table';
import type { Config } from '@flotilla/shared';
import { choosePlacement, expandApp, replaceResources } from '@flotilla/controlplane/testing';
import { type App, describeSite, type Document } from '@flotilla/shared/apps';
import { accessView, openedPaths } from '@flotilla/shared/runtime';
import { routeSpec, validateConfig } from '@flotilla/shared/schema';
import { CERTIFICATE_ONE, CERTIFICATE_TWO, freshSeed, rounds } from '@flotilla/shared/testing';
import { SeededRandom } from '../harness/random.ts';

const { collectTargets, findLostRule, firstApp, withOptions } = await loadExpose();

const CASES_COUNT = rounds(500, 5_000);
/** The third part of a backend's address identifies its application. */
const APPLICATIONS = ['shop', 'chat', 'blog'];
const SITES = ['a.test', 'b.test', 'www.a.test', '*.a.test'];
const HOSTS = ['a.test', 'b.test', 'www.a.test', 'x.a.test', 'other.test'];
const PATHS = ['/page', '/admin/x', '/admin/up', '/ws', '/upload', '/.git'];
const [OFFICE, OUTSIDE, BLOCKED] = ['10.1.0.1', '203.0.113.1', '198.51.100.1'];
const NETWORK = ['10.1.0.0/16'];
const LOGIN = { type: 'basic-auth', users: 'staff' };
const ONLY_OFFICE = { type: 'deny', when: { not: [{ clientIp: NETWORK }] } };

/** Validates a document and adds its defaults, as the cluster does. */
function stored(document: object): Document {
  const result = validateConfig(document);
  if (!result.ok) throw new Error(JSON.stringify(result.errors));
  return result.config;
}

/** Returns the routes of one site, or without a host, those of a recipe for all hosts. */
function siteRoutes(random: SeededRandom, host: string | null, pool: string): object[] {
  const at = (pathPrefix: string | null, more = {}) => ({ host, pathPrefix, ...more });
  const refusal = { respond: { status: 403 } };
  const admin = random.pick([
    [{ match: at('/admin'), pool, filters: [random.pick([LOGIN, ONLY_OFFICE])] }],
    [
      { match: at('/admin', { clientIp: NETWORK }), pool },
      { match: at('/admin'), ...refusal },
    ],
    [
      { match: at('/admin/up'), pool },
      { match: at('/admin'), pool, filters: [LOGIN] },
    ],
  ]);
  const filters = [random.pick([LOGIN, ONLY_OFFICE, { ...LOGIN, when: { pathPrefix: '/admin' } }])];
  const parts: [number, object[]][] = [
    [0.2, [{ match: at('/.git'), ...refusal }]],
    [0.3, [{ match: at('/ws'), pool: 'chat' }]],
    [0.2, [{ match: at('/upload'), pool, maxRequestBodyBytes: 5_000 }]],
    [0.35, admin],
    [1, [{ match: at(null), pool, ...(random.chance(0.2) && { filters }) }]],
  ];
  return parts.flatMap(([ratio, routes]) => (random.chance(ratio) ? routes : []));
}

/** An unusual listener has its routes in any order, and lacks some. */
function listenerOn(random: SeededRandom, port: number, isUsual: boolean): object {
  const sites = SITES.filter(() => random.chance(0.3)).flatMap((host) =>
    port === 80 && random.chance(0.2)
      ? [{ match: { host }, redirect: { scheme: 'https' } }]
      : siteRoutes(random, host, isUsual && host === 'b.test' ? 'blog' : random.pick(['shop', 'shop', 'blog'])),
  );
  const rest = random.chance(0.5)
    ? siteRoutes(random, null, 'shop')
    : random.pick<object[]>([
        [],
        [{ respond: { status: 404 } }],
        port === 80 ? [{ redirect: { scheme: 'https' } }] : [],
      ]);
  const leading = random.chance(0.2) ? [{ match: { pathPrefix: '/.git' }, respond: { status: 403 } }] : [];
  const routes = [...leading, ...sites, ...rest]
    .map((route, at) => ({ route, rank: isUsual ? at : at + random.integer(-4, 4) }))
    .filter(() => isUsual || random.chance(0.85))
    .toSorted((a, b) => a.rank - b.rank)
    .map(({ route }) => route);
  const when = { pathPrefix: '/admin', ...(random.chance(0.5) && { host: random.pick(SITES) }) };
  const rule = random.pick([{ filters: [{ ...LOGIN, when }] }, { allow: NETWORK }, { deny: [`${BLOCKED}/32`] }]);
  const tls = { certificates: ['one'], ...(!isUsual && random.chance(0.15) && { clientCa: 'corp' }) };
  const scheme = port === 443 ? { protocol: 'https', tls } : { protocol: 'http' };
  return { name: `port-${port}`, port, ...scheme, routes, ...(random.chance(0.3) && rule) };
}

function randomCluster(random: SeededRandom, isUsual: boolean): Document {
  const ports = [80, ...(random.chance(0.5) ? [443] : []), ...(!isUsual && random.chance(0.3) ? [8080] : [])];
  return stored({
    listeners: ports.map((port) => listenerOn(random, port, isUsual)),
    pools: APPLICATIONS.map((name, at) => ({ name, backends: [{ id: 'b1', address: `10.0.${at}.1:80` }] })),
    certificates: [
      { name: 'one', ...CERTIFICATE_ONE },
      { name: 'corp', certPem: CERTIFICATE_TWO.certPem },
    ],
    secrets: [{ name: 'staff', value: 'alice:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=' }],
  });
}

interface Exchange {
  readonly port: number;
  readonly host: string;
  readonly path: string;
  readonly client: string;
  /** A status, the target of a redirect, or `forwarded`. */
  readonly result: string;
  readonly backends: readonly string[];
  /** The credentials that the client must have. */
  readonly needs: readonly string[];
  readonly bodyLimit?: number | undefined;
}

function exchangesOf(document: Document): Exchange[] {
  const { listeners, pools } = document as Config;
  return listeners.flatMap((config) => {
    const listener = compileListener({ ...config, routes: config.routes.map(routeSpec) });
    const send = (host: string, path: string, client: string): Exchange => {
      const request = { port: config.port, host, path, client, backends: [], needs: [] };
      const query = routeQuery({ host, path, query: '', method: 'GET', clientIp: client }, []);
      const decision = decideRoute(listener, query, host);
      if (typeof decision === 'string') return { ...request, result: '403' };
      const types = decision.filters.filter(({ applies }) => applies).map((filter) => filter.config.type);
      if (types.includes('deny')) return { ...request, result: '403' };
      if (decision.route === null) return { ...request, result: '503' };
      const { action, maxRequestBodyBytes: bodyLimit } = decision.route.spec;
      if (action.type === 'respond') return { ...request, result: `${action.status}` };
      if (action.type !== 'pool') return { ...request, result: JSON.stringify(action) };
      const backends = pools.find(({ name }) => name === action.split[0]!.pool)!.backends.map(({ address }) => address);
      const needs = [...new Set([...types, ...(config.tls?.clientCa ? ['client-certificate'] : [])])].toSorted();
      return { ...request, result: 'forwarded', backends, needs, bodyLimit };
    };
    return HOSTS.flatMap((host) => [
      ...PATHS.flatMap((path) => [OFFICE, OUTSIDE].map((client) => send(host, path, client))),
      send(host, '/page', BLOCKED),
    ]);
  });
}

const keyOf = ({ port, host, path, client }: Exchange): string => `${port} ${host}${path} from ${client}`;
const isBelow = (site: string, host: string): boolean =>
  site === host || (site[0] === '*' && host.endsWith(site.slice(1)));

/**
 * Returns the requests that get to a backend with fewer rules than any request for that path has needed. A site that sends
 * `/ws` elsewhere does not protect it thereby, so that path counts only for the chat. As for any write, a site's own
 * rule may take the place of another, and a list of blocked clients makes no path private.
 */
function openings(before: readonly Exchange[], after: readonly Exchange[]): string[] {
  return after
    .filter(({ client }) => client !== BLOCKED)
    .flatMap((now) =>
      now.backends.flatMap((backend) => {
        const ways = before.filter(({ path, backends }) => path === now.path && backends.includes(backend));
        const isAsOpen = ({ client, needs }: Exchange): boolean =>
          (client === now.client || now.client === OFFICE) && needs.every((need) => now.needs.includes(need));
        const isDiverted = now.path === '/ws' && backend !== '10.0.1.1:80';
        const outside = after.find((other) => keyOf(other) === keyOf({ ...now, client: OUTSIDE }));
        const hasOwnRule = now.needs.length > 0 || outside?.result === '403';
        return isDiverted || hasOwnRule || ways.length === 0 || ways.some(isAsOpen) ? [] : keyOf(now);
      }),
    );
}

function withApp(document: Document, app: App): Document {
  const cluster = {
    ...document,
    nowMs: 0,
    mayShare: () => true,
    isIssued: () => true,
    ownerOfListener: () => undefined,
  };
  const resources = expandApp(app, choosePlacement(app, cluster));
  return stored(replaceResources(document, resources, resources));
}

/** Returns the port of the site and the new configuration, or the step that refuses the change. */
function expose(document: Document, host: string, options: Parameters<typeof withOptions>[1]) {
  let app: App;
  try {
    app = withOptions(firstApp(document, host, options, []), options);
  } catch (error) {
    if (String(error).includes('cannot become an app')) return 'notDescribed';
    throw error;
  }
  const place = app.certificate
    ? ({ protocol: 'https', port: app.httpsPort ?? 443 } as const)
    : ({ protocol: 'http', port: app.httpPort ?? 80 } as const);
  if (findLostRule(document, { ...place, host, address: null }, options) !== null) return 'lostRule';
  const changed = withApp(document, app);
  const isOpened = openedPaths(accessView(document), accessView(changed)).next().done !== true;
  return isOpened ? 'refusedByCluster' : { port: place.port, changed };
}

it('changes no other host and opens no protected path with the app of `expose`', () => {
  const seen = { notDescribed: 0, lostRule: 0, refusedByCluster: 0, accepted: 0 };
  for (let index = 0; index < CASES_COUNT; index++) {
    const random = new SeededRandom(freshSeed(index));
    const isUsual = random.chance(0.5);
    const document = randomCluster(random, isUsual);
    const site = random.pick(SITES);
    const before = exchangesOf(document);
    const current = before.findLast(
      ({ host, path, backends }) => isBelow(site, host) && path === '/page' && backends[0],
    );
    const known = isUsual ? (current?.backends[0] ?? '10.0.0.1:80') : `10.0.${random.integer(0, 2)}.1:80`;
    const to = random.pick([[known], [known, '10.0.9.1:80'], [known, '10.0.9.1:80'], ['10.0.9.1:80']]);
    const https = { certificate: 'one' };
    const options = random.pick([{}, {}, https, https, { plainHttp: true }, { ...https, httpsPort: 8443 }]);
    const context = `case ${index}: expose ${site} --to ${to.join()} ${JSON.stringify(options)}`;
    const result = expose(document, site, { ...options, to: collectTargets(to.join()) });
    seen[typeof result === 'string' ? result : 'accepted']++;
    if (typeof result === 'string') continue;
    const after = exchangesOf(result.changed);
    const afterByKey = new Map(after.map((exchange) => [keyOf(exchange), exchange]));
    const others = before.filter(({ host }) => !isBelow(site, host));
    expect(
      others.map((exchange) => afterByKey.get(keyOf(exchange))),
      context,
    ).toEqual(others);
    expect(openings(before, after), context).toEqual([]);
    const page = { ...after[0]!, port: result.port, host: site.replace('*', 'x'), path: '/page', client: OFFICE };
    expect(afterByKey.get(keyOf(page))?.backends.toSorted(), context).toEqual(to);
  }
  for (const [kind, count] of Object.entries(seen)) expect(count, kind).toBeGreaterThan(0);
  expect(seen.accepted).toBeGreaterThan(CASES_COUNT / 3);
});

it('describes a site as an app whose expansion changes no response', () => {
  let describedCount = 0;
  for (let index = 0; index < CASES_COUNT; index++) {
    const random = new SeededRandom(freshSeed(index));
    const document = randomCluster(random, random.chance(0.5));
    const described = describeSite(document, random.pick(SITES));
    if (!described.ok) continue;
    describedCount++;
    const { app } = described;
    const taken = withApp(document, app);
    expect(exchangesOf(taken), `case ${index}: ${JSON.stringify(app)}`).toEqual(exchangesOf(document));
    expect(taken.pools).toEqual(document.pools);
  }
  expect(describedCount).toBeGreaterThan(CASES_COUNT / 2);
});
