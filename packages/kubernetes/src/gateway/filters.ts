/** Translates the filters and timeouts of a rule. No text from a route is read as a `%{…}` variable. */
import type { RouteInput } from '@flotilla/controlplane/provider';
import { type FilterInput, parseDurationMs } from '@flotilla/shared';
import { uniqueHeaders } from './matches.ts';
import type { PoolRetry } from './retry.ts';
import type { BackendReference, Cors, Filter, HeaderModifier, ListenerSpec, Redirect, Rule } from './types.ts';

const SUPPORTED = new Set([
  'RequestHeaderModifier',
  'ResponseHeaderModifier',
  'RequestRedirect',
  'URLRewrite',
  'RequestMirror',
  'CORS',
]);
const DEFAULT_PORTS: Readonly<Record<string, number>> = { http: 80, https: 443 };
const TIMEOUT_MIN_MS = 10;
const DURATION_MAX_MS = 86_400_000;
const CORS_DEFAULT_MAX_AGE_S = 5;

export interface RuleFilters {
  /** The filters of the rule, and those of its backends if all have the same. */
  readonly common: readonly Filter[];
  /** The filters of each entry of `backendRefs`. Empty if all have the same. */
  readonly byBackend: readonly (readonly Filter[])[];
}

export interface Resolver {
  /** Returns null for an invalid backend, whose mirror is left out. */
  poolOf(backend: BackendReference, copy?: number, retry?: PoolRetry): string | null;
  extension(name: string): readonly FilterInput[];
}

/** Returns the name of the RouteFilter that a filter refers to. */
export const extensionOf = ({ type, extensionRef: reference }: Filter): string | undefined =>
  type === 'ExtensionRef' && reference?.group === 'flotilla.dev' && reference.kind === 'RouteFilter'
    ? reference.name
    : undefined;

/** Returns the filters of the rule and of its backends, or why they cannot be applied. */
export function filtersOf({ filters = [], backendRefs = [] }: Rule): RuleFilters | string {
  const byBackend = backendRefs.map((backend) => (backend.weight === 0 ? [] : (backend.filters ?? [])));
  const lists = byBackend.filter((_, at) => backendRefs[at]?.weight !== 0);
  const other = [...filters, ...lists.flat()].find((it) => !SUPPORTED.has(it.type) && extensionOf(it) === undefined);
  if (other !== undefined) return `the filter ${other.type} is not supported`;
  const areSame = (all: readonly unknown[]): boolean => new Set(all.map((it) => JSON.stringify(it))).size <= 1;
  if (areSame(lists)) return { common: [...filters, ...(lists[0] ?? [])], byBackend: [] };
  const ofRoute = lists.map((list) => list.filter(({ type }) => type === 'URLRewrite' || type === 'RequestRedirect'));
  if (!areSame(ofRoute)) return 'backends with different URLRewrite or RequestRedirect filters are not supported';
  const common = [...filters, ...(ofRoute[0] ?? [])];
  // A redirect chooses no backend, so their filters would be skipped.
  if (common.some(({ type }) => type === 'RequestRedirect'))
    return 'RequestRedirect is not supported for backends with different filters';
  return { common, byBackend };
}

export function translateFilters(filters: readonly Filter[], resolver: Resolver): FilterInput[] {
  return filters.flatMap((filter): readonly FilterInput[] => {
    const { requestHeaderModifier: request, responseHeaderModifier: response, requestMirror: mirror, cors } = filter;
    const extension = extensionOf(filter);
    if (extension !== undefined) return resolver.extension(extension);
    if (request !== undefined) return [{ type: 'headers', request: headerEdits(request) }];
    if (response !== undefined) return [{ type: 'headers', response: headerEdits(response) }];
    if (cors !== undefined) return corsFilter(cors);
    const pool = mirror === undefined ? null : resolver.poolOf(mirror.backendRef);
    if (mirror === undefined || pool === null) return [];
    const { numerator, denominator = 100 } = mirror.fraction ?? { numerator: mirror.percent ?? 100 };
    return [{ type: 'mirror', pool, ratio: numerator / denominator }];
  });
}

