/** Translates a frontend into listeners: one per port and set of `bind` options. */
import type { Listener } from '../translation/draft.ts';
import { allowHeaders } from '../translation/header-limit.ts';
import { auditBindOption, type BindGroup, readBinds } from './binds.ts';
import { dropsUnderscores } from './hardening.ts';
import { auditStatements, UNKNOWN } from './keywords.ts';
import type { Proxies, Proxy } from './model.ts';
import { allOf, lastOf } from './parse.ts';
import { type Backend, closingOption, type Pools } from './pools.ts';
import { translateRules } from './rules/index.ts';
import { Scope, type Shared } from './scope.ts';
import { listenerTls } from './tls.ts';
import { DAY_MS } from './values.ts';

/** Without any timeout, idle HTTP clients could use up all connections for a day. */
const DEFAULT_IDLE_MS = 75_000;
const EVERYONE = ['0.0.0.0/0', '::/0'];
/** Only `tcp` listeners have port ranges. For others, a range becomes one listener per port. */
const EXPANDED_PORTS_MAX_COUNT = 32;
/** Matches a facility and a level above `info`, at which HAProxy logs traffic. */
const OMITS_TRAFFIC =
  / (?:local\d|kern|user|mail|daemon|auth2?|syslog|lpr|news|uucp|cron2?|ftp|ntp|audit|alert) (?:emerg|alert|crit|err|warning|notice)(?: |$)/;

export interface Frontends {
  readonly shared: Shared;
  readonly pools: Pools;
  /** Returns the view of the proxies for a listener on this port. */
  readonly proxiesAt: (port: number) => Proxies;
  /** The address and port of each listener so far, and the frontend that has it. */
  readonly taken: Map<string, string>;
}

function backendsOf({ routes = [] }: Listener, pools: Pools): Backend[] {
  return [...new Set(routes.flatMap(({ pool }) => (pool ? (pools.backendOf(pool) ?? []) : [])))];
}

/** `timeout server` applies to each attempt, and `requestMs` to all of them and the time in the queue. */
function totalMs({ fields: { upstream, retry } }: Backend, serverMs: number): number {
  const attempts = retry?.on?.includes('timeout') ? (retry.attempts ?? 0) + 1 : 1;
  const queueMs = upstream?.maxConnections === undefined ? 0 : (upstream.queueTimeoutMs ?? 0);
  return Math.min(serverMs * attempts + queueMs, DAY_MS);
}

/** In HAProxy, a missing timeout never expires. Flotilla's longest one is a day. */
function applyTimeouts(scope: Scope, listener: Listener, pools: Pools): void {
  const client = scope.timeout('client');
  const serverMs = (backend: Backend): number => backend.scope.timeout('server')?.ms ?? DAY_MS;
  const tunnelMs = (backend: Backend): number =>
    backend.scope.timeout('tunnel')?.ms ?? Math.min(client?.ms ?? DAY_MS, serverMs(backend));
  const backends = backendsOf(listener, pools);
  if (scope.proxy.mode === 'tcp') {
    const times = new Set(backends.map(tunnelMs));
    if (times.size > 0) listener.timeouts = { tunnelMs: Math.max(...times) };
    if (times.size > 1) {
      scope.report.different(scope.proxy.section.header, 'The longest idle timeout of its backends applies to all.');
    }
    return;
  }
  const timesOf = (backend: Backend) => ({
    idleMs: Math.max(client?.ms ?? 0, backend.scope.timeout('server')?.ms ?? 0) || DEFAULT_IDLE_MS,
    requestMs: totalMs(backend, serverMs(backend)),
    tunnelMs: tunnelMs(backend),
  });
  const [header, keepAlive] = [scope.timeout('http-request') ?? client, scope.timeout('http-keep-alive')];
  const usual = backends.at(-1);
  const times = usual === undefined ? null : timesOf(usual);
  listener.timeouts = { ...(header && { headerMs: header.ms }), ...(times ?? (client && { idleMs: client.ms })) };
  if (client !== null && backends.some((backend) => timesOf(backend).idleMs > client.ms))
    listener.timeouts.uploadMs = client.ms;
  if (keepAlive !== null && keepAlive.ms !== listener.timeouts.idleMs) {
    scope.report.different(
      keepAlive.statement,
      '`idleMs` also limits pauses in bodies, so it is the client or server timeout.',
    );
  }
  if (keepAlive === null && header !== null && header !== client && header.ms !== listener.timeouts.idleMs)
    scope.report.different(header.statement, 'Between requests, `idleMs` applies instead.');
  for (const route of listener.routes ?? []) {
    const backend = route.pool ? pools.backendOf(route.pool) : undefined;
    const own = backend === undefined ? times : timesOf(backend);
    if (own !== null && JSON.stringify(own) !== JSON.stringify(times)) route.timeouts = { ...own, ...route.timeouts };
  }
}

