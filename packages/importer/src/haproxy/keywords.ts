/** Accounts for the statements of proxies that have no field of their own in Flotilla, and for unknown ones. */
import { hasKnownForm } from './forms.ts';
import type { Statement } from './parse.ts';
import { isRule } from './rules/index.ts';
import type { Scope } from './scope.ts';

type Entry = readonly [pattern: RegExp, outcome: 'notNeeded' | 'different' | 'unsupported' | 'close', message: string];

export const STATS = 'The dashboard and /metrics on the admin port replace the statistics page.';
export const LOGS = 'Nodes write JSON logs to standard output; see docs/monitoring.md.';
export const TUNING = 'Flotilla manages sockets and buffers itself.';
export const ALERTS = 'Flotilla sends no mail. Alert on its metrics instead; see docs/monitoring.md.';
export const UNKNOWN = 'This directive is not known, and may restrict access.';
const UNKNOWN_FORM = 'This form of the directive is not known, and may restrict access.';
export const REPLICATED = 'The cluster replicates sessions and the state of backends.';

/** Matches a statement that starts with one of the alternatives, which are regular expressions. */
export function starting(...alternatives: string[]): RegExp {
  return new RegExp(`^(?:${alternatives.join('|')})(?: |$)`);
}

/** Other modules translate these wherever they have an effect. */
const TRANSLATED = starting(
  'mode|bind|maxconn|balance|hash-type|hash-balance-factor|cookie|appsession|stick|stick-table|retries|retry-on',
  'server|default-server|server-template|dispatch|disabled|enabled|http-check|tcp-check|external-check|http-reuse',
  'timeout (?:client|connect|server|tunnel|queue|check|http-request|http-keep-alive|(?:cli|con|srv)timeout)',
  '(?:cli|con|srv)timeout|redispatch|redisp|force-persist|ignore-persist|persist|dynamic-cookie-key',
  'option (?:httpchk|smtpchk|ssl-hello-chk|(?:tcp|redis|mysql|pgsql|ldap|spop|external)-check)',
  'option (?:allbackups|redispatch|abortonclose|persist)',
  'option http-restrict-req-hdr-names (?:preserve|delete)',
);

