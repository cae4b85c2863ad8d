/** Reads the `bind` lines of a frontend, and groups those that one listener can serve. */
import { canonicalIp, PORT_MAX } from '@flotilla/shared';
import { hasKnownValue } from './forms.ts';
import type { Statement } from './parse.ts';
import type { Scope } from './scope.ts';
import { CIPHERS } from './sections.ts';
import { type Option, Options, readAddress, readOptions, wordSet } from './values.ts';

export interface BindGroup {
  readonly statements: [Statement, ...Statement[]];
  readonly port: number;
  readonly lastPort: number;
  /** IP addresses, including the wildcards `0.0.0.0` and `::`. */
  readonly hosts: Set<string>;
  readonly options: Options;
}

const WITH_VALUE = wordSet(
  'accept-netscaler-cip alpn backlog ca-file ca-ignore-err ca-sign-file ca-sign-pass ca-verify-file ciphers ciphersuites',
  'client-sigalgs crl-file crt crt-ignore-err crt-list curves default-crt ecdhe expose-fd gid group guid-prefix id',
  'http-hardening idle-ping interface label level maxconn mode mss name namespace nbconn nice npn process proto severity-output shards',
  'sigalgs ssl-max-ver ssl-min-ver tcp-ut thread tls-ticket-keys uid user verify',
);
const FLAG = new RegExp(
  '^(?:accept-proxy|allow-0rtt|defer-accept|(?:no|force)-(?:sslv3|tlsv1[0-3])|no-(?:alpn|ca-names|strict-sni)|' +
    '(?:no-)?tls-tickets|prefer-client-ciphers|ssl|strict-sni|tfo|transparent|v4v6|v6only)$',
);
/** Lines that differ only in these options share a listener. */
const IRRELEVANT = wordSet('name id label v4v6 v6only transparent process thread shards tfo defer-accept mss');
const REMARKS: readonly (readonly [RegExp, 'different' | 'unsupported' | 'close', string])[] = [
  [
    /^(ciphers|ciphersuites|curves|ecdhe|(client-)?sigalgs|ssl-max-ver|force-(sslv3|tlsv1[0-2])|no-tlsv13)$/,
    'different',
    CIPHERS,
  ],
  [/^transparent$/, 'different', 'Connections that a firewall diverts with TPROXY are not accepted.'],
  [/^tcp-ut$/, 'different', 'Only the idle timeouts end a connection whose data is not acknowledged.'],
  [/^allow-0rtt$/, 'different', 'Flotilla accepts no early data, so clients send it after the handshake.'],
  [/^(no-tls-tickets|tls-ticket-keys)$/, 'different', 'Flotilla issues session tickets with its own keys.'],
  [/^prefer-client-ciphers$/, 'different', 'Flotilla selects the cipher by its own order.'],
  [/^no-ca-names$/, 'different', 'A request for a client certificate names the CAs.'],
  [/^npn$/, 'different', 'Flotilla negotiates protocols only with ALPN.'],
  [/^proto$/, 'different', 'Clients are not limited to this HTTP version.'],
  [/^(mss|tfo|defer-accept|nice)$/, 'different', 'Flotilla ignores `mss`, `tfo`, `defer-accept` and `nice`.'],
  [/^generate-certificates$/, 'unsupported', 'Flotilla does not sign certificates. Use `acme`.'],
  [/^accept-netscaler-cip$/, 'close', 'Make the NetScaler send the PROXY protocol.'],
  [/^(interface|namespace)$/, 'close', 'Listeners cannot be limited to an interface. List its IPs in `addresses`.'],
];

/** Closes the scope if the option is, or may be, a restriction. */
export function auditBindOption(scope: Scope, option: Option): void {
  const { keyword, statement } = option;
  const [, outcome, message = ''] = REMARKS.find(([pattern]) => pattern.test(keyword)) ?? [];
  if (!hasKnownValue(option))
    scope.close(statement, `This value of "${keyword}" is not known, and may restrict access.`);
  else if (outcome === 'close') scope.close(statement, message);
  else if (outcome !== undefined) scope.report[outcome](statement, message);
  else if (!WITH_VALUE.has(keyword) && !FLAG.test(keyword)) {
    scope.close(statement, `The option "${keyword}" is not known, and may restrict access.`);
  }
}

/** Before HAProxy 1.6, the address could follow the name of the section. */
function bindStatements({ proxy: { section } }: Scope): Statement[] {
  const [, , address = 'from'] = section.header.words;
  return [
    ...(address === 'from' ? [] : [section.header]),
    ...section.statements.filter(({ words }) => words[0] === 'bind'),
  ];
}

function readEndpoint(text: string): { host: string; port: number; lastPort: number } | string {
  const address = readAddress(text);
  const [port = 0, lastPort = port] = address?.port.split('-').map(Number) ?? [];
  if (address === null || !(port >= 1 && lastPort >= port && lastPort <= PORT_MAX)) {
    return `"${text}" was left out. Flotilla listens only on TCP ports, such as 127.0.0.1:8080.`;
  }
  const host = canonicalIp(address.host === 'localhost' ? '127.0.0.1' : address.host);
  return host === null ? `"${text}" was left out. Replace the host name by its IP address.` : { host, port, lastPort };
}

export function readBinds(scope: Scope): BindGroup[] {
  const groups = new Map<string, BindGroup>();
  const quic: [Statement, number][] = [];
  for (const statement of bindStatements(scope)) {
    const at = statement.words[0] === 'bind' ? 1 : 2;
    const own = readOptions(statement, at + 1, WITH_VALUE);
    const global = own.some(({ keyword }) => keyword === 'ssl') ? scope.useAllGlobal('ssl-default-bind-options') : [];
    const options = new Options([...global.flatMap((line) => readOptions(line, 1, WITH_VALUE)), ...own]);
    const settings = own
      .filter(({ keyword }) => !IRRELEVANT.has(keyword))
      .map(({ keyword, value }) => [keyword, value]);
    scope.report.translated(statement);
    for (const text of (statement.words[at] ?? '').split(',')) {
      if (text.startsWith('quic')) {
        quic.push([statement, Number(text.split(':').at(-1))]);
        continue;
      }
      const endpoint = readEndpoint(text);
      if (typeof endpoint === 'string') {
        scope.report.omitted(statement, endpoint);
        continue;
      }
      const { host, port, lastPort } = endpoint;
      const key = JSON.stringify([port, lastPort, settings]);
      const group = groups.get(key) ?? { statements: [statement], port, lastPort, hosts: new Set(), options };
      groups.set(key, group);
      if (!group.statements.includes(statement)) group.statements.push(statement);
      group.hosts.add(host);
      if (host !== '::') continue;
      // On Linux, the IPv6 wildcard also accepts IPv4 by default.
      if (!options.has('v6only')) group.hosts.add('0.0.0.0');
      scope.report.different(statement, 'To accept IPv6 on all addresses, set `bindAddress` to "::" on the nodes.');
    }
  }
  const all = [...groups.values()];
  for (const [statement, port] of quic) {
    // Clients fall back to TCP if the same port serves TLS.
    const outcome = all.some((group) => group.port === port && group.options.has('ssl')) ? 'different' : 'unsupported';
    scope.report[outcome](statement, 'Flotilla has no HTTP/3. Remove the Alt-Svc header that announces it.');
  }
  return all;
}
