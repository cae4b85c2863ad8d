/**
 * `POST /v1/pools/:pool/backends/:name/probe`: this node checks a backend once, or requests a page from it. The result
 * changes no verdict. The address always comes from the configuration, and no body is returned.
 */
import {
  backendAuthority,
  type BackendSpec,
  coversHost,
  FlotillaError,
  type ListenerSpec,
  type PoolSpec,
  requestSet,
  routeSplit,
} from '@flotilla/shared';
import { closed, oneOf } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type, { type Static } from 'typebox';
import { idParameter, mayConfigure } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { Member } from '../../node/member.ts';
import { compileRouting } from '../../state-machine/index.ts';
import type { Fetched, Site } from './follow-page.ts';
import { NO_SOCKET, type probe } from './probe.ts';
import { failureKind } from './role-memory.ts';
import { poolTargets, type ProbeResult, type ProbeTarget } from './target.ts';

const TIMEOUT_DEFAULT_MS = 5_000;
const TIMEOUT_MAX_MS = 30_000;
/** Probes bypass the limits of a pool, so they must not be able to flood a backend. */
const RUNNING_MAX_COUNT = 64;
const LOCATION_MAX_CHARS = 1_024;

const PageSchema = closed({
  path: Type.Optional(
    Type.String({ pattern: '^/[!-"$-~]*$', maxLength: 1_024, description: 'The path to request, by default `/`.' }),
  ),
  host: Type.Optional(
    Type.String({
      pattern: '^([\\w.-]{1,253}|\\[[0-9A-Fa-f:.]{2,45}\\])(:\\d{1,5})?$',
      description: "The Host header, by default that of the pool's check.",
    }),
  ),
  scheme: Type.Optional(oneOf(['http', 'https'] as const, 'The value of X-Forwarded-Proto, by default http.')),
  timeoutMs: Type.Optional(Type.Integer({ minimum: 10, maximum: TIMEOUT_MAX_MS })),
  follow: Type.Optional(
    Type.Boolean({
      description: 'Follow redirects within the host, and request the scripts and style sheets of the page.',
    }),
  ),
});

type Page = Static<typeof PageSchema>;

interface Probing {
  readonly probe: typeof probe;
  readonly secret: ProbeTarget['secret'];
}

export function probeRoute(app: FastifyInstance, node: NodeServices, probing: Probing): void {
  let runningCount = 0;
  routeGroup(app, node.api, 'observation').add('POST /v1/pools/:pool/backends/:name/probe', {
    summary:
      "Run the pool's health check once from this node, or with any field in the body, request a page as a client would. Only admins may request pages other than `/`, the check's and those that the pool's routes name",
    role: 'operator',
    params: closed({ pool: idParameter, name: idParameter }),
    body: Type.Union([Type.Null(), PageSchema]),
    async handle(request) {
      const page = (request.body ?? {}) as Page;
      const { member, pool, backend } = findBackend(node, request.params as { pool: string; name: string });
      const isCheck = Object.keys(page).length === 0;
      if (isCheck && pool.health.protocol === 'none')
        throw new FlotillaError('CONFLICT', `pool ${pool.name} has no health check`, { hint: 'Request a path.' });
      if (!isCheck && !mayConfigure(request) && !isConfiguredPage(page, pool, listenersOf(member)))
        throw new FlotillaError(
          'FORBIDDEN',
          `the role operator can request only the hosts and paths that the routes or the check of pool ${pool.name} name`,
        );
      if (runningCount >= RUNNING_MAX_COUNT) throw new FlotillaError('TOO_MANY', 'too many probes are running');
      const run = (probed: PoolSpec): Promise<Fetched> => {
        const [target] = poolTargets(probed, member.certificates, probing.secret, member.host.state) as [ProbeTarget];
        return runOnce(isCheck ? target : { ...target, isPage: true }, probing);
      };
      runningCount++;
      try {
        if (isCheck) return (await run({ ...pool, backends: [backend] })).probe;
        const fetchPage = (other: Page) => run(pagePool(pool, backend, { ...page, ...other }));
        if (page.follow !== true) return (await fetchPage({})).probe;
        const url = urlOf(page, pool, backend);
        const site: Site = {
          fetch: ({ protocol, pathname, search }, timeoutMs) =>
            fetchPage({ scheme: protocol === 'https:' ? 'https' : 'http', path: pathname + search, timeoutMs }),
          isOwnFile: ownFiles(node, member, pool.name, url),
        };
        const { followPage } = await import('./follow-page.ts');
        return await followPage(site, url, page.timeoutMs ?? TIMEOUT_DEFAULT_MS);
      } finally {
        runningCount--;
      }
    },
  });
}

function urlOf({ scheme = 'http', host, path = '/' }: Page, { health }: PoolSpec, backend: BackendSpec): URL {
  const url = URL.parse(`${scheme}://${host ?? health.host ?? backendAuthority(backend)}${path}`);
  if (url === null) throw new FlotillaError('BAD_REQUEST', 'the host and the path do not form a URL');
  return url;
}

