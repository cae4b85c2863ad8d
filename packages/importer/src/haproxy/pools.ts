/** Translates backends into pools. A backend can need several: one per `use-server`, and per port if servers have none. */
import { canonicalIp, PORT_MAX } from '@flotilla/shared';
import { PRIORITY_MAX, WEIGHT_MAX } from '@flotilla/shared/schema';
import { Names, type Pool } from '../translation/draft.ts';
import { DEFAULT_RETRIES_COUNT, retryOf, selectionOf } from './balancing.ts';
import { healthOf, sendsProxyHeader } from './health.ts';
import { auditStatements } from './keywords.ts';
import type { Proxy } from './model.ts';
import { lastOf, type Statement } from './parse.ts';
import { Scope, type Shared } from './scope.ts';
import { commonOption, deviating, isSocket, readServers, type Server } from './servers.ts';
import { backendTls } from './tls.ts';
import { clamp, DAY_MS, readAddress } from './values.ts';

type Upstream = NonNullable<Pool['upstream']>;

const DISCOVERED_MAX_COUNT = 1000;
const NAME_SERVERS_MAX_COUNT = 8;
const DEFAULT_ERROR_LIMIT = 10;
/** HAProxy's queue has no limit. */
const PENDING_MAX_COUNT = 1_000_000;
const RETRY_PAUSE_MS = 1000;

export interface Backend {
  readonly scope: Scope;
  /** The servers that have a fixed host. */
  readonly servers: readonly Server[];
  readonly fields: Partial<Pool>;
  readonly ordered: boolean;
  /** The pools that were made from this backend, by their variant. */
  readonly pools: Map<string, Pool>;
}

function hostPort(host: string, port: number | string): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

function isDiscovered({ host, count }: Server): boolean {
  return host.startsWith('_') || (count !== null && canonicalIp(host) === null);
}

function discoveryOf(scope: Scope, servers: readonly Server[]): Partial<Pool> {
  const [server, ...others] = servers;
  if (server === undefined) return {};
  const { host, port, options, count, statement } = server;
  for (const other of others) scope.report.unsupported(other.statement, 'A pool discovers one name. Split the pool.');
  if (scope.closed) return {};
  if (server.relative && !host.startsWith('_')) {
    scope.report.unsupported(statement, 'Discovered servers need a fixed port. Add one and import again.');
    return {};
  }
  const resolvers = scope.shared.section('resolvers', options.value('resolvers') ?? '');
  const nameServers = (resolvers?.statements ?? []).flatMap((line) => {
    const address = line.words[0] === 'nameserver' ? readAddress(line.words[2] ?? '/') : null;
    if (address === null || canonicalIp(address.host) === null) return [];
    scope.report.translated(line);
    return [hostPort(address.host, address.port || 53)];
  });
  const discover: Pool['discover'] = {
    name: host,
    ...(host.startsWith('_') ? { type: 'srv' } : { port }),
    servers: nameServers.slice(0, NAME_SERVERS_MAX_COUNT),
    maxBackends: clamp(count ?? 1, 1, DISCOVERED_MAX_COUNT),
  };
  // Without this setting, HAProxy stops using an address as soon as the name no longer returns it.
  const hold = resolvers === undefined ? null : lastOf(resolvers, 'hold', 'obsolete');
  if (hold !== null) {
    scope.report.translated(hold);
    discover.removeAfterMs = scope.duration(hold, hold.words[2], 0) ?? 0;
  }
  if (options.value('resolve-prefer') === 'ipv6') scope.report.different(statement, 'IPv4 is preferred. See `family`.');
  if (options.has('weight')) scope.report.different(statement, 'Discovered backends do not get this `weight`.');
  if (options.has('backup') || options.has('disabled')) {
    scope.close(statement, 'Discovered backends cannot be backups or disabled. List the servers instead.');
    return {};
  }
  return { discover };
}

/** Returns the option that closes the connection to a server after each response, if it is in effect. */
export function closingOption(scope: Scope): Statement | null {
  const modes = /^(http-keep-alive|http-server-close|httpclose|forceclose)$/;
  const name = scope.all('option').findLast(({ words }) => modes.test(words[1] ?? ''))?.words[1];
  if (name === undefined || name === 'http-keep-alive' || scope.proxy.mode === 'tcp') return null;
  return lastOf(scope.proxy.section, 'option', name);
}

