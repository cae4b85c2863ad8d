/** Accounts for the statements that remain after the translation: `global`, other sections, and unused proxies. */
import type { Report } from '../translation/report.ts';
import { ALERTS, isTranslatable, LOGS, REPLICATED, starting, STATS, TUNING } from './keywords.ts';
import type { Section, Statement } from './parse.ts';

type ExplainedOutcome = readonly [outcome: 'notNeeded' | 'different' | 'unsupported', message: string];

export const CIPHERS = 'Flotilla uses the ciphers and curves of Node.js, with TLS 1.2 or 1.3.';

const UNUSED: ExplainedOutcome = ['notNeeded', 'Nothing that was imported uses it.'];
const GLOBAL: readonly (readonly [RegExp, ExplainedOutcome])[] = [
  [starting('tune\\.http\\.maxhdr'), ['different', 'Flotilla limits the size of headers with `maxHeaderBytes`.']],
  [starting('(?:tune\\.ssl\\.)?ocsp-update\\.\\S+'), ['different', 'Flotilla does not staple OCSP responses.']],
  [starting('issuers-chain-path'), ['different', 'Each certificate file must contain its chain.']],
  [
    starting('hard-stop-after|grace|close-spread-time'),
    ['different', 'Nodes have their own timing for draining connections.'],
  ],
  [starting('ssl-skip-self-issued-ca'), ['different', 'Clients get the whole chain. Remove the root from the file.']],
  [starting('ssl-dh-param-file|tune\\.ssl\\.default-dh-param'), ['different', CIPHERS]],
  [
    starting('tune\\.ssl\\.(?:lifetime|cachesize 0)'),
    ['different', 'Sessions resume with the tickets of the cluster, for two hours.'],
  ],
  [
    starting('tune\\.h2\\.(?:fe\\.)?max-concurrent-streams'),
    ['different', 'Flotilla has its own limit for the streams of a connection.'],
  ],
  [starting('h2-workaround-bogus-websocket-clients'), ['different', 'Clients are offered WebSockets over HTTP/2.']],
  [starting('maxcomp(?:rate|cpuusage)'), ['different', 'Compression is not reduced at this limit.']],
  [starting('harden\\.reject-privileged-ports\\.tcp on'), ['different', 'Clients can connect from ports below 1024.']],
  [starting('maxzlibmem [1-9]\\d*'), ['different', 'Compression does not stop at this limit.']],
  [starting('tune\\.comp\\.maxlevel'), ['different', 'The level is not imported. See the `compress` filter.']],
  [starting('tune\\.bufsize (?:\\d{1,4}|1[0-5]\\d{3})'), ['different', 'It does not lower `maxHeaderBytes`.']],
  [starting('tune\\.maxrewrite'), ['different', 'The reserve is not subtracted from `maxHeaderBytes`.']],
  [starting('tune\\.ssl\\.hard-maxrecord [1-9]\\d*'), ['different', 'TLS records can have up to 16 KiB.']],
  [starting('tune\\.ssl\\.keylog on'), ['different', 'The access log has no TLS keys.']],
  [
    starting('ssl-(?:engine|provider|propquery)'),
    ['different', 'Flotilla uses the OpenSSL of Node.js, without this engine or provider.'],
  ],
  [
    starting('ssl-load-extra-files (?:\\S+ )*(?:all|bundle|ocsp|sctl)'),
    ['different', 'Only certificates and keys are loaded: no .ocsp or .sctl files, and no .rsa and .ecdsa bundles.'],
  ],
  [starting('lua-prepend-path'), ['notNeeded', 'It only sets where Lua finds its modules.']],
  [starting('stats|stats-file'), ['notNeeded', `${STATS} The CLI and the API replace the socket.`]],
  [starting('log|log-tag|log-send-hostname|quiet|debug|anonkey'), ['notNeeded', LOGS]],
  [
    starting(
      'daemon|master-worker|chroot|user|group|uid|gid|pidfile|ulimit-n|setcap|set-dumpable|unix-bind|node|description',
      'hard-stop-after|grace|close-spread-time|mworker-max-reloads|strict-limits|fd-hard-limit|zero-warning',
      'insecure-[a-z-]+|external-check|expose-[a-z]+-directives|cluster-secret|limited-quic|harden\\.reject-privileged-ports\\.\\S+',
      'default-path current|worker-id|force-cfg-parser-pause|debug\\.counters|no-quic',
    ),
    ['notNeeded', 'It concerns the HAProxy process. See docs/production.md for running a node as a service.'],
  ],
  [
    starting(
      'tune\\.\\S+|nbproc|nbthread|cpu-[a-z]+|thread-groups?|numa-cpu-mapping|no(?:e?poll|kqueue|splice|reuseport)',
      'maxpipes|maxzlibmem|maxcomp[a-z]+|(?:max-)?spread-checks|busy-polling|ssl-(?:engine|mode-async|dh-param-file)',
      'ssl-load-extra-[a-z-]+|ssl-skip-self-issued-ca|h1-case-adjust(?:-file)?|h2-workaround-\\S+|profiling\\.\\S+',
      'max-threads-per-group|thread-hard-limit|no-memory-trimming|noktls|dns-accept-family',
      'httpclient\\.\\S+|noevports|nogetaddrinfo|prealloc-fd|warn-blocked-traffic-after|ssl-pro(?:vider\\S*|pquery)',
    ),
    ['notNeeded', TUNING],
  ],
  [starting('server-state-(?:file|base)|localpeer'), ['notNeeded', REPLICATED]],
  [starting('(?:ca|crt|key)-base|ssl-server-verify|ssl-default-(?:bind|server)-options|maxconn'), UNUSED],
  [starting('ssl-default-\\S+|ssl-security-level'), ['different', CIPHERS]],
  [starting('max(?:conn|sess|ssl)rate|maxsslconn'), ['unsupported', 'Use `maxConnections` or a `rate-limit` filter.']],
  [
    starting('(?:51degrees|deviceatlas|wurfl)-\\S+|jwt\\.\\S+'),
    ['notNeeded', 'It only configures a feature that is reported where it is used.'],
  ],
  [
    starting(
      'default-path|set-var(?:-fmt)?|pp2-never-send-local|unresolvable-server-fqdn',
      'h1-accept-payload-with-any-method|h1-do-not-close-on-insecure-transfer-encoding',
    ),
    ['unsupported', 'Flotilla has no equivalent, so it is ignored. Check whether you need it.'],
  ],
  [starting('lua-\\S+'), ['unsupported', 'Flotilla has no Lua. Rewrite the script as a plug-in.']],
];

