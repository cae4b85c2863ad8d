/** Translates `auth_request`, together with its location and its sign-in redirect, into a forward-auth filter. */
import { RESERVED_HEADERS } from '@flotilla/shared';
import type { Filter } from '../translation/draft.ts';
import { restrictionAdvice } from './catalog.ts';
import { knowsClientIp } from './client-ip.ts';
import { ifCondition } from './conditions.ts';
import { locationFor, namedLocation } from './locations.ts';
import { both, pathCondition } from './matches.ts';
import type { Statement } from './parse.ts';
import { poolFor } from './pools.ts';
import { destinationOf, passOf } from './proxy.ts';
import type { Scope } from './scope.ts';
import { type Branch, type Site, Untranslatable } from './site.ts';
import { stepsForNewPath } from './steps.ts';
import { isConstant, template, variablesIn } from './variables.ts';

/** The filter does not pass on the client's headers with these names. */
const REPLACED =
  /^(?:x-forwarded-|x-original-|if-|(?:forwarded|proxy|range|accept-encoding|x-rewrite-url|x-auth-request-redirect)$)/;
const LOCATION = '%{header.location}';
/** The values that the filter sends, by header. */
const forwardedValues = ({ isTls }: Site): ReadonlyMap<string, readonly string[]> =>
  new Map([
    ['x-forwarded-for', ['%{clientIp}']],
    ['x-real-ip', ['%{clientIp}']],
    ['x-forwarded-proto', [isTls ? 'https' : 'http']],
    ['x-forwarded-host', ['%{authority}']],
    ['x-forwarded-uri', ['%{target}']],
    ['x-forwarded-method', ['%{method}']],
    ['x-request-id', ['%{requestId}']],
  ]);
/** These change the request to the server in a way that the filter cannot, unless they have this value. */
const REQUEST_SETTINGS = { proxy_method: 'GET', proxy_pass_request_headers: 'on', proxy_set_body: '' };

/** The names of the variables that a block fills from the response of its authentication server. */
export function responseVariables(scope: Scope): string[] {
  if ((scope.one('auth_request')?.args[0] ?? 'off') === 'off') return [];
  return scope.all('auth_request_set').flatMap(({ args }) => variablesIn(args[0] ?? ''));
}

/** Adds the variables of `auth_request_set` to `variables`. */
export function authRequest(branch: Branch, variables: Map<string, string | null>, site: Site): Filter[] {
  const { scope } = branch;
  const statement = scope.use('auth_request');
  const [uri = 'off'] = statement?.args ?? [];
  if (statement === undefined || uri === 'off') return [];
  const location = /[$?]/.test(uri) ? null : locationFor(site.server, uri);
  const pass = location === null ? undefined : passOf(location.scope);
  if (location === null || pass?.name !== 'proxy_pass' || location.scope.children.some(decidesItself))
    throw unsafe(statement, 'Its location must only pass the request to a server.');
  const [restriction] = location.scope.restrictions;
  if (restriction !== undefined) throw new Untranslatable(restriction, 'unsafe', restrictionAdvice(restriction));

  for (const [name, usual] of Object.entries(REQUEST_SETTINGS)) {
    const change = location.scope.use(name);
    if (change !== undefined && change.args[0] !== usual)
      throw unsafe(change, "The authentication server always gets a GET request with the client's headers.");
  }

  const before = new Map(branch.variables);
  for (const name of responseVariables(scope)) before.set(name, before.get(name) ?? '');
  // The subrequest has its own `$uri`, and no arguments.
  const inner = assigned({ ...branch, variables: before, scope: location.scope, path: `${uri}?` }, site);
  const step = stepsForNewPath(site.server.children).find((each) => diverts(each, uri, inner, site));
  if (step !== undefined) throw unsafe(step, `nginx also applies this to the subrequest for ${uri}.`);
  try {
    const destination = destinationOf(pass, inner, site);
    const rest = pass.args[0]?.includes('$') ? '' : uri.slice(location.prefix?.length);
    const path = destination.uri === '' ? uri : destination.uri + rest;
    if (!isConstant(path)) throw unsafe(pass, 'The path for the authentication server must be fixed.');
    const { host = destination.host, ...headers } = headersFor(inner, site);
    // A subrequest shares its variables with the client's request.
    for (const name of location.scope.own('set').flatMap(({ args }) => variablesIn(args[0] ?? '')))
      variables.set(name, inner.variables.get(name) ?? null);
    const copyHeaders = copiedHeaders(scope, variables, site);
    const signIn = signInOf({ ...branch, variables }, site);
    site.report.different(statement, 'Clients get every response of the server other than 2xx, not only 401 and 403.');
    const pool = poolFor(destination, location.scope, site);
    const extra = Object.keys(headers).length > 0 && { headers };
    return [{ type: 'forward-auth', pool, path, host, ...extra, copyHeaders, ...signIn }];
  } catch (error) {
    throw error instanceof Untranslatable ? new Untranslatable(error.statement, 'unsafe', error.message) : error;
  }
}

/** Whether a step of the server keeps a subrequest from the location of its path. */
function diverts(step: Statement, path: string, branch: Branch, site: Site): boolean {
  if (step.name === 'if')
    return step.children?.some(decidesItself) === true && ifCondition(step, branch, site)?.alternatives.length !== 0;
  if (step.name !== 'rewrite') return false;
  const condition = pathCondition(step.args[0] ?? '');
  return 'error' in condition || condition.alternatives.some((match) => both({ path }, match) !== false);
}

