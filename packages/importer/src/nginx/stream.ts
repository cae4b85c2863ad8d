/** Builds the `tcp`, `tls` and `udp` listeners of a `stream` block. */
import { isHostName } from '@flotilla/shared';
import type { Listener, Route } from '../translation/draft.ts';
import { addressRules } from './access.ts';
import { accessLogOf } from './access-log.ts';
import { restrictionAdvice, UNKNOWN_FORM } from './catalog.ts';
import { ALL_NETWORKS, proxySettings } from './client-ip.ts';
import { addListener, checkVerification, type Socket, socketsOf } from './listen.ts';
import type { Statement } from './parse.ts';
import { isSocket, poolFor } from './pools.ts';
import type { Scope } from './scope.ts';
import { type Section, Untranslatable } from './site.ts';

const RESPONSES_MAX_COUNT = 1000;
const IDLE_DEFAULT_MS = 600_000;

const responseCount = (text: string): number | null =>
  /^\d+$/.test(text) && Number(text) <= RESPONSES_MAX_COUNT ? Number(text) : null;

export function translateStream(section: Section): void {
  for (const socket of socketsOf(section)) {
    const { options, defaultServer: server } = socket;
    const variable = server.own('proxy_pass')[0]?.args[0] ?? '';
    const map = variable.startsWith('$') ? section.maps.get(variable.slice(1).toLowerCase()) : undefined;
    const readsName = map !== undefined && readsServerName(map, server);
    const protocol = options.has('udp') ? 'udp' : readsName && !options.has('ssl') ? 'tls' : 'tcp';
    const listener = addListener(socket, protocol, section);
    if (listener === null) continue;
    Object.assign(listener, proxySettings([server], options.has('proxy_protocol'), section.report));
    Object.assign(listener, accessLogOf([server], section.report));
    const idleMs = server.timeoutMs('proxy_timeout') ?? IDLE_DEFAULT_MS;
    listener.timeouts = protocol === 'udp' ? { udpIdleMs: idleMs } : { tunnelMs: idleMs };
    const responses = protocol === 'udp' ? server.number('proxy_responses', responseCount) : undefined;
    if (responses !== undefined) listener.udp = { responses };
    try {
      listener.routes = routesOf(socket, map, section);
      const { deny, ...access } = accessOf(socket, section);
      Object.assign(listener, access, deny && { deny: [...new Set([...(listener.deny ?? []), ...deny])] });
    } catch (error) {
      if (!(error instanceof Untranslatable)) throw error;
      const { statement, outcome, message } = error;
      section.report[outcome](statement, `${message} Listener ${listener.name} denies all clients.`);
      listener.deny = ALL_NETWORKS;
      section.draft.comment(listener, `CLOSED: ${statement.file}:${statement.line}: ${statement.text}`);
    }
  }
}

function routesOf(
  { servers, defaultServer: server, options }: Socket,
  map: Statement | undefined,
  section: Section,
): Route[] {
  const statement = server.use('proxy_pass');
  if (statement === undefined || servers.size > 1)
    throw new Untranslatable(server.statement, 'unsupported', 'A port needs exactly one server with proxy_pass.');
  const isTls = server.value('proxy_ssl') === 'on';
  const pool = (authority: string): string => {
    const members = section.upstreams.get(authority.toLowerCase())?.children?.map(({ args }) => args[0] ?? '');
    if (options.has('udp') && (members ?? [authority]).some(isSocket))
      throw new Untranslatable(statement, 'unsupported', 'Datagrams cannot be sent to a Unix socket.');
    return poolFor({ statement, authority, isTls }, server, section);
  };
  if (map === undefined) return [{ pool: pool(statement.args[0] ?? '') }];
  const hasName = options.has('ssl') ? map.args[0] === '$ssl_server_name' : readsServerName(map, server);
  if (!hasName) throw new Untranslatable(map, 'unsupported', 'Connections can be routed only by their server name.');
  const assignment = server.own('set').find(({ args }) => args[0]?.toLowerCase() === statement.args[0]?.toLowerCase());
  if (assignment !== undefined)
    throw new Untranslatable(assignment, 'unsafe', 'It overrides a map. Remove one of them.');
  if (!options.has('ssl'))
    section.report.different(statement, 'Clients that do not begin with a TLS handshake are refused.');
  return nameRoutes(map, section).map(([sni, target]) => ({ match: { sni }, pool: pool(target) }));
}

const readsServerName = (map: Statement, server: Scope): boolean =>
  map.args[0] === '$ssl_preread_server_name' && server.value('ssl_preread') === 'on';

/** Returns server names and their targets in the order of precedence. The default has no name. */
function nameRoutes(map: Statement, { report }: Section): [string | null, string][] {
  const entries = map.children ?? [];
  const hasWildcards = entries.some(({ name }) => name === 'hostnames');
  const routes: [string | null, string][] = [];
  for (const entry of entries) {
    const [key, target] = [entry.name.toLowerCase(), entry.args[0]];
    report.translated(entry);
    if (entry.children !== null || entry.args.length !== (key === 'hostnames' || key === 'volatile' ? 0 : 1))
      throw new Untranslatable(entry, 'unsafe', UNKNOWN_FORM);
    if (target === undefined || (key === 'default' && target === '')) continue;
    if (key === 'include' || !isHostName(hasWildcards ? key.replace(/^\*?\./, '') : key))
      throw new Untranslatable(entry, 'unsafe', 'Only names and leading wildcards can be matched. List the names.');
    const names = key === 'default' ? [null] : key.startsWith('.') ? [key.slice(1), `*${key}`] : [key];
    for (const name of names) routes.push([name, target]);
  }
  report.translated(map);
  const rank = (name: string | null): number => (name === null ? 1 : name.startsWith('*') ? 1 / name.length : 0);
  return routes.sort(([a], [b]) => rank(a) - rank(b));
}

function accessOf(socket: Socket, section: Section): Pick<Listener, 'allow' | 'deny'> {
  const { defaultServer: server, options } = socket;
  const [restriction] = server.restrictions;
  if (restriction !== undefined) throw new Untranslatable(restriction, 'unsafe', restrictionAdvice(restriction));
  if (options.has('ssl')) checkVerification(server, socket, section);
  const rules = addressRules(server, section);
  const [first] = rules;
  if (first?.network && options.has('proxy_protocol') && server.one('set_real_ip_from') === undefined)
    throw new Untranslatable(
      first.statement,
      'unsafe',
      'Flotilla would check the address in the PROXY header instead.',
    );
  const allow: string[] = [];
  const deny: string[] = [];
  const isClosed = rules.some(({ allows, network }) => !allows && network === null);
  for (const { statement, allows, network } of rules) {
    if (network === null) break;
    if (!allows && allow.length > 0)
      section.report.different(statement, 'It takes precedence over earlier allow rules.');
    (allows ? allow : deny).push(network);
  }
  if (isClosed && allow.length === 0) return { deny: ALL_NETWORKS };
  return { ...(isClosed && { allow }), ...(deny.length > 0 && { deny }) };
}
