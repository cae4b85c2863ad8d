/** Reads the `server` lines of a backend, together with its `default-server` lines. */
import { posix } from 'node:path';
import { PORT_MAX } from '@flotilla/shared';
import { hasKnownValue } from './forms.ts';
import { lastOf, type Statement } from './parse.ts';
import type { Scope } from './scope.ts';
import { CIPHERS } from './sections.ts';
import { type Address, type Option, Options, readAddress, readOptions, wordSet } from './values.ts';

export interface Server {
  readonly name: string;
  readonly statement: Statement;
  /** For a Unix socket: the whole address, as `unix:/run/app.sock`. */
  readonly host: string;
  /** If `relative`, it is added to the port that the client used. */
  readonly port: number;
  readonly relative: boolean;
  /** For `server-template`: the number of servers. */
  readonly count: number | null;
  readonly options: Options;
  /** Set by the translation of checks, if the servers of a pool are checked at different ports. */
  healthPort?: number;
  /** Set by the translation of checks. HAProxy passes maintenance on to the servers that track a server. */
  tracksDisabled?: boolean;
}

export const isSocket = ({ host }: Pick<Server, 'host'>): boolean => host.startsWith('unix:');

const WITH_VALUE = wordSet(
  'addr agent-send agent-inter agent-addr agent-port alpn ca-file check-alpn check-proto check-sni ciphers ciphersuites',
  'client-sigalgs cookie crl-file crt curves downinter error-limit fall fastinter guid hash-key id idle-ping init-addr',
  'init-state inter interface log-bufsize log-proto max-reuse maxconn maxqueue minconn namespace npn observe on-error',
  'on-marked-down on-marked-up pool-conn-name pool-low-conn pool-max-conn pool-purge-delay port proto proxy-v2-options',
  'redir resolve-net resolve-opts resolve-prefer resolvers rise shard sigalgs slowstart sni socks4 source ssl-max-ver',
  'ssl-min-ver tcp-ut track usesrc verify verifyhost weight ws',
);
const FLAG = new RegExp(
  '^(?:no-)?(?:agent-check|allow-0rtt|backup|check|check-(?:send-proxy|ssl|reuse-pool)|disabled|enabled|non-stick|stick|' +
    'send-proxy(?:-v2(?:-ssl(?:-cn)?)?)?|ssl|ssl-reuse|(?:force-)?(?:sslv3|tlsv1[0-3])|tls-tickets|tfo|verifyhost|' +
    'strict-maxconn)$',
);
const REMARKS: readonly (readonly [RegExp, 'different' | 'unsupported' | 'close', string])[] = [
  [/^(ciphers|ciphersuites|curves|(client-)?sigalgs|ssl-max-ver|force-.*|no-tlsv13)$/, 'different', CIPHERS],
  [/^(fastinter|downinter)$/, 'different', 'Health checks always use the same interval.'],
  [/^check-(alpn|proto)$/, 'different', 'Checks use the HTTP version of `upstream.protocol`.'],
  [/^init-state$/, 'different', 'All backends of a new pool get traffic until their first check.'],
  [/^maxqueue$/, 'different', 'A request with a session waits for its server until `queueTimeoutMs`.'],
  [/^(max-reuse|pool-(max-conn|purge-delay))$/, 'different', 'Only `upstream.keepAliveMs` limits idle connections.'],
  [/^tcp-ut$/, 'different', 'Only the idle timeouts end a connection whose data is not acknowledged.'],
  [/^ws$/, 'different', 'WebSockets use the HTTP version of the pool if the server supports that.'],
  [/^npn$/, 'different', 'Flotilla negotiates protocols only with ALPN.'],
  [/^(tfo|allow-0rtt)$/, 'different', 'Flotilla sends data only after the handshake.'],
  [/^no-(ssl-reuse|tls-tickets)$/, 'different', 'The resumption of TLS sessions cannot be configured.'],
  [/^resolve-(net|opts)$/, 'different', 'Flotilla ignores `resolve-net` and `resolve-opts`.'],
  [/^minconn$/, 'different', 'The limit is always `maxconn`.'],
  [/^non-stick$/, 'different', 'Sessions also stick to this server.'],
  [/^on-marked-up$/, 'different', 'Connections to a backup server stay open when this server returns.'],
  [
    /^(send-proxy-v2-ssl.*|proxy-v2-options)$/,
    'different',
    'Check that the server needs no TLS details in the header.',
  ],
  [/^(source|usesrc|interface)$/, 'unsupported', 'Backends see the address of the node.'],
  [/^redir$/, 'unsupported', 'Add a route with `redirect` for GET and HEAD requests.'],
  [/^(socks4|namespace)$/, 'close', 'Flotilla connects to backends directly.'],
];