const ENTRIES: readonly Entry[] = [
  [starting('stats'), 'notNeeded', STATS],
  [starting('option (?:contstats|socket-stats)|description|id|guid'), 'notNeeded', 'It only affects statistics.'],
  [
    starting(
      'log|log-tag|log-steps|(?:error-)?log-format(?:-sd)?|capture|declare capture|filter trace',
      'option (?:https?log|tcplog|dontlognull|dontlog-normal|logasap|log-[a-z-]+|http-ignore-probes)',
    ),
    'notNeeded',
    LOGS,
  ],
  [
    starting(
      'backlog|bind-process|fullconn|grace|max-keep-alive-queue|timeout tarpit',
      'option (?:tcp-smart-[a-z]+|splice-[a-z]+|http-no-delay|idle-close-on-response|http-buffer-request)',
    ),
    'notNeeded',
    TUNING,
  ],
  [
    starting('(?:cli|srv)tcpka-[a-z]+|option (?:cli|srv)?tcpka'),
    'different',
    'TCP keep-alive probes cannot be configured. The idle timeouts end dead connections.',
  ],
  [
    starting('timeout (?:client|server)-fin|option independ[ae]nt-streams'),
    'different',
    'One idle timeout applies to both directions, also after one of them is closed.',
  ],
  [starting('timeout client-hs'), 'different', '`timeouts.headerMs` limits the handshake.'],
  [starting('option nolinger'), 'different', 'Connections are closed normally instead of being reset.'],
  [starting('option disable-h2-upgrade'), 'different', 'Clients can use HTTP/2 without TLS.'],
  [starting('option (?:httpclose|forceclose)'), 'different', 'Connections of clients stay open after a response.'],
  [
    starting('option (?:prefer-last-server|http-tunnel)'),
    'different',
    'Each request of a connection is balanced on its own. NTLM needs a `tcp` listener.',
  ],
  [starting('hash-preserve-affinity'), 'different', 'A request waits for its server until `queueTimeoutMs`.'],
  [
    starting('option (?:http-keep-alive|http-server-close|http-pretend-keepalive|http-use-htx)'),
    'notNeeded',
    'Flotilla routes every request, and keeps the connections of clients alive.',
  ],
  [
    starting('load-server-state-from-file (?:global|local)'),
    'different',
    `${REPLICATED} The file is not imported, so repeat the changes that were made at run time.`,
  ],
  [starting('load-server-state-from-file|server-state-file-name'), 'notNeeded', REPLICATED],
  [
    starting('option (?:accept-(?:invalid|unsafe-violations-in)-http-[a-z]+|h1-case-adjust-bogus-[a-z]+)'),
    'different',
    'Flotilla has no workarounds for invalid HTTP. Test the clients and servers that needed this.',
  ],
  [starting('email-alert'), 'different', ALERTS],
  [starting('filter cache'), 'notNeeded', 'See the outcome of `cache-use` and `cache-store`.'],
  [starting('filter bwlim-(?:in|out)'), 'unsupported', 'Flotilla does not limit bandwidth.'],
  [starting('rate-limit sessions'), 'unsupported', 'Use a `rate-limit` filter, or `maxConnections` for TCP.'],
  [
    starting('source'),
    'unsupported',
    'Backends see the address of the node. Use the PROXY protocol or the kernel engine.',
  ],
  [
    starting('(?:option )?transparent|option (?:http_proxy|http-use-proxy-header)'),
    'unsupported',
    'Flotilla is not a forward or transparent proxy.',
  ],
  [starting('use-fcgi-app|filter fcgi-app'), 'close', 'Flotilla has no FastCGI. Put a web server in between.'],
  [starting('filter'), 'close', 'This filter may restrict access. Replace it with `forward-auth` or a plug-in.'],
  [
    starting('option (?:checkcache|http-restrict-req-hdr-names)'),
    'close',
    'Flotilla does not check these headers. Use a plug-in.',
  ],
];

/** If one of these is damaged, leaving it out grants no access. */
export const OMISSIBLE = starting('bind|server|server-template|maxconn|timeout|retries|balance|user|group|nameserver');

/** Whether other modules handle the statement if it has an effect. */
export function isTranslatable(statement: Statement): boolean {
  const [first, ...rest] = statement.words;
  if (first !== 'no' && first !== 'default') return isRule(statement) || TRANSLATED.test(statement.words.join(' '));
  // Turning a setting off is understood only if the setting is.
  return isTranslatable({ ...statement, words: rest }) || ENTRIES.some(([pattern]) => pattern.test(rest.join(' ')));
}

/** Records the outcome of the proxy's statements that no other module translates. It can close the proxy. */
export function auditStatements(scope: Scope): void {
  const { section } = scope.proxy;
  const all = [section.header, ...scope.all()];
  const negations = all.filter(({ words }) => words[0] === 'no');
  for (const statement of all) {
    const line = statement.words.join(' ');
    const [, outcome, message = ''] = ENTRIES.find(([pattern]) => pattern.test(line)) ?? [];
    const damage = scope.shared.damaged.get(statement);
    if (damage !== undefined && outcome !== 'notNeeded') scope.close(statement, damage);
    else if (!hasKnownForm(statement.words)) scope.close(statement, UNKNOWN_FORM);
    else if (statement === section.header) scope.report.translated(statement);
    else if (isTranslatable(statement)) continue;
    else if (negations.some((no) => no.words.join(' ') === `no ${line}` && all.indexOf(no) > all.indexOf(statement))) {
      scope.report.notNeeded(statement, 'A later `no` turns it off.');
    } else if (outcome === undefined) scope.close(statement, UNKNOWN);
    else if (outcome === 'close') scope.close(statement, message);
    else scope.report[outcome](statement, message);
  }
}