function upstreamOf(scope: Scope, servers: readonly Server[]): Upstream {
  const upstream: Upstream = {};
  const usesTls = ({ options }: Server): boolean => options.has('ssl');
  const usesH2 = ({ options }: Server): boolean =>
    scope.proxy.mode === 'http' &&
    (options.value('proto') === 'h2' || (options.has('ssl') && /^h2(,|$)/.test(options.value('alpn') ?? '')));
  for (const { statement } of deviating(servers, (server) => [
    usesTls(server),
    usesH2(server),
    sendsProxyHeader(server),
  ])) {
    scope.close(statement, 'All backends of a pool use the same TLS, HTTP and PROXY protocols. Split the pool.');
  }
  if (servers.some(usesTls)) upstream.tls = backendTls(scope, servers.filter(usesTls));
  for (const server of servers) {
    if (usesH2(server)) upstream.protocol = upstream.tls ? 'h2' : 'h2c';
    if (usesH2(server) && server.options.value('alpn')?.includes(',')) {
      scope.report.different(server.statement, 'Flotilla always uses HTTP/2. If the server lacks it, set `http1`.');
    }
    if (scope.proxy.mode === 'tcp' && usesTls(server) && server.options.has('alpn'))
      scope.report.different(server.statement, 'The `alpn` of a server is imported only for HTTP.');
    if (server.options.value('proto') === 'fcgi') scope.close(server.statement, 'Flotilla has no FastCGI.');
    upstream.proxyProtocol = sendsProxyHeader(server) ?? 'none';
  }
  const connect = scope.timeout('connect');
  upstream.connectTimeoutMs = connect?.ms ?? DAY_MS;
  const maxconn = commonOption(scope, servers, 'maxconn');
  const limit = maxconn && scope.connections(maxconn.statement, maxconn.value);
  if (maxconn !== undefined && limit !== undefined) {
    // One HAProxy was active, so the limit is what the server can take in total.
    Object.assign(upstream, { maxConnections: limit, maxConnectionsScope: 'cluster' });
    upstream.queueTimeoutMs = (scope.timeout('queue') ?? connect)?.ms ?? DAY_MS;
    upstream.maxPending = PENDING_MAX_COUNT;
  }
  const closing = closingOption(scope);
  if (closing !== null) scope.report.translated(closing);
  if (scope.use('http-reuse')?.words[1] === 'never' || closing !== null) upstream.keepAliveMs = 0;
  return upstream;
}

/** Before HAProxy connects to the same server again, it pauses for a second, or for `timeout connect` if that is less. */
function withReconnect(
  upstream: Upstream,
  { attempts = DEFAULT_RETRIES_COUNT, on }: NonNullable<Pool['retry']>,
): Upstream {
  if (attempts === 0 || on?.includes('connect-failure') === false) return upstream;
  const reconnectMs = attempts * Math.min(upstream.connectTimeoutMs ?? RETRY_PAUSE_MS, RETRY_PAUSE_MS);
  return { ...upstream, reconnectMs, queueTimeoutMs: upstream.queueTimeoutMs ?? reconnectMs };
}

function recoveryOf(scope: Scope, servers: readonly Server[]): Partial<Pool> {
  const fields: Partial<Pool> = {};
  const [slow, observe] = [commonOption(scope, servers, 'slowstart'), commonOption(scope, servers, 'observe')];
  if (slow !== undefined) fields.slowStartMs = scope.duration(slow.statement, slow.value, 0) ?? 0;
  const shutdown = commonOption(scope, servers, 'on-marked-down');
  if (shutdown !== undefined && scope.proxy.mode === 'tcp') fields.closeWhenDown = true;
  else if (shutdown !== undefined) scope.report.different(shutdown.statement, 'HTTP requests in progress continue.');
  if (observe !== undefined) {
    const limit = Math.floor(Number(commonOption(scope, servers, 'error-limit')?.value)) || DEFAULT_ERROR_LIMIT;
    fields.outlier = { consecutiveErrors: clamp(limit, 1, 10_000) };
    scope.report.different(observe.statement, 'A failing backend is ejected for some time; see `outlier`.');
  }
  return fields;
}

function translateBackend(shared: Shared, proxy: Proxy): Backend {
  const scope = new Scope(shared, proxy, 'backend');
  auditStatements(scope);
  const all = readServers(scope);
  const servers = all.filter((server) => !isDiscovered(server));
  for (const { options, statement, host, count } of servers) {
    if (count !== null) scope.report.different(statement, 'It is one backend. Add others at run time with the CLI.');
    if (
      canonicalIp(host) === null &&
      options
        .value('init-addr')
        ?.split(',')
        .some((each) => canonicalIp(each) !== null)
    )
      scope.report.different(statement, 'The address in `init-addr` is not used if the name does not resolve.');
    if (options.has('resolvers') && canonicalIp(host) === null && !isSocket({ host })) {
      scope.report.different(
        statement,
        'Nodes resolve the name with the resolver of their system. See also `discover`.',
      );
    }
  }
  const { fields, ordered } = selectionOf(scope, all);
  const settings = { ...fields, health: healthOf(scope, all), retry: retryOf(scope), ...recoveryOf(scope, all) };
  const upstream = withReconnect(upstreamOf(scope, all), settings.retry);
  // `timeout server` includes neither earlier attempts nor the time in the queue.
  if (proxy.mode === 'http' && (settings.retry.on?.includes('timeout') || upstream.maxConnections !== undefined))
    upstream.responseTimeoutMs = scope.timeout('server')?.ms ?? 0;
  // Discovery comes last, because a closed pool must not have any.
  const discovery = discoveryOf(scope, all.filter(isDiscovered));
  return { scope, servers, ordered, fields: { ...settings, upstream, ...discovery }, pools: new Map() };
}