const decidesItself = ({ name }: Statement): boolean => /^(?:if|return|rewrite|try_files|limit_except)$/.test(name);

const unsafe = (statement: Statement, reason: string): Untranslatable =>
  new Untranslatable(statement, 'unsafe', `${reason} See docs/filters/forward-auth.md.`);

/** A subrequest runs the `set` directives of the server again, and then those of its location. */
function assigned(branch: Branch, site: Site): Branch {
  const variables = new Map(branch.variables).set('args', '').set('query_string', '');
  const nameOf = ({ args: [name = ''] }: Statement): string => name.slice(1).toLowerCase();
  for (const statement of [...site.server.children, ...branch.scope.children]) {
    if (statement.name === 'if')
      for (const child of statement.children ?? []) if (child.name === 'set') variables.set(nameOf(child), null);
    if (statement.name !== 'set') continue;
    variables.set(nameOf(statement), template(statement.args[1] ?? '', { ...branch, variables }, site));
    site.report.translated(statement);
  }
  return { ...branch, variables };
}

/** Returns `host`, and the headers whose values the filter does not send by itself. */
function headersFor(branch: Branch, site: Site): Record<string, string> {
  const headers: Record<string, string> = {};
  branch.scope.use('proxy_pass_request_body');
  for (const statement of branch.scope.all('proxy_set_header')) {
    const [name = '', text = ''] = statement.args;
    const [key, value] = [name.toLowerCase(), template(text, branch, site)];
    site.report.translated(statement);
    if (RESERVED_HEADERS.includes(key) || (key === 'host' && (value === '' || text === '$proxy_host'))) continue;
    // Groups, parameters and cookies may have another spelling or value than in nginx.
    const isUnknown = value === null || /%\{(?:\d|query\.|cookie\.)/.test(value);
    if (isUnknown || (value.includes('%{clientIp}') && !knowsClientIp(branch.scope, site)))
      throw unsafe(statement, 'The authentication server would not get this value, and may base its decision on it.');
    const usual = forwardedValues(site).get(key) ?? (REPLACED.test(key) ? [] : [`%{header.${key}}`]);
    if (key === 'host' || !usual.includes(value)) headers[key === 'host' ? key : name] = value;
  }
  return headers;
}

function copiedHeaders(scope: Scope, variables: Map<string, string | null>, { report }: Site): string[] {
  const names = new Set<string>();
  for (const statement of scope.all('auth_request_set')) {
    const [variable = '', text = ''] = statement.args;
    const name = /^\$upstream_http_(\w+)$/.exec(text)?.[1]?.replaceAll('_', '-');
    // The filter passes the server's cookies on by itself.
    const value = name === undefined ? null : name === 'set-cookie' ? '' : `%{header.${name}}`;
    variables.set(variable.slice(1).toLowerCase(), value);
    if (value === null) report.unsupported(statement, 'Only headers of the response can be copied.');
    else report.translated(statement);
    if (name !== undefined && value !== '' && name !== 'location') names.add(name);
  }
  return [...names];
}

function signInOf(branch: Branch, site: Site): { signInUrl?: string; redirectToLocation?: true } {
  const page = branch.scope.all('error_page').find(({ args }) => args[0] === '401' && args.length < 4);
  if (page === undefined) return {};
  const target = page.args.at(-1) ?? '';
  const steps = target.startsWith('@') ? (namedLocation(site.server, target)?.children ?? []) : [];
  const variables = new Map(branch.variables);
  let redirectToLocation = false;
  let url = steps.length === 0 ? template(target, branch, site) : null;
  const run = (step: Statement): boolean => {
    const [first = '', text = ''] = step.args;
    const valueOf = (source: string): string | null => template(source, { ...branch, variables }, site);
    const name = first.slice(1).toLowerCase();
    site.report.translated(step);
    if (step.name === 'auth_request_set') variables.set(name, text === '$upstream_http_location' ? LOCATION : null);
    // The filter escapes the variables in the query of its URL.
    else if (/^set(?:_escape_uri)?$/.test(step.name)) variables.set(name, valueOf(text));
    else if (step.name === 'return') url = valueOf(step.args.at(-1) ?? '');
    else if (step.name === 'if') {
      // The only known condition provides a URL for a response without Location.
      const [, tested = ''] = /^\( ?(\$\w+) = +\)$/.exec(step.args.join(' ')) ?? [];
      redirectToLocation = true;
      return valueOf(tested) === LOCATION && (step.children ?? []).every(run);
    }
    return !/^rewrite$|_pass$/.test(step.name);
  };
  const isKnown = steps.every(run);
  site.report.different(page, 'Browsers are redirected with 302. Other clients get the 401.');
  if (isKnown && url === LOCATION) return { redirectToLocation: true };
  // No other values from a rejection are available, only those from a successful response.
  if (isKnown && url !== null && /^(?:\/|https?:\/\/)/.test(url) && !url.includes('%{header.'))
    return { signInUrl: url, ...(redirectToLocation ? { redirectToLocation: true } : {}) };
  site.report.unsupported(page, "The redirect cannot be translated. Set the forward-auth filter's signInUrl.");
  return {};
}
