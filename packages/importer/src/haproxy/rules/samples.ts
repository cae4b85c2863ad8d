/** Evaluates sample expressions such as `req.hdr(host),lower`, taking earlier rules into account. */
import { escapeRegex } from '../../regex/pcre.ts';
import { allOf } from '../parse.ts';
import { baseTest, pathRegexAtom, pathTest } from './atoms.ts';
import { counterValue } from './counters.ts';
import { and, choose, type Formula, not, or, Untranslatable } from './formula.ts';
import { urlTest } from './lists.ts';
import { checkedRegex, matches, type Test } from './patterns.ts';
import { type Case, differs, type Rewrite, type Site, unknown, type Value } from './scope.ts';
import { constant, convert, derived, firstOf, isPresent, request, testValue } from './values.ts';

export interface Call {
  readonly name: string;
  readonly args: readonly string[];
}

const FOUND: Test = { method: 'found', patterns: [], ignoresCase: false };
const IDENTITY = /^(ssl_c_|ssl_fc_has_crt|src|sc\d?_|http_auth|(req\.)?hdr_ip|fc_pp|lua\.)/;
const ACCESS_RULE = /^(block|(http-\w+|tcp-\w+ \w+) (accept|allow|auth|deny|reject|silent-drop|tarpit)) /;
const HTTP_FETCH = /^((req\.)?(f?hdr|cook)|path|url|base|method|query|capture\.req|http_auth)/;
const ALWAYS = /^(always_true|wait_end)$/;
const TEMPLATES: Readonly<Record<string, string>> = {
  query: '%{query}',
  'unique-id': '%{requestId}',
  uuid: '%{requestId}',
};