function audit(scope: Scope, option: Option): void {
  const { keyword, statement } = option;
  const [, outcome, message = ''] = REMARKS.find(([pattern]) => pattern.test(keyword)) ?? [];
  if (!hasKnownValue(option))
    scope.close(statement, `This value of "${keyword}" is not known, and may be a restriction.`);
  else if (outcome === 'close') scope.close(statement, message);
  else if (outcome !== undefined) scope.report[outcome](statement, message);
  else if (!WITH_VALUE.has(keyword) && !FLAG.test(keyword)) {
    scope.close(statement, `The option "${keyword}" is not known, and may be a restriction.`);
  }
}

/** HAProxy connects to a socket from within its `chroot`. */
function readSocket(scope: Scope, statement: Statement, text: string): Address | null {
  const path = /^(?:(?:unix|uxst)@)?(\/.+)$/.exec(text)?.[1];
  if (path === undefined) return null;
  const file = posix.join(lastOf(scope.shared.global, 'chroot')?.words[1] ?? '/', path);
  scope.report.different(
    statement,
    `Each node connects to its own ${file}. Add ${posix.dirname(file)} to FLOTILLA_SOCKET_DIRS on all nodes.`,
  );
  return { host: `unix:${file}`, port: '' };
}

function readServer(scope: Scope, statement: Statement, defaults: readonly Option[]): Server | null {
  const { words } = statement;
  const at = words[0] === 'dispatch' ? 1 : words[0] === 'server' ? 2 : 3;
  const address = (at < 3 ? readSocket(scope, statement, words[at] ?? '') : null) ?? readAddress(words[at] ?? '/');
  const port = Number(address?.port);
  if (address === null || !(Math.abs(port) <= PORT_MAX)) {
    scope.report.omitted(statement, 'The server was left out. Use an address such as 10.0.0.1:80 or /run/app.sock.');
    return null;
  }
  const options = new Options([...defaults, ...readOptions(statement, at + 1, WITH_VALUE)]);
  const off = options.all.findLast(({ keyword }) => /^(dis|en)abled$/.test(keyword))?.keyword === 'disabled';
  const relative = !isSocket(address) && (port === 0 || /^[-+]/.test(address.port));
  const isOwn = address.host === '0.0.0.0' && !off;
  if (isOwn && (scope.shared.isTransparent || port === 0)) {
    scope.report.omitted(statement, 'The server was left out. Flotilla is not a transparent proxy.');
    return null;
  }
  if (isOwn)
    scope.report.different(statement, 'Each node connects to 127.0.0.1, not to the address that the client used.');
  scope.report.translated(statement);
  for (const option of options.all) audit(scope, option);
  const [first = 1, last] = (words[2] ?? '').split('-').map(Number);
  return {
    name: words[1] ?? '',
    statement,
    host: isOwn ? '127.0.0.1' : address.host,
    port,
    relative,
    count: at === 3 ? (last === undefined ? first : last - first + 1) || 1 : null,
    options: new Options(options.all.filter(({ keyword }) => keyword !== 'disabled' || off)),
  };
}

export function readServers(scope: Scope): Server[] {
  const servers: Server[] = [];
  const global = scope.useAllGlobal('ssl-default-server-options');
  const defaults = global.flatMap((line) => readOptions(line, 1, WITH_VALUE));
  // A `default-server` line applies only to the servers below it.
  for (const statement of scope.all()) {
    const [keyword = ''] = statement.words;
    if (keyword === 'default-server') {
      scope.report.translated(statement);
      defaults.push(...readOptions(statement, 1, WITH_VALUE));
    } else if (/^(server|server-template|dispatch)$/.test(keyword)) {
      const server = readServer(scope, statement, defaults);
      if (server !== null) servers.push(server);
    }
  }
  for (const statement of servers.length > 1 ? scope.all('dispatch') : [])
    scope.close(statement, 'A pool would balance between this address and the servers. Remove one or the other.');
  return servers;
}

/** Returns the servers for which `read` gives another result than for the first. */
export function deviating(servers: readonly Server[], read: (server: Server) => unknown): Server[] {
  const values = servers.map((server) => JSON.stringify(read(server)));
  return servers.filter((_, at) => values[at] !== values[0]);
}

/** Returns the option of the first server that has it, and reports the servers that differ from that one. */
export function commonOption(scope: Scope, servers: readonly Server[], keyword: string): Option | undefined {
  const option = servers.find(({ options }) => options.has(keyword))?.options.get(keyword);
  for (const { options, statement } of servers) {
    if (options.value(keyword) === option?.value) continue;
    const setting = `${keyword} ${option?.value ?? ''}`.trim();
    scope.report.different(statement, `All backends of a pool share their settings, so \`${setting}\` applies.`);
  }
  return option;
}