/** HAProxy reads the option from the backend, but Flotilla has one setting per listener. */
function applyAbort(scope: Scope, listener: Listener, pools: Pools): void {
  const options = backendsOf(listener, pools).map((backend) => backend.scope.use('option', 'abortonclose'));
  const own = scope.use('option', 'abortonclose');
  if (options.length === 0 ? own !== null : !options.includes(null)) listener.abortOnClose = true;
  else {
    for (const option of options.filter((each) => each !== null))
      scope.report.different(option, 'It is left out, because another backend of the listener lacks it.');
  }
}

function applyLimits(scope: Scope, listener: Listener, { options }: BindGroup): void {
  const own = options.get('maxconn');
  const statement = own?.statement ?? scope.use('maxconn') ?? scope.useGlobal('maxconn');
  const limit = statement === null ? undefined : scope.connections(statement, own?.value ?? statement.words[1]);
  if (limit !== undefined) {
    listener.maxConnections = limit;
    // HAProxy leaves further clients in the kernel's backlog, where no timeout applies.
    listener.timeouts = { ...listener.timeouts, queueMs: DAY_MS };
  }
  const { section } = scope.proxy;
  const total = lastOf(section, 'maxconn');
  if (total !== null && own !== undefined) scope.report.different(total, 'The `maxconn` of a `bind` line replaces it.');
  const formats = [['option', 'httplog'], ['option', 'httpslog'], ['option', 'tcplog'], ['log-format']];
  const format = formats.map((prefix) => lastOf(section, ...prefix)).find((found) => found !== null);
  const hasTarget =
    (lastOf(section, 'log')?.words[1] === 'global' ? lastOf(scope.shared.global, 'log') : lastOf(section, 'log')) !==
    null;
  if (format !== undefined && hasTarget && lastOf(section, 'option', 'dontlog-normal') === null) {
    listener.accessLog = { sampleRatio: 1 };
    scope.report.different(format, 'The access log has a fixed JSON format, and goes to the log of each node.');
  }
  if (format !== undefined && hasTarget) reportLogOptions(scope);
  else reportMissingLog(scope);
}

/** Without a format, HAProxy still logs each connection. */
function reportMissingLog(scope: Scope): void {
  if (lastOf(scope.proxy.section, 'log') === null) return;
  for (const log of scope.all('log')) {
    const targets = log.words[1] === 'global' ? allOf(scope.shared.global, 'log') : [log];
    if (targets.some(({ words }) => !OMITS_TRAFFIC.test(words.join(' '))))
      scope.report.different(log, 'Connections are not logged until you set `accessLog` on the listener.');
  }
}

/** Reports the settings that select which requests HAProxy logs, and when. */
function reportLogOptions(scope: Scope): void {
  const { report, proxy, shared } = scope;
  const errorsOnly = lastOf(proxy.section, 'option', 'dontlog-normal');
  if (errorsOnly !== null) return report.different(errorsOnly, 'There is no access log, not even for failed requests.');
  const early = lastOf(proxy.section, 'option', 'logasap');
  if (early !== null) report.different(early, 'A request or connection is logged when it ends.');
  const targets = scope.all('log').flatMap((log) => (log.words[1] === 'global' ? allOf(shared.global, 'log') : [log]));
  for (const target of targets.filter(({ words }) => words.includes('sample')))
    report.different(target, 'The access log is not sampled until you lower `accessLog.sampleRatio`.');
  if (targets.every(({ words }) => OMITS_TRAFFIC.test(words.join(' '))))
    for (const target of targets)
      report.different(target, 'Traffic is logged in spite of this level. See `accessLog`.');
}

function applyBuffers(scope: Scope, listener: Listener, pools: Pools): void {
  const size = lastOf(scope.shared.global, 'tune.bufsize');
  const [, count, unit = ''] = /^(\d+)([km]?)$/i.exec(size?.words[1] ?? '') ?? [];
  const bytes = Number(count) * 1024 ** ['', 'k', 'm'].indexOf(unit.toLowerCase());
  if (size !== null) allowHeaders(listener, { totalBytes: bytes, urlBytes: bytes }, size, scope.report);
  for (const route of listener.routes ?? []) {
    const backend = route.pool ? pools.backendOf(route.pool) : undefined;
    if (backend === undefined) continue;
    const option = backend.scope.use('option', 'http-buffer-request') ?? scope.use('option', 'http-buffer-request');
    if (option === null) continue;
    route.buffering = { request: true };
    scope.report.different(option, 'Flotilla waits for the whole body, not only for the first buffer of it.');
  }
}

function applyRange(scope: Scope, listener: Listener, { lastPort, statements }: BindGroup, pools: Pools): void {
  listener.lastPort = lastPort;
  const servers = backendsOf(listener, pools).flatMap((backend) => backend.servers);
  if (!servers.some(({ relative }) => relative)) return;
  listener.backendPort = servers.every(({ port }) => port === 0) ? 'same' : 'offset';
  if (servers.some(({ relative }) => !relative)) {
    scope.close(statements[0], 'On a port range, either all servers or none of them must have a fixed port.');
  }
}

