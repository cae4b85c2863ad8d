/**
 * Translates `proxy_cache` and its settings into a `cache` filter. A route gets no filter if that could share a
 * response that nginx keeps out of its cache, or stores under different keys.
 */
import type { Filter, Match } from '../translation/draft.ts';
import { mapCases } from './conditions.ts';
import { noneOf } from './matches.ts';
import type { Statement } from './parse.ts';
import { DAY_MS, durationMs, parameter, type Scope } from './scope.ts';
import type { Branch, Site } from './site.ts';
import { isConstant, template, variablesIn } from './variables.ts';

const INACTIVE_DEFAULT_MS = 600_000;
/** Requests that agree in Flotilla's key also agree in these variables. */
const KEY_VARIABLE =
  /^(?:scheme|https|(?:http_|proxy_)?host|server_(?:name|port)|request_method|(?:request_|document_)?uri|(?:is_)?args|query_string|arg_\w+)$/;
/** Templates treat these as empty, but `proxy_no_cache` sees their values. */
const RESPONSE_VARIABLE = /^(?:upstream_|request_time$)/;
const FAILURE = /^(?:error|timeout|invalid_header|http_5\d\d)$/;
const NO_FILTER = 'The affected routes have no cache filter, so their backends get every request.';
const GENERAL = [
  'Responses of up to 8 MiB are kept in the memory of each node.',
  'Unlike nginx, Flotilla stores no response to a request with cookies or credentials, gives such requests only public pages, and stores no error but 404 and no temporary redirect; see ignoreCookies and trustBackend.',
  'X-Accel-Expires counts only if it is 0, and CDN-Cache-Control overrides Cache-Control.',
].join(' ');

/** Each expression tests the name and the arguments of a directive. Null means that Flotilla does the same. */
const SETTINGS: readonly (readonly [RegExp, string | null])[] = [
  [/^proxy_cache_(?:lock on|revalidate on|min_uses 1$|methods(?: GET| HEAD)+$|convert_head on)/, null],
  [/^proxy_cache_lock/, 'Concurrent misses always share one request to the backend.'],
  [/^proxy_cache_revalidate /, 'Expired responses are revalidated if they have a validator.'],
  [/^proxy_cache_background_update /, 'Only stale-while-revalidate in a response causes an update in the background.'],
  [/^proxy_cache_(?:methods|convert_head) /, 'Only responses to GET are stored.'],
  [/^proxy_cache_min_uses /, 'A response can be stored on its first use.'],
  [/^proxy_cache_max_range_offset /, 'Flotilla has no such limit for range requests.'],
  [
    /^proxy_ignore_headers .*(?:Cache-Control|(?<!-)Expires|Set-Cookie|Vary)/i,
    'The cache always obeys these headers, so it may store fewer responses, or keep them for longer. Correct them in the backend.',
  ],
];

export function cacheFilters(branch: Branch, site: Site): Filter[] {
  const { scope } = branch;
  const { report } = site;
  const statement = scope.use('proxy_cache');
  if (statement === undefined) return [];
  const refuse = (cause: Statement, reason: string): Filter[] => {
    report.unsupported(cause, `${reason} ${NO_FILTER}`);
    if (cause !== statement) report.unsupported(statement, `See ${cause.name} in line ${cause.line}. ${NO_FILTER}`);
    return [];
  };
  const [zone = 'off'] = statement.args;
  if (zone === 'off') return [];
  if (scope.one('proxy_buffering')?.args[0] === 'off') {
    report.different(
      statement,
      'With proxy_buffering off, nginx stores nothing, so those routes have no cache filter.',
    );
    return [];
  }
  if (zone.includes('$')) return refuse(statement, 'The zone depends on the request.');
  const key = scope.use('proxy_cache_key');
  const addition = key === undefined ? undefined : additionTo(key, branch);
  if (key !== undefined && addition !== undefined)
    return refuse(key, `Flotilla's key lacks ${addition}, so clients could get each other's responses.`);

  const excluded: Match[] = [];
  let when: Match | false = {};
  for (const rule of [...scope.all('proxy_cache_bypass'), ...scope.all('proxy_no_cache')]) {
    const own = rule.args.map((text) => requestsWith(text, branch, site));
    excluded.push(...own.flatMap((matches) => matches ?? []));
    const rest = own.includes(null) ? null : noneOf(excluded);
    if (rest === null) return refuse(rule, 'This condition cannot be translated into the when of a filter.');
    if (testsEditedHeader(excluded, scope)) return refuse(rule, 'It tests a header that proxy_set_header changes.');
    report.different(rule, 'Requests that may meet this condition neither use nor update the cache.');
    when = rest;
  }
  if (when === false) return [];

  const lifetimeMs = lifetimeOf(scope, site);
  const ignoring = scope
    .all('proxy_ignore_headers')
    .find(({ args }) => args.some((name) => /^cache-control$/i.test(name)));
  if (ignoring !== undefined && lifetimeMs === 0)
    return refuse(
      ignoring,
      'Without proxy_cache_valid for status 200, Flotilla would store pages that nginx does not.',
    );

  report.different(statement, GENERAL);
  if (key !== undefined) report.different(key, 'The key is always the pool, scheme, host, path and whole query.');
  reportSettings(scope, site);
  const staleIfErrorMs = staleTimeOf(zone, scope, site);
  const hasCondition = Object.keys(when).length > 0;
  const filter = {
    type: 'cache',
    ...(lifetimeMs > 0 && { lifetimeMs }),
    staleIfErrorMs,
    ...(hasCondition && { when }),
  };
  return [filter as Filter];
}