/** Splits an expression into its fetch and its converters. */
export function parseExpression(expression: string): Call[] {
  const calls = [...expression.matchAll(/([\w.-]+)(?:\(((?:"[^"]*"|'[^']*'|[^)])*)\))?(?:,|$)/gy)];
  if (calls.map(([text]) => text).join('') !== expression) throw new Untranslatable(`\`${expression}\` is not valid.`);
  return calls.map(([, name = '', list]) => {
    const args = list === undefined ? [] : [...`${list},`.matchAll(/(?:"([^"]*)"|'([^']*)'|([^,]*)),/g)];
    return { name, args: args.map(([, double, single, plain]) => double ?? single ?? plain ?? '') };
  });
}

/** Tests a rewritten path by testing the original one, as far as the rewrite allows. */
function testRewritten({ template, prefix, removed, statement }: Rewrite, test: Test, site: Site): Formula {
  const [head = ''] = template.split(/%\{|\?/, 1);
  if (!/^[^?]*%\{/.test(template)) return matches(test, head);
  const fold = (text: string): string => (test.ignoresCase ? text.toLowerCase() : text);
  const undecided = unknown(
    site,
    `It tests the path that line ${statement.line} rewrites, but routes are selected first.`,
  );
  // The original path is tested in its normalized form, which has no escapes and no repeated slashes.
  const isPlain = test.patterns.every((text) => !/%|\/[/.]/.test(text));
  const onlyIfRest = (regex: string): Formula =>
    removed === undefined || !isPlain
      ? undecided
      : and(pathRegexAtom(checkedRegex(`${test.ignoresCase ? '(?i)' : ''}${removed}${regex}`)), undecided);
  if (test.method === 'sub' && head === '/')
    return or(test.patterns.map((text) => onlyIfRest(escapeRegex(text).replace(/^(\\?\/)?/, '(?:.*$1)?'))));
  if (test.method !== 'beg' && test.method !== 'str') {
    const keepsEnd = prefix !== null && test.method === 'end' && test.patterns.every((text) => !text.includes('/'));
    return test.method === 'found' || (keepsEnd && /\/$|^$/.test(prefix.from) ? pathTest(test) : undecided);
  }
  return or(
    test.patterns.map((pattern) => {
      if (test.method === 'beg' && fold(head || '/').startsWith(fold(pattern))) return true;
      if (!fold(pattern).startsWith(fold(head))) return false;
      const rest = pattern.slice(head.length);
      if (prefix !== null) return pathTest({ ...test, patterns: [prefix.from + rest] });
      return onlyIfRest(escapeRegex(rest));
    }),
  );
}

function currentPath(site: Site, original: Value, suffix = ''): Value {
  const cases = site.scope.rewrites.map((rewrite): Case => {
    const { condition, template } = rewrite;
    const text = template.includes('?') ? (suffix === '' ? template.replace(/\?.*/, '') : template) : template + suffix;
    const tester = (test: Test): Formula => {
      const result = testRewritten(rewrite, test, site);
      const endsInPath = /^(beg|found)$/.test(test.method) && !test.patterns.some((pattern) => pattern.includes('?'));
      if (suffix === '' || endsInPath) return result;
      return choose(unknown(site, 'After a rewrite, only the path is tested.', 'remainder'), not(result), result);
    };
    return [condition, derived(tester, text)];
  });
  return firstOf(cases, original);
}

export function headerValue(site: Site, header: string, isList = true): Value {
  const name = header.toLowerCase();
  const original = name === 'host' ? request('host') : request(isList ? 'header' : 'line', name);
  return site.scope.values.get(`header ${name}`) ?? original;
}

/** Flotilla can tell whether a header is present, but not how often. */
function count(value: Value, site: Site): Value {
  const isSingle = value.kind === 'request' && value.subject === 'host';
  return derived((test) => {
    const limits = test.patterns.flatMap((text) => text.split(':').map(Number)).filter((limit) => limit > 0);
    const results = [1, ...(isSingle ? [] : limits.flatMap((limit) => [limit, limit + 1]))].map((n) =>
      matches(test, `${n}`),
    );
    const isCertain = new Set(results).size === 1;
    const ifPresent = isCertain ? results.includes(true) : unknown(site, 'Flotilla cannot count headers or cookies.');
    return choose(testValue(value, FOUND, site), ifPresent, matches(test, '0'));
  });
}

function httpValue({ name, args }: Call, site: Site): Value | null {
  const [first = '', second] = args;
  const url = derived((test) => urlTest(test, site), '%{target}');
  switch (name.replace(/^req\./, '')) {
    case 'hdr':
    case 'fhdr':
      if (second !== undefined && first.toLowerCase() !== 'host') return null;
      if (/^x-(forwarded-(for|proto|host)|real-ip)$/i.test(first) && site.scope.trustedProxies.length === 0)
        differs(
          site,
          `Backends get the received ${first} only from \`trustedProxies\`. List any proxy in front there.`,
        );
      return headerValue(site, first, !name.endsWith('fhdr'));
    case 'hdr_cnt':
    case 'fhdr_cnt':
      return count(headerValue(site, first), site);
    case 'cook':
    case 'cookie':
      return site.scope.values.has('header cookie') ? null : request('cookie', first);
    case 'cook_cnt':
      return count(request('cookie', first), site);
    case 'url_param':
    case 'urlp':
      if (second !== undefined || site.scope.rewrites.some(({ template }) => template.includes('?'))) return null;
      return request('query', first);
    case 'path':
      return currentPath(site, request('path'));
    case 'url':
    case 'pathq':
      return currentPath(site, url, '?%{query}');
    case 'capture.req.uri':
      return url;
    case 'method':
    case 'capture.req.method':
      return site.scope.values.get('method') ?? request('method');
    case 'base': {
      const tester = (value: Value) => (test: Test) => testValue(value, test, site);
      const [host, path] = [tester(headerValue(site, 'host')), tester(currentPath(site, request('path')))];
      return derived(
        (test) => baseTest(test, host, path),
        site.scope.rewrites.length === 0 ? '%{authority}%{path}' : null,
      );
    }
    case 'http_auth':
    case 'http_auth_group':
      return derived(({ patterns }) => {
        if (name === 'http_auth_group' && patterns.length === 0) throw new Untranslatable('It names no group.');
        const users = name === 'http_auth' ? [first] : [first, ...patterns];
        const reason = 'Flotilla checks passwords only in a `basic-auth` filter, after it has selected the route.';
        return or([site.scope.verified.get(users.join()) ?? false, { ...unknown(site, reason, 'identity'), users }]);
      });
    default:
      return null;
  }
}

function serverName(site: Site): Value {
  if (site.scope.frontend.mode === 'tcp') return request('sni');
  differs(site, 'The Host header is tested instead of the server name of the connection.');
  return request('name');
}

/** Returns the assumed value of a fetch that changes at run time. */
function assumed({ scope }: Site, fetch: string, usual: string | null): Value {
  scope.fetched.add(fetch);
  return constant(scope.assumed.get(fetch) ?? usual);
}

function connectionValue({ name, args }: Call, site: Site): Value | null {
  const [first = ''] = args;
  const { scope } = site;
  const { bind, frontend, proxies } = scope;
  const passesTls = frontend.mode === 'tcp' && !bind.tls;
  switch (name.replace(/^req_/, 'req.')) {
    case 'src':
      return scope.values.get('src') ?? request('client');
    case 'ssl_fc':
      return constant(bind.tls ? '1' : '0');
    case 'dst_port':
      if (allOf(frontend.section, 'bind').some(({ words }) => /:\d+-\d+/.test(words[1] ?? '')))
        throw new Untranslatable('Flotilla cannot tell the ports of a range apart. Give each its own frontend.');
      if (bind.acceptsProxy && site.statement.words[1] !== 'connection') {
        if (ACCESS_RULE.test(site.statement.words.join(' ')))
          throw new Untranslatable('Flotilla cannot test the port in the PROXY header.');
        differs(site, 'The port of the listener is used, not the one in the PROXY header.');
      }
      return constant(String(bind.port));
    case 'fe_name':
      return constant(frontend.name);
    case 'ssl_fc_sni':
      return bind.tls ? serverName(site) : constant(null);
    case 'req.ssl_sni':
      return passesTls && scope.assumed.get('hello') !== '0' ? serverName(site) : constant(null);
    case 'req.ssl_hello_type':
      return passesTls ? assumed(site, 'hello', '1') : constant(null);
    case 'nbsrv': {
      const backend = proxies.backends.get(first || scope.proxy.name);
      differs(site, 'Conditions cannot count the available servers.');
      if (backend === undefined) return null;
      const servers = allOf(backend.section, 'server').length + allOf(backend.section, 'server-template').length;
      return assumed(site, `nbsrv ${backend.name}`, String(servers));
    }
    case 'status':
      scope.fetched.add('status');
      return scope.assumed.has('status') ? assumed(site, 'status', null) : null;
    case 'req.proto_http':
      return frontend.mode === 'http' ? constant('1') : null;
    case 'always_false':
      return constant('0');
    case 'str':
    case 'int':
      return constant(first);
    case 'bool':
      return constant(/^(1|true)$/.test(first) ? '1' : '0');
    case 'env':
      differs(site, 'The variable is read once, from the environment of the import.');
      return constant(scope.context.environment[first] ?? null);
    case 'var':
      // The variables of the process are set in `global` or at run time.
      return scope.values.get(first) ?? (/^(proc|sess)\./.test(first) ? null : constant(null));
    default:
      if (name === 'wait_end') differs(site, 'The rule applies at once, without waiting for `inspect-delay`.');
      return ALWAYS.test(name) ? constant('1') : counterValue(name, args, site);
  }
}

/** Reports the fetches that have another result once the response has arrived. */
function reportInResponse({ name, args: [first = ''] }: Call, site: Site): void {
  const { proxy, frontend, proxies } = site.scope;
  if (HTTP_FETCH.test(name) && !/^(method|capture\.)/.test(name))
    differs(site, `Response rules read \`${name}\` from the request, which HAProxy no longer has at that point.`);
  if (name !== 'var') return;
  if (first.startsWith('req.')) differs(site, 'Response rules still see the variables of the scope `req`.');
  const sets = (word: string): boolean => /^set-var(?:-fmt)?\(([^,)]+)/.exec(word)?.[1] === first;
  const others = proxy === frontend ? [...proxies.backends.values()].filter((other) => other !== proxy) : [];
  if (others.some(({ section }) => allOf(section).some(({ words }) => words.some(sets))))
    throw new Untranslatable(`The response rules of a frontend do not see the value that a backend gives ${first}.`);
}

function fetchValue(call: Call, site: Site): Value {
  const { name } = call;
  const isHttp = HTTP_FETCH.test(name);
  const canFetch = !isHttp || site.scope.frontend.mode === 'http';
  const value = canFetch ? (isHttp ? httpValue(call, site) : connectionValue(call, site)) : null;
  if (value !== null && site.scope.isResponse === true) reportInResponse(call, site);
  if (name === 'uuid') differs(site, 'The request ID is used, which is not a random UUID.');
  const advice = name.endsWith('hdr_ip') ? ' Set `trustedProxies` on the listener, and test `clientIp`.' : '';
  const reason = `Flotilla cannot test \`${name}\`${canFetch ? '' : ' on a `tcp` listener'}.${advice}`;
  const isRewritten = name === 'query' && site.scope.rewrites.some(({ template }) => template.includes('?'));
  const role = IDENTITY.test(name) ? 'identity' : 'other';
  return value ?? derived(() => unknown(site, reason, role), isRewritten ? null : TEMPLATES[name]);
}

export function evaluate([fetch, ...converters]: readonly Call[], site: Site): Value {
  if (fetch === undefined) throw new Untranslatable('The expression is empty.');
  const fetched = fetchValue(fetch, site);
  const fallback = fetch.name === 'var' ? fetch.args[1] : undefined;
  const first = fallback === undefined ? fetched : firstOf([[isPresent(fetched, site), fetched]], constant(fallback));
  return converters.reduce((value, { name, args }) => convert(value, name, args, site), first);
}

export const isIdentity = (expression: string): boolean => IDENTITY.test(expression);
