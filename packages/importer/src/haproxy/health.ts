/**
 * Translates the health checks of a backend. Any check can be the one that selects a primary database, so a pool is
 * closed if its check has no equivalent.
 */
import { patroniRoles } from '@flotilla/shared';
import { httpCheck } from './check-http.ts';
import { type Health, tcpCheck } from './check-tcp.ts';
import { lastOf, type Statement } from './parse.ts';
import { Scope } from './scope.ts';
import { commonOption, deviating, isSocket, readServers, type Server } from './servers.ts';
import { backendTls } from './tls.ts';
import { clamp, Options, readOptions, wordSet } from './values.ts';

const KINDS = wordSet(
  'httpchk tcp-check redis-check mysql-check pgsql-check smtpchk ssl-hello-chk ldap-check spop-check external-check',
);
const CONNECT_OPTIONS = wordSet('port addr sni alpn proto comment');
const PATRONI_PORT = 8008;
const DEFAULTS = { intervalMs: 2000, fall: 3, rise: 2 };
const INTERVAL_MIN_MS = 50;
const THRESHOLD_MAX_COUNT = 100;
/** An anonymous LDAPv3 bind request, and the result code for success (RFC 4511, 4.2). */
const LDAP_BIND = { sendHex: '30 0c 02 01 01 60 07 02 01 03 04 00 80 00', expectHex: '0a 01 00' };

export function sendsProxyHeader({ options }: Server): 'v1' | 'v2' | null {
  if (['send-proxy-v2', 'send-proxy-v2-ssl', 'send-proxy-v2-ssl-cn'].some((name) => options.has(name))) return 'v2';
  return options.has('send-proxy') ? 'v1' : null;
}

function checkOption(scope: Scope): Statement | null {
  const option = scope.all('option').findLast(({ words }) => KINDS.has(words[1] ?? ''));
  return option === undefined ? null : lastOf(scope.proxy.section, ...option.words.slice(0, 2));
}

/** A section's own rules replace those of its defaults. */
function checkRules(scope: Scope, option: Statement | null): Statement[] {
  const keyword = option?.words[1] === 'httpchk' ? 'http-check' : 'tcp-check';
  if (option !== null && !/^(httpchk|tcp-check)$/.test(option.words[1] ?? '')) return [];
  const own = scope.proxy.section.statements.filter(({ words }) => words[0] === keyword);
  const ownOption = option === null || scope.proxy.section.statements.includes(option);
  if (option !== null && own.length > 0) {
    // Without the inherited request, the check would test `/`, which a replica can pass too.
    const lacksRequest = keyword === 'http-check' && !ownOption && !own.some(({ words }) => words[1] === 'send');
    return lacksRequest ? [...scope.all(keyword, 'send'), ...own] : own;
  }
  // Repeating `option tcp-check` keeps the inherited rules, unlike repeating `option httpchk`.
  if (!ownOption || option?.words[1] === 'tcp-check') return scope.all(keyword);
  // Keeping these rules is the safe reading: they may be what selects a primary database.
  const disputed = option === null ? own : keyword === 'http-check' ? scope.all(keyword, 'expect') : [];
  for (const rule of disputed)
    scope.report.different(rule, 'It applies, although recent HAProxy releases ignore it here.');
  return disputed;
}

function contentOf(scope: Scope, option: Statement | null, rules: readonly Statement[]): Health {
  if (option === null) return tcpCheck(scope, rules);
  scope.report.translated(option);
  const [, kind, first, second] = option.words;
  const user = first === 'user' && second !== undefined ? { user: second } : {};
  switch (kind) {
    case 'httpchk':
      return httpCheck(scope, option, rules);
    case 'tcp-check':
      return tcpCheck(scope, rules);
    case 'redis-check':
      return { protocol: 'redis' };
    case 'pgsql-check':
      scope.report.different(option, 'A server that rejects the login counts as up.');
      return { protocol: 'postgresql', ...user };
    case 'mysql-check':
      if ('user' in user) scope.report.different(option, 'A server that denies the login counts as up.');
      if (option.words.includes('pre-41')) scope.report.different(option, 'The check uses the protocol of MySQL 4.1.');
      return { protocol: 'mysql', ...user };
    case 'smtpchk':
      if (first !== 'EHLO') scope.report.different(option, 'The check tries EHLO before HELO.');
      return { protocol: 'smtp', host: second ?? 'localhost' };
    case 'ldap-check':
      return { protocol: 'tcp', steps: [{ ...LDAP_BIND }] };
    case 'ssl-hello-chk':
      scope.report.different(option, 'The check completes a TLS handshake, without verifying the certificate.');
      return { protocol: 'tcp', tlsOptions: { verify: false } };
    default:
      scope.close(option, 'Flotilla runs no such checks. Serve the result over HTTP, and check that port.');
      return { protocol: 'tcp' };
  }
}