/**
 * Flotilla also uses a backup if the other servers refuse connections, but HAProxy only once they are down. Returns the
 * backups that HAProxy never uses, because another server has no check.
 */
function idleBackups(scope: Scope, servers: readonly Server[]): Server[] {
  const backups = servers.filter(({ options }) => options.has('backup'));
  const steady = servers.find(
    ({ options }) =>
      !['backup', 'disabled', 'check', 'track', 'agent-check', 'resolvers'].some((name) => options.has(name)) &&
      options.number('weight') !== 0,
  );
  for (const { statement } of backups) {
    scope.report.different(
      statement,
      steady === undefined
        ? 'It gets traffic as soon as the other servers refuse connections, even before their checks have failed.'
        : `HAProxy never uses it, because ${steady.name} has no check. It is in maintenance until you change its \`state\`.`,
    );
  }
  return steady === undefined ? [] : backups;
}

function backendsOf(
  { scope, servers, ordered }: Backend,
  listenerPort: number,
  preferred?: Server,
): NonNullable<Pool['backends']> {
  const ids = new Names();
  const weightOf = ({ options }: Server): number => Math.min(options.number('weight') ?? 1, WEIGHT_MAX);
  const weighted = deviating(servers, weightOf).length > 0 || servers.some((server) => weightOf(server) === 0);
  const backups = servers.filter(({ options }) => options.has('backup'));
  const allBackups = backups.length > 0 && scope.use('option', 'allbackups') !== null && !ordered;
  const active = servers.filter(({ options }) => !options.has('backup'));
  const tiers = [
    ...(preferred === undefined ? [] : [[preferred]]),
    ...(ordered ? active.map((server) => [server]) : [active]),
    ...(allBackups ? [backups] : backups.map((server) => [server])),
  ];
  const priorities = new Map(tiers.flatMap((tier, at) => tier.map((server) => [server, at] as const)).reverse());
  const idle = idleBackups(scope, servers).filter((server) => server !== preferred);
  return servers.map((server) => {
    const port = server.relative ? listenerPort + server.port : server.port;
    // `use-server` also selects a server that has the weight 0.
    const weight = server === preferred ? Math.max(weightOf(server), 1) : weightOf(server);
    const priority = Math.min(priorities.get(server) ?? 0, PRIORITY_MAX);
    return {
      id: ids.take(server.name),
      address: isSocket(server) ? server.host : hostPort(server.host, clamp(port, 1, PORT_MAX)),
      ...(server.healthPort === undefined ? {} : { healthPort: server.healthPort }),
      ...(weighted ? { weight } : {}),
      ...(priority > 0 ? { priority } : {}),
      ...(scope.closed || server.options.has('disabled') || server.tracksDisabled || idle.includes(server)
        ? { state: 'maintenance' as const }
        : {}),
    };
  });
}

export class Pools {
  readonly #shared: Shared;
  readonly backends = new Map<string, Backend>();
  readonly #byPool = new Map<string, Backend>();

  constructor(shared: Shared) {
    this.#shared = shared;
  }

  /** Returns the backend from which a pool was made. */
  backendOf(pool: string): Backend | undefined {
    return this.#byPool.get(pool);
  }

  /** Returns the pool for a listener on `port`, or null if the backend has no servers. */
  poolOf(name: string, port: number, serverName?: string): string | null {
    const proxy = this.#shared.backends.get(name);
    if (proxy === undefined) return null;
    const backend = this.backends.getOrInsertComputed(name, () => translateBackend(this.#shared, proxy));
    const { scope, servers, fields, pools } = backend;
    const preferred = servers.find((server) => server.name === serverName);
    if (servers.length === 0 && !fields.discover) return null;
    if (serverName !== undefined && preferred === undefined) return null;
    const relative = servers.some((server) => server.relative);
    const variant = [name, serverName ?? [], relative ? port : []].flat().join(' ');
    const known = pools.get(variant);
    if (known !== undefined) return known.name;
    const { draft } = this.#shared.context;
    const { file, line } = proxy.section.header;
    const pool: Pool = {
      name: draft.names.pools.take(variant),
      ...structuredClone(fields),
      backends: backendsOf(backend, port, preferred),
    };
    draft.pools.push(draft.comment(pool, `${file}:${line}: ${proxy.section.kind} ${name}`));
    if (scope.closed) draft.comment(pool, 'CLOSED: a check or restriction could not be translated. See the report.');
    pools.set(variant, pool);
    this.#byPool.set(pool.name, backend);
    return pool.name;
  }
}