/** Returns null if another listener has the address, or if TLS lacks a certificate. */
function listenerOf(frontends: Frontends, frontend: Scope, group: BindGroup, port: number): Listener | null {
  const { shared, pools, taken } = frontends;
  const { proxy, report } = frontend;
  const { hosts, options, statements } = group;
  const scope = new Scope(shared, proxy, 'frontend');
  const isWildcard = hosts.has('0.0.0.0') || hosts.has('::');
  const keys = (isWildcard ? ['*'] : [...hosts]).map((host) => `${host} ${port}`);
  const owner = keys.map((key) => taken.get(key)).find((name) => name !== undefined);
  for (const option of options.all) auditBindOption(scope, option);
  const tls = options.has('ssl') ? listenerTls(scope, statements[0], options) : undefined;
  if (owner !== undefined || tls === null) {
    const reason = tls === null ? 'it has no certificate' : `${owner} already has a listener on port ${port}`;
    for (const statement of statements) report.omitted(statement, `It was left out, because ${reason}.`);
    return null;
  }
  for (const key of keys) taken.set(key, proxy.name);
  const acceptsIpv6 = [...hosts].some((host) => host.includes(':'));
  const bind = { tls: tls !== undefined, port, acceptsProxy: options.has('accept-proxy'), acceptsIpv6 };
  const listener: Listener = {
    name: '',
    port,
    ...(isWildcard ? {} : { addresses: [...hosts] }),
    protocol: proxy.mode === 'tcp' ? 'tcp' : tls === undefined ? 'http' : 'https',
    ...(tls && { tls }),
    ...translateRules(proxy, bind, frontends.proxiesAt(port), shared.context),
  };
  if (bind.acceptsProxy) {
    listener.proxyProtocol = { accept: true, trusted: [...EVERYONE] };
    report.different(statements[0], 'As before, any peer may send a PROXY header. Narrow `proxyProtocol.trusted`.');
    for (const { relative, statement } of backendsOf(listener, pools).flatMap(({ servers }) => servers))
      if (relative) scope.close(statement, 'Its port cannot come from the PROXY header. Add a port and import again.');
  }
  applyTimeouts(scope, listener, pools);
  applyLimits(scope, listener, group);
  if (proxy.mode === 'http') {
    applyBuffers(scope, listener, pools);
    const backends = backendsOf(listener, pools).map((backend) => backend.scope);
    listener.dropUnderscoreHeaders = dropsUnderscores(scope, statements[0], options, backends);
  }
  applyAbort(scope, listener, pools);
  const closing = closingOption(scope);
  if (closing !== null && backendsOf(listener, pools).some(({ fields }) => fields.upstream?.keepAliveMs !== 0)) {
    report.different(closing, 'Connections to servers stay open, unless their pool has `upstream.keepAliveMs: 0`.');
  }
  if (group.lastPort > group.port && listener.protocol === 'tcp') applyRange(scope, listener, group, pools);
  for (const { scope: backend } of backendsOf(listener, pools)) {
    if (proxy.mode === 'http' || backend.proxy.mode === 'tcp') continue;
    scope.close(backend.proxy.section.header, 'A listener serves either HTTP or TCP backends. Use two ports.');
  }
  if (isWildcard && [...hosts].every((host) => host.includes(':')))
    listener.deny = ['0.0.0.0/0', ...(listener.deny ?? [])];
  if (scope.closed || frontend.closed) {
    listener.deny = [...EVERYONE, ...(listener.deny ?? [])];
    shared.context.draft.comment(
      listener,
      'CLOSED: `deny` rejects all clients, because a restriction could not be translated. See the report.',
    );
  }
  return listener;
}

export function translateFrontend(frontends: Frontends, proxy: Proxy): Listener[] {
  const scope = new Scope(frontends.shared, proxy, 'frontend');
  auditStatements(scope);
  for (const statement of frontends.shared.unknown) scope.close(statement, UNKNOWN);
  const listeners: Listener[] = [];
  for (const group of readBinds(scope)) {
    for (let { port } = group; port <= group.lastPort; port++) {
      const listener = listenerOf(frontends, scope, group, port);
      if (listener !== null) listeners.push(listener);
      if (listener === null || listener.lastPort !== undefined) break;
      if (group.lastPort - group.port >= EXPANDED_PORTS_MAX_COUNT) {
        scope.report.omitted(group.statements[0], 'Only the first port was imported. Ranges need plain `mode tcp`.');
        break;
      }
    }
  }
  const limit = lastOf(proxy.section, 'maxconn');
  if (limit !== null && listeners.length > 1) scope.report.different(limit, 'Each listener has this limit on its own.');
  const { draft } = frontends.shared.context;
  const { kind, header } = proxy.section;
  for (const listener of listeners) {
    listener.name = draft.names.listeners.take(listeners.length > 1 ? `${proxy.name}-${listener.port}` : proxy.name);
    draft.listeners.push(draft.comment(listener, `${header.file}:${header.line}: ${kind} ${proxy.name}`));
  }
  return listeners;
}