function timingOf(scope: Scope, servers: readonly Server[]): Health {
  const inter = commonOption(scope, servers, 'inter');
  const intervalMs = (inter && scope.duration(inter.statement, inter.value, INTERVAL_MIN_MS)) ?? DEFAULTS.intervalMs;
  const timeout = scope.timeout('check');
  if (timeout !== null && timeout.ms > intervalMs) {
    scope.report.different(timeout.statement, 'A check times out after its interval. Raise both for slow checks.');
  }
  const count = (keyword: 'fall' | 'rise'): number =>
    clamp(
      Math.floor(Number(commonOption(scope, servers, keyword)?.value)) || DEFAULTS[keyword],
      1,
      THRESHOLD_MAX_COUNT,
    );
  // HAProxy's `timeout check` starts once the connection is established.
  const timeoutMs = Math.min(intervalMs, (timeout?.ms ?? intervalMs) + (scope.timeout('connect')?.ms ?? intervalMs));
  return { intervalMs, timeoutMs, unhealthyAfter: count('fall'), healthyAfter: count('rise') };
}

/** Determines the port of the checks, and whether they use TLS and the PROXY protocol. */
function transportOf(scope: Scope, servers: readonly Server[], connect: Options | null): Health {
  const targetOf = (server: Server) => {
    const { options } = server;
    const port = connect?.number('port') ?? options.number('port');
    // A check of another port or address uses neither TLS nor the PROXY protocol by default.
    const plain = options.has('port') || options.has('addr');
    const usual = connect === null || connect.has('default');
    const noTls = options.all.findLast(({ keyword }) => keyword.endsWith('check-ssl'))?.keyword === 'no-check-ssl';
    const tls = usual && (options.has('check-ssl') || (options.has('ssl') && !plain && !noTls));
    const header = usual && (options.has('check-send-proxy') || !plain);
    return { port, tls: tls || connect?.has('ssl') === true, header: header || connect?.has('send-proxy') === true };
  };
  const [first] = servers;
  if (first === undefined) return {};
  const ownPorts = servers.every((server) => (targetOf(server).port ?? server.port) === server.port);
  const portOf = (server: Server): number => targetOf(server).port ?? server.port;
  const onePort = deviating(servers, portOf).length === 0 && !servers.some(isSocket);
  const shared = (server: Server): unknown[] => {
    const { tls, header } = targetOf(server);
    return [tls, header && sendsProxyHeader(server) !== null];
  };
  const elsewhere = servers.filter((server) => {
    const { options, host, count } = server;
    if ((connect?.value('addr') ?? options.value('addr') ?? host) !== host) return true;
    // Discovered backends have no `healthPort`.
    const isFixed = isSocket(server) || (!onePort && (count !== null || host.startsWith('_')));
    return isFixed && portOf(server) !== server.port;
  });
  for (const { statement } of [...deviating(servers, shared), ...elsewhere]) {
    scope.close(statement, 'A pool checks all backends in the same way, each at its own address.');
  }
  const { tls, header } = targetOf(first);
  const health: Health = ownPorts || !onePort ? {} : { port: portOf(first) };
  for (const server of onePort ? [] : servers)
    if (portOf(server) !== server.port && !isSocket(server)) server.healthPort = portOf(server);
  if (!header && sendsProxyHeader(first) !== null) health.proxyProtocol = false;
  if (sendsProxyHeader(first) === null && (first.options.has('check-send-proxy') || connect?.has('send-proxy')))
    scope.report.different(first.statement, 'Checks send a PROXY header only if the pool does.');
  const sni = connect?.value('sni');
  if (!tls && first.options.has('ssl')) health.tls = false;
  else if (tls && (!first.options.has('ssl') || first.options.has('check-sni') || sni !== undefined)) {
    health.tlsOptions = { ...backendTls(scope, servers, true), ...(sni === undefined ? {} : { serverName: sni }) };
  }
  return health;
}

/** Accounts for the arguments of check rules that `health` has no field for. */
function auditRule(scope: Scope, rule: Statement): void {
  if (rule.words[1] === 'connect') {
    const options = new Options(readOptions(rule, 2, CONNECT_OPTIONS));
    if (options.has('via-socks4') || (options.has('port') && options.number('port') === undefined))
      scope.close(rule, 'Health checks connect directly, and to a fixed port.');
    if (options.has('alpn') || options.has('proto')) scope.report.different(rule, '`alpn` and `proto` are ignored.');
  } else if (rule.words[1] === 'expect' && /\b(ok|error)-status L7OKC\b/i.test(rule.words.join(' '))) {
    if (/\bok-status L7OKC\b/i.test(rule.words.join(' '))) scope.close(rule, 'A health check cannot drain a backend.');
    else scope.report.different(rule, 'A backend that fails this test is down, not draining.');
  }
}