const SECTIONS: Readonly<Record<string, ExplainedOutcome>> = {
  peers: ['notNeeded', REPLICATED],
  ring: ['notNeeded', LOGS],
  traces: ['notNeeded', LOGS],
  'log-profile': ['notNeeded', LOGS],
  resolvers: ['notNeeded', 'Nodes use the resolver of their system, or `discover` with its own timers.'],
  mailers: ['different', ALERTS],
  cache: ['notNeeded', 'No translated rule uses this cache.'],
  program: ['unsupported', 'Run the program as a service of its own, if you still need it.'],
  'log-forward': ['unsupported', 'Forward syslog with a `tcp` or `udp` listener.'],
  'fcgi-app': ['unsupported', 'Flotilla has no FastCGI. Put a web server in between.'],
  acme: ['unsupported', 'Set `acme` on the certificate; see docs/tls.md.'],
};

function globalVerdict({ words }: Statement): ExplainedOutcome | undefined {
  const isNegated = words[0] === 'no';
  const line = words.slice(isNegated ? 1 : 0).join(' ');
  const verdict = GLOBAL.find(([pattern]) => pattern.test(line))?.[1];
  return verdict !== undefined && isNegated ? ['notNeeded', 'It turns a setting off.'] : verdict;
}

export const isKnownGlobal = (statement: Statement): boolean => globalVerdict(statement) !== undefined;

function verdictOf(section: Section, statement: Statement, used: boolean): ExplainedOutcome | undefined {
  if (section.kind === 'global')
    return statement === section.header ? ['notNeeded', 'Flotilla has no such section.'] : globalVerdict(statement);
  if (!used) return SECTIONS[section.kind] ?? UNUSED;
  if (statement === section.header) return ['notNeeded', 'Its settings are copied to each listener and pool.'];
  return isTranslatable(statement) ? ['notNeeded', 'It is overridden, or has no effect here.'] : undefined;
}

/** `used` are the proxies that were translated. */
export function accountForRest(sections: readonly Section[], used: ReadonlySet<Section>, report: Report): void {
  const unhandled = new Set(report.unhandled());
  const inherited = new Set([...used].flatMap((section) => section.inherited));
  for (const section of sections) {
    const isUsed = used.has(section) || section.statements.some((statement) => inherited.has(statement));
    for (const statement of [section.header, ...section.statements].filter((entry) => unhandled.has(entry))) {
      const verdict = verdictOf(section, statement, isUsed);
      if (verdict !== undefined) report[verdict[0]](statement, verdict[1]);
    }
  }
}