function headerEdits({ set, add, remove = [] }: HeaderModifier) {
  const literals = (headers: HeaderModifier['set']) =>
    Object.fromEntries(uniqueHeaders(headers).map(({ name, value }) => [name, value.replaceAll('%{', '%%{')]));
  return { set: literals(set), append: literals(add), remove: [...remove] };
}

function corsFilter({ allowOrigins = [], allowMethods, allowHeaders = [], exposeHeaders = [], ...rest }: Cors) {
  if (allowOrigins.length === 0) return [];
  const origins = allowOrigins.map((origin) => origin.toLowerCase().replace(/^(http:.*):80$|^(https:.*):443$/, '$1$2'));
  const filter: FilterInput = {
    type: 'cors',
    origins: origins.includes('*') ? ['*'] : origins,
    methods: [...(allowMethods ?? ['GET', 'HEAD', 'POST'])],
    headers: [...allowHeaders],
    exposedHeaders: [...exposeHeaders],
    credentials: rest.allowCredentials ?? false,
    ...(rest.allowCredentials && origins.includes('*') && { anyOriginWithCredentials: true }),
    maxAgeMs: Math.min((rest.maxAge ?? CORS_DEFAULT_MAX_AGE_S) * 1_000, DURATION_MAX_MS),
  };
  return [filter];
}

/** Percent-encodes what would start a query, a fragment, a variable or a reference to a group. */
function literalPath(path: string): string {
  const encoded = path.replaceAll(
    /[?#\\]|\$(?=\d)|%(?![0-9a-f]{2})/gi,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
  return encoded.startsWith('/') ? encoded : `/${encoded}`;
}

export function rewriteOf(filters: readonly Filter[]): Pick<RouteInput, 'rewrite'> {
  const rewrite = filters.findLast(({ urlRewrite }) => urlRewrite !== undefined)?.urlRewrite;
  if (rewrite === undefined) return {};
  const { replaceFullPath, replacePrefixMatch } = rewrite.path ?? {};
  return {
    rewrite: {
      ...(rewrite.hostname !== undefined && { host: rewrite.hostname }),
      ...(replaceFullPath !== undefined && { path: literalPath(replaceFullPath) }),
      ...(replacePrefixMatch !== undefined && { pathPrefix: literalPath(replacePrefixMatch) }),
    },
  };
}

/** Completes `route` with a redirect, whose default scheme and port are those of the listener. */
export function withRedirect(
  route: RouteInput,
  redirect: Redirect,
  listener: Pick<ListenerSpec, 'port' | 'protocol'>,
): RouteInput {
  const {
    hostname = '%{host}',
    statusCode: status = 302,
    path: { replaceFullPath, replacePrefixMatch } = {},
  } = redirect;
  const scheme = redirect.scheme ?? listener.protocol.toLowerCase();
  const port = redirect.port ?? (redirect.scheme === undefined ? listener.port : DEFAULT_PORTS[scheme]);
  const origin = `${scheme}://${hostname}${port === DEFAULT_PORTS[scheme] ? '' : `:${port}`}`;
  if (replacePrefixMatch === undefined) {
    const target = replaceFullPath === undefined ? '%{target}' : `${literalPath(replaceFullPath)}?%{query}`;
    return { ...route, redirect: { status, location: origin + target } };
  }
  // Segments are counted instead of compared, because a request can spell the prefix with other escapes.
  const segments = (route.match?.pathPrefix ?? '').split('/').filter((segment) => segment !== '').length;
  const base = literalPath(replacePrefixMatch).replace(/\/+$/, '');
  const pathRegex = `^(?:/[^/]*){${segments}}${base === '' ? '/?' : ''}(.*)`;
  const location = `${origin}${base || '/'}%{1}?%{query}`;
  return { ...route, match: { ...route.match, pathRegex }, redirect: { status, location } };
}

export function timeoutsOf({ timeouts }: Rule): Pick<RouteInput, 'timeouts'> {
  const given = [timeouts?.request, timeouts?.backendRequest].filter((text) => text !== undefined);
  if (given.length === 0) return {};
  // Zero disables a timeout.
  const limitsMs = given.map((text) => parseDurationMs(text) ?? 0).filter((ms) => ms > 0);
  return { timeouts: { requestMs: Math.max(Math.min(...limitsMs, DURATION_MAX_MS), TIMEOUT_MIN_MS) } };
}