/** Patroni names a server's role only in the body of a response, and without it a standby counts as dead. */
function revealRole(scope: Scope, option: Statement, health: Health): void {
  const { path = '', method, port } = health;
  if (path === '/' && port === PATRONI_PORT) {
    scope.report.different(option, 'If this is Patroni, check `GET /primary`, or each standby raises an alert.');
  } else if ((method === 'OPTIONS' || method === 'HEAD') && patroniRoles({ protocol: 'http', path }) !== undefined) {
    scope.report.different(option, "The check uses GET, because Patroni reports a standby's role in the body.");
    health.method = 'GET';
  }
}

function ownHealth(scope: Scope, checked: readonly Server[]): Health {
  const option = checkOption(scope);
  const rules = checkRules(scope, option);
  for (const rule of rules) scope.report.translated(rule);
  for (const rule of rules) auditRule(scope, rule);
  const [connect, secondConnect] = rules.filter(({ words }) => words[1] === 'connect');
  if (secondConnect !== undefined) scope.close(secondConnect, 'A health check uses one connection.');
  const target = connect === undefined ? null : new Options(readOptions(connect, 2, CONNECT_OPTIONS));
  const health = { ...contentOf(scope, option, rules), ...transportOf(scope, checked, target) };
  if (health.tlsOptions) delete health.tls;
  if (option !== null) revealRole(scope, option, health);
  return { ...health, ...timingOf(scope, checked) };
}

/** `track` uses the check of another server. A pool can repeat that check if it goes to the same host. */
function trackedHealth(scope: Scope, servers: readonly Server[], source: Statement): Health {
  const targets = servers.map(({ options }) => (options.value('track') ?? '').split('/'));
  const proxy = scope.shared.backends.get(targets[0]?.[0] ?? '');
  const other = new Scope(scope.shared, proxy ?? scope.proxy, 'backend');
  const candidates = new Map(readServers(other).map((server) => [`${proxy?.name}/${server.name}`, server]));
  const tracked = servers.flatMap(({ host }, at) => {
    const server = candidates.get(targets[at]?.join('/') ?? '');
    return server?.host === host && server.options.has('check') && !server.options.has('agent-check') ? [server] : [];
  });
  const [first] = tracked;
  if (first !== undefined && tracked.length === servers.length) {
    const health = ownHealth(other, tracked);
    const ports = tracked.map((server) => server.healthPort ?? health.port ?? server.port);
    const samePorts = ports.every((port, at) => port === servers[at]?.port);
    const port = samePorts || new Set(ports).size > 1 ? null : (ports[0] ?? null);
    for (const [at, server] of servers.entries()) {
      const own = ports[at] ?? server.port;
      if (tracked[at]?.options.has('disabled')) server.tracksDisabled = true;
      if (port === null && own !== server.port) server.healthPort = own;
    }
    const hasPorts = servers.every(({ count, healthPort }) => count === null || healthPort === undefined);
    const header = sendsProxyHeader(first) !== null && health.proxyProtocol !== false;
    const usesTls = first.options.has('ssl') && health.tls !== false;
    const tlsOptions = health.tlsOptions ?? (usesTls ? backendTls(other, tracked, true) : null);
    if (hasPorts && !other.closed && (!header || servers.every((server) => sendsProxyHeader(server) !== null))) {
      return { ...health, port, tlsOptions, tls: tlsOptions !== null, proxyProtocol: header };
    }
  }
  scope.close(source, 'A pool can only check its own backends, all in the same way. Give it such a check.');
  return { protocol: 'tcp' };
}

export function healthOf(scope: Scope, servers: readonly Server[]): Health {
  for (const { options } of servers) {
    const agent = options.get('agent-check');
    if (agent !== undefined) {
      scope.close(agent.statement, 'Flotilla has no agent checks. Check the agent with `health.port` and `steps`.');
    }
  }
  const track = servers.find(({ options }) => options.has('track'));
  if (track !== undefined) return trackedHealth(scope, servers, track.statement);
  const checked = servers.filter(({ options }) => options.has('check'));
  if (checked.length === 0) return { protocol: 'none' };
  for (const { statement, options } of servers) {
    if (!options.has('check')) scope.report.different(statement, 'This server must pass the check of its pool too.');
  }
  return ownHealth(scope, checked);
}