/** Returns a test of whether clients get a file from the probed pool, or from the one that now serves the page. */
function ownFiles({ links }: NodeServices, { feed, host }: Member, pool: string, page: URL): Site['isOwnFile'] {
  const snapshot = (feed.accepts ? feed.current() : null) ?? compileRouting(host.state);
  const listeners = snapshot.listeners.filter(({ protocol }) => protocol === 'http' || protocol === 'https');
  const poolsOf = ({ hostname, pathname, search }: URL): string[] =>
    listeners.flatMap(({ name, routes }) => {
      const request = { method: 'GET', host: hostname, path: pathname + search, clientIp: '127.0.0.1', headers: [] };
      const route = routes[links.explain?.(snapshot, { listener: name, ...request })?.route ?? -1];
      const isRewritten = route?.rewrite.pathPrefix !== null || route.rewrite.path !== undefined;
      return isRewritten ? [] : routeSplit(route).map((share) => share.pool);
    });
  const own = new Set([pool, ...poolsOf(page)]);
  return (file) => poolsOf(file).some((name) => own.has(name));
}

/** The routing snapshot leaves out container addresses that may belong to another container by now. */
function findBackend({ api, gate, settings }: NodeServices, ref: { pool: string; name: string }) {
  api.host();
  const { member } = gate;
  if (settings.witness === true)
    throw new FlotillaError('CONFLICT', 'a witness does not connect to backends', { hint: 'Use another node.' });
  const pool = member?.feed.current()?.pools.find(({ name }) => name === ref.pool);
  const backend = pool?.backends.find(({ id }) => id === ref.name);
  if (member === null || pool === undefined || backend === undefined)
    throw new FlotillaError('NOT_FOUND', `there is no backend ${ref.pool}/${ref.name}`);
  return { member, pool, backend };
}

/** The snapshot of a drained node has no listeners. */
function listenersOf({ feed, host }: Member): readonly ListenerSpec[] {
  return ((feed.accepts ? feed.current() : null) ?? compileRouting(host.state)).listeners;
}

/**
 * A probe bypasses the access rules of routes and presents the pool's client certificate, so a free choice of page would
 * let an operator explore a backend. An admin can already point the health check at any page.
 */
function isConfiguredPage({ host, path = '/' }: Page, pool: PoolSpec, listeners: readonly ListenerSpec[]): boolean {
  const { health } = pool;
  const name = host?.toLowerCase().replace(/:\d+$/, '');
  const isOwnHost = host === undefined || host === health.host;
  const isGeneral = path === '/' || (health.protocol === 'http' && path === health.path);
  const routes = listeners
    .flatMap((listener) => (listener.protocol === 'http' || listener.protocol === 'https' ? listener.routes : []))
    .filter((route) => routeSplit(route).some((share) => share.pool === pool.name));
  return routes.some(({ match, rewrite }) => {
    const isRouted = match.hostRegex === undefined && coversHost(requestSet({ host: match.host }).host, name ?? '');
    const named = match.path ?? match.pathPrefix;
    const isNamed = named !== null && (path === named || (match.path === null && path === `${named}/`));
    return (isOwnHost || isRouted || host === rewrite?.host) && (isGeneral || isNamed);
  });
}

/** Returns a pool with one backend, whose check is a request to the traffic port. It has none of the check's headers. */
function pagePool(pool: PoolSpec, backend: BackendSpec, page: Page): PoolSpec {
  const { path = '/', host = pool.health.host, scheme = 'http', timeoutMs = TIMEOUT_DEFAULT_MS } = page;
  const { intervalMs, healthyAfter, unhealthyAfter, observers } = pool.health;
  const headers = { 'X-Forwarded-Proto': scheme, ...(host !== null && { 'X-Forwarded-Host': host }) };
  const request = { protocol: 'http', method: 'GET', path, host, headers, expectStatus: [], timeoutMs } as const;
  const transport = { port: null, tls: true, tlsOptions: null, proxyProtocol: true };
  const health = { intervalMs, healthyAfter, unhealthyAfter, observers, ...request, ...transport };
  return { ...pool, health, backends: [{ ...backend, healthPort: backend.port }] };
}

async function runOnce(target: ProbeTarget, probing: Probing): Promise<Fetched> {
  const [result, code] = await new Promise<[ProbeResult, string | undefined]>(
    (resolve) => void probing.probe(target, (probed, reason) => resolve([probed, reason])),
  );
  const { ok, detail, latencyMs, response } = result;
  if (code === NO_SOCKET)
    throw new FlotillaError('OVERLOADED', `this node cannot open a connection: ${detail}`, {
      hint: 'Try again, or use another node.',
    });
  const failure = ok ? null : (failureKind({ target, opinion: null, role: 'unchanged' }, ok, code) ?? null);
  // The query of a redirect can hold a token.
  const location = response?.location
    ?.replace(/[?#].*/s, '')
    .replace(/(?<=\/\/)[^/]*@/, '')
    .slice(0, LOCATION_MAX_CHARS);
  const status = response?.status ?? null;
  return { probe: { ok, status, failure, detail, latencyMs, ...(location && { location }) }, response };
}