/** Returns a part of a key that can differ between requests for the same URL. */
function additionTo({ args: [text = ''] }: Statement, { variables, scope }: Branch): string | undefined {
  // Even a variable that is constant in this branch can have another value in a route that shares the entries.
  const variable = variablesIn(text).find((name) => !KEY_VARIABLE.test(name) || variables.has(name));
  if (variable !== undefined) return `$${variable}`;
  // Several named locations can serve one URL, and a fixed word in their keys keeps them apart.
  const word = /\w+/.exec(text.replace(/\$\{?\w+/g, ''))?.[0];
  return word !== undefined && scope.statement.args[0]?.startsWith('@') === true ? `"${word}"` : undefined;
}

/** Returns at least the requests for which a text is neither empty nor `0`, or null if they are not known. */
function requestsWith(text: string, branch: Branch, site: Site): Match[] | null {
  const names = variablesIn(text);
  const sources = names.flatMap((name) => variablesIn(site.maps.get(name)?.args[0] ?? ''));
  if ([...names, ...sources].some((name) => isLate(name, branch.scope))) return null;
  if (sources.some((name) => site.maps.has(name))) return null;
  const map = /^\$\{?\w+\}?$/.test(text) ? site.maps.get(names[0] ?? '') : undefined;
  // The branch has a value if `set` has overridden the map, or if another directive has already evaluated it.
  if (map !== undefined && !branch.variables.has(names[0] ?? '')) return mappedRequests(map, branch, site);
  const value = template(text, branch, site);
  if (value === null) return null;
  if (isConstant(value)) return isTrue(value) ? [{}] : [];
  const parts = value.split(/(?=%\{)/).map(requestsHaving);
  return parts.every((part) => part !== null) ? parts.flat() : null;
}

/** nginx tests the client's headers, but the cache sees them as the other filters have left them. */
function testsEditedHeader(matches: readonly Match[], scope: Scope): boolean {
  const tested = matches
    .flatMap((match) => [match, ...(match.not ?? [])])
    .flatMap(({ header, headerRegex }) => Object.keys({ ...header, ...headerRegex }));
  return scope.all('proxy_set_header').some(({ args: [name = '', value = ''] }) => {
    const key = name.toLowerCase().replaceAll('_', '-');
    return tested.includes(key) && value.toLowerCase() !== `$http_${key.replaceAll('-', '_')}`;
  });
}

const isTrue = (value: string): boolean => value !== '' && value !== '0';

/** Whether a variable gets its value from a response, which no condition can test. */
const isLate = (name: string, scope: Scope): boolean =>
  RESPONSE_VARIABLE.test(name) ||
  scope.all('auth_request_set').some(({ args }) => args[0]?.toLowerCase() === `$${name}`);

/** The precedence of the entries is ignored, which can only exclude more requests. */
function mappedRequests(map: Statement, branch: Branch, site: Site): Match[] | null {
  const cases = mapCases(map, branch, site);
  const fallback = cases?.at(-1);
  if (cases === null || fallback === undefined) return null;
  const requests = (isWanted: boolean): Match[] =>
    cases.slice(0, -1).flatMap(({ value, alternatives }) => (isTrue(value) === isWanted ? alternatives : []));
  if (!isTrue(fallback.value)) return requests(true);
  const others = noneOf(requests(false));
  return others === null ? null : [...requests(true), ...(others === false ? [] : [others])];
}

/** Tests only the presence of a value, so that no spelling that nginx accepts can be missed. */
function requestsHaving(variable: string): Match[] | null {
  // The cache never handles upgrades.
  if (variable.toLowerCase() === '%{header.upgrade}') return [];
  if (variable === '%{query}') return [{ queryStringRegex: ['.'] }];
  const [, kind, name = ''] = /^%\{(header|query|cookie)\.([\w-]+)\}$/.exec(variable) ?? [];
  if (kind === undefined) return null;
  if (kind === 'header') return [{ headerRegex: { [name.toLowerCase()]: '' } }];
  if (kind === 'query') return [{ queryStringRegex: [`(?i)(?:^|&)${name}=`] }];
  return [{ headerRegex: { cookie: `(?i)(?:^|[;,])\\s*${name}\\s*=` } }];
}

function reportSettings(scope: Scope, { report }: Site): void {
  const suffixes =
    'lock lock_age lock_timeout revalidate background_update methods convert_head min_uses max_range_offset';
  const names = [...suffixes.split(' ').map((suffix) => `proxy_cache_${suffix}`), 'proxy_ignore_headers'];
  for (const statement of names.flatMap((name) => scope.all(name))) {
    const text = [statement.name, ...statement.args].join(' ');
    const [, difference] = SETTINGS.find(([pattern]) => pattern.test(text)) ?? [];
    if (difference === null) report.translated(statement);
    else if (difference !== undefined) report.different(statement, difference);
  }
}

/** nginx uses the first directive that names a status. One without statuses stands for 200, 301 and 302. */
function lifetimeOf(scope: Scope, { report }: Site): number {
  const all = scope.all('proxy_cache_valid');
  const used = all.find(
    ({ args }) => args.length === 1 || args.slice(0, -1).some((code) => /^(?:200|any)$/.test(code)),
  );
  for (const other of all.filter((statement) => statement !== used))
    report.different(other, 'Only the time for status 200 is used. For others, let the backend send Cache-Control.');
  if (used === undefined) return 0;
  const ms = durationMs(used.args.at(-1) ?? '');
  if (ms === null) report.unsupported(used, 'The time is not valid, so only responses with a lifetime are stored.');
  report.different(
    used,
    'It applies to the statuses 200, 301 and 308, and not to requests with cookies or credentials.',
  );
  if ((ms ?? 0) > DAY_MS) report.different(used, 'The longest lifetime is one day.');
  return Math.min(ms ?? 0, DAY_MS);
}

/** nginx has no limit for the age of a stale response. The closest setting is how long it keeps an unused one. */
function staleTimeOf(zone: string, scope: Scope, site: Site): number {
  const { report } = site;
  const path = site.scope.own('proxy_cache_path').find((it) => parameter(it, 'keys_zone')?.split(':')[0] === zone);
  if (path !== undefined)
    report.different(path, 'All routes share one cache in memory. Set its size with settings.cacheMaxBytes.');
  const statements = scope.all('proxy_cache_use_stale');
  const inactiveMs = (path && durationMs(parameter(path, 'inactive') ?? '')) ?? INACTIVE_DEFAULT_MS;
  for (const statement of statements) {
    const { args } = statement;
    report.translated(statement);
    if (args.some((cause) => FAILURE.test(cause)))
      report.different(
        statement,
        'An expired response replaces any failure of the pool, but only for the inactive time of the zone, and at most a day.',
      );
    if (args.includes('updating')) report.different(statement, 'Instead of updating, use stale-while-revalidate.');
    if (args.some((cause) => cause.startsWith('http_4'))) report.different(statement, 'A 4xx reaches the client.');
  }
  return statements.some(({ args }) => args.some((cause) => FAILURE.test(cause))) ? Math.min(inactiveMs, DAY_MS) : 0;
}
