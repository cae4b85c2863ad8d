/** Builds the routes of one host from all Ingresses that may use it. */
import { isDeepStrictEqual } from 'node:util';
import type { RouteInput } from '@flotilla/controlplane/provider';
import { FILTERS_MAX_COUNT } from '@flotilla/shared/schema';
import { Refusal } from './annotations.ts';
import { type AuthServer, usersOf } from './authentication.ts';
import { type CertificateFilter, certificateFilter } from './client-certificates.ts';
import { type Alias, ANY_HOST, nameOf } from './hosts.ts';
import { labelOf, type Output } from './output.ts';
import {
  accepts,
  ACME_PATH,
  conditionOf,
  isSolverPath,
  literalPrefix,
  type PathCondition,
  textOf,
  withoutFinalSlash,
} from './paths.ts';
import { authPool, backendPool } from './pools.ts';
import { allFilters, type Handling, settingsOf } from './settings.ts';
import { type HeaderEdit, withHidden } from './snippets.ts';
import type { Filter, Ingress, IngressPath, Match } from './types.ts';

const CLOSED: RouteInput = { respond: { status: 503, body: 'Service Unavailable\n' } };
const NOT_FOUND: RouteInput = { respond: { status: 404, body: 'Not Found\n' } };
const MISDIRECTED: RouteInput = { respond: { status: 421, body: 'Misdirected Request\n' } };
const TO_HTTPS: RouteInput = { redirect: { scheme: 'https', status: 308 } };
const ADD_SLASH: RouteInput = { redirect: { location: '%{scheme}://%{authority}%{path}/?%{query}', status: 301 } };
const DEFAULT_BACKEND: PathCondition = { match: {}, key: 'default', rank: '2' };
/** Leaves room for the two filters of client certificates, and the one for requests that a trusted proxy has decrypted. */
const OWN_FILTERS_MAX_COUNT = FILTERS_MAX_COUNT - 3;

export interface Host {
  readonly name: string;
  /** Sorted by precedence. */
  readonly ingresses: readonly Ingress[];
  readonly hasTls: boolean;
  /** The PEM text of the CA with which the class verifies all clients. */
  readonly classCa?: string | null;
  /** Further Ingresses whose `auth-tls-*` annotations apply. */
  readonly protectors?: readonly Ingress[];
  readonly serverEdits?: readonly HeaderEdit[];
  /** If set, `ingresses` are those of its target. */
  readonly alias?: Alias;
}

export interface HostRoute {
  /** Unique within the host. */
  readonly key: string;
  readonly order: string;
  /** Absent for the response to requests that no Ingress matches. */
  readonly ingress?: Ingress;
  readonly http?: RouteInput;
  readonly https?: RouteInput;
}

interface Entry {
  readonly ingress: Ingress;
  readonly path: IngressPath;
  readonly condition: PathCondition;
}

/** The routes match every request for the host, so that none reaches a wildcard or a rule of another namespace. */
export function routesOf(host: Host, output: Output): HostRoute[] {
  const closer = host.ingresses.find((ingress) => settingsOf(ingress).closesHosts);
  const entries = entriesOf(host, output);
  const verification = verificationOf(host, output);
  let routes: HostRoute[];
  if (host.alias?.redirects) {
    const route: RouteInput = { redirect: { location: `%{scheme}://${host.alias.target}%{target}`, status: 308 } };
    routes = [{ key: 'default', order: '3', ingress: host.alias.ingress, http: route, https: route }];
  } else if (closer !== undefined) {
    const message = `${host.name} is not served, because ${labelOf(closer)} has an unsupported restriction for it.`;
    for (const ingress of host.ingresses) if (ingress !== closer) output.warn(ingress, 'NotServed', message);
    routes = [{ key: 'default', order: '3', http: CLOSED, https: CLOSED }];
  } else if (verification instanceof Refusal) {
    const message = `${host.name} is not served: ${verification.message}.`;
    for (const ingress of host.ingresses) output.warn(ingress, 'NotServed', message);
    routes = [{ key: 'default', order: '3', http: CLOSED, https: CLOSED }];
  } else if (
    entries[0] !== undefined &&
    settingsOf(entries[0].ingress).isPassthrough &&
    !entries.every(({ path }) => isSolverPath(path))
  ) {
    routes = passthroughRoutes(host, entries[0], entries, output);
  } else {
    const serverEdits = serverEditsOf(host);
    for (const ingress of host.ingresses) {
      const own = settingsOf(ingress).serverEdits;
      if (own.length > 0 && !isDeepStrictEqual(own, serverEdits))
        output.warn(
          ingress,
          'IgnoredAnnotation',
          `server-snippet is ignored for ${host.name}, because an older Ingress has another one.`,
        );
    }
    routes = entries.map((entry) => entryRoute({ ...host, serverEdits }, entry, entries, output));
    routes.push(...appRootRoute(host), ...finalSlashRoutes(entries));
    if (!entries.some(({ condition }) => ['default', '/', '~(?i)^/'].includes(condition.key)))
      routes.push({ key: 'default', order: '3', http: host.hasTls ? TO_HTTPS : NOT_FOUND, https: NOT_FOUND });
    if (verification !== null) routes = routes.map((route) => verified(route, verification, entries));
  }
  const [rank, match] = hostCondition(host.name);
  const onHost = (route: RouteInput): RouteInput =>
    route.passthrough === true ? route : { ...route, match: { ...match, ...route.match } };
  return routes.map(({ http, https, ...route }) => ({
    ...route,
    order: rank + route.order,
    ...(http === undefined ? {} : { http: onHost(http) }),
    ...(https === undefined ? {} : { https: onHost(https) }),
  }));
}

function verificationOf(host: Host, output: Output): CertificateFilter | Refusal | null {
  const { name, protectors = [], classCa = null } = host;
  const ingresses = [...host.ingresses, ...protectors];
  const all = ingresses.flatMap((ingress) => settingsOf(ingress).clientAuth ?? []);
  if (all.length === 0) return null;
  if (name === ANY_HOST) return new Refusal('auth-tls-secret needs rules with a host');
  if (ingresses.some((ingress) => settingsOf(ingress).isPassthrough && !settingsOf(ingress).isCanary))
    return new Refusal('auth-tls-secret cannot apply to connections with ssl-passthrough; remove one of them');
  try {
    return certificateFilter(all, classCa, output);
  } catch (error) {
    if (error instanceof Refusal) return error;
    throw error;
  }
}

/** Every route gets the filter, because the one for `/` makes the handshake ask for a certificate. */
function verified(route: HostRoute, filter: CertificateFilter, entries: readonly Entry[]): HostRoute {
  const { http = CLOSED, https = CLOSED } = route;
  const unset: Filter[] =
    filter.certificateHeader === null ? [{ type: 'headers', request: { remove: ['ssl-client-cert'] } }] : [];
  const behind = (first: CertificateFilter, input: RouteInput): RouteInput => ({
    ...input,
    filters: [first, ...unset, ...(input.filters ?? [])],
  });
  const path = textOf(entries.find(({ condition }) => condition.key === route.key)?.path ?? {});
  let plain: RouteInput = { ...TO_HTTPS, ...(https.match && { match: https.match }) };
  if (filter.optional === true && filter.subjectRegex === null) plain = behind(filter, http);
  // A CA has no client certificate. It gets exactly the path of its challenge, and nothing below it.
  else if (ACME_PATH.test(path) && !path.endsWith('/'))
    plain = behind({ ...filter, optional: true, subjectRegex: null }, { ...http, match: { path } });
  return { ...route, http: plain, https: behind(filter, https) };
}

/** As in ingress-nginx, the oldest `server-snippet` of a host applies to all its paths. */
function serverEditsOf({ ingresses }: Host): readonly HeaderEdit[] {
  return ingresses.map((ingress) => settingsOf(ingress).serverEdits).find(({ length }) => length > 0) ?? [];
}

/** The routes of a host that has only ACME challenges, to go before those of the alias with the same name. */
export function challengeRoutesOf(host: Host, output: Output): HostRoute[] {
  const [order] = hostCondition(host.name);
  return routesOf(host, output)
    .filter(({ ingress, key }) => ingress !== undefined && key !== 'app-root')
    .map((route) => ({ ...route, key: `challenge ${route.key}`, order }));
}

/** As in ingress-nginx, the redirect belongs to the whole host, and comes before all paths and their restrictions. */
function appRootRoute({ ingresses }: Host): HostRoute[] {
  for (const ingress of ingresses) {
    const { handling } = settingsOf(ingress);
    if (handling instanceof Refusal || handling.appRoot === null) continue;
    const route: RouteInput = { match: { path: '/' }, redirect: { location: handling.appRoot, status: 302 } };
    return [{ key: 'app-root', order: '0', ingress, http: route, https: route }];
  }
  return [];
}

/** As in nginx, these redirects come before shorter paths and all restrictions, but yield to a rule for that very path. */
function finalSlashRoutes(entries: readonly Entry[]): HostRoute[] {
  const taken = new Set(entries.flatMap(({ path, condition }) => [textOf(path), condition.match.pathPrefix]));
  return entries.flatMap(({ condition }) => {
    const bare = withoutFinalSlash(condition);
    if (bare === null || taken.has(bare.match.path)) return [];
    taken.add(bare.match.path);
    const route: RouteInput = { match: bare.match, ...ADD_SLASH };
    return { key: bare.key, order: bare.rank, http: route, https: route };
  });
}

function hostCondition(host: string): [rank: string, match: Match] {
  if (host === ANY_HOST) return ['2', {}];
  if (!host.startsWith('*.')) return ['0', { host }];
  // `host` alone would match any number of labels.
  return ['1', { host, hostRegex: `^[^.]+${host.slice(1).replaceAll('.', '\\.')}$` }];
}

/** If several paths have the same condition, the first one wins. */
function entriesOf({ name, ingresses, alias }: Host, output: Output): Entry[] {
  const usesRegex = ingresses.map(settingsOf).some((settings) => settings.usesRegex && !settings.isCanary);
  const entries = new Map<string, Entry>();
  const texts = new Set<string>();
  for (const ingress of ingresses) {
    const settings = settingsOf(ingress);
    const add = (path: IngressPath, condition: PathCondition): void => {
      const first = entries.get(condition.key)?.ingress;
      if (first === undefined) entries.set(condition.key, { ingress, path, condition });
      else if (first !== ingress && !settings.isCanary)
        output.warn(ingress, 'PathConflict', `${name}${textOf(path)} is ignored, because ${labelOf(first)} has it.`);
    };
    for (const path of pathsOf(ingress, alias?.target ?? name)) {
      if (settings.isCanary && texts.has(textOf(path))) continue;
      if (!settings.isCanary) texts.add(textOf(path));
      add(path, conditionOf(path, { usesRegex }, settings.usesRegex));
    }
    const backend = ingress.spec?.defaultBackend;
    if (backend !== undefined) add({ backend }, DEFAULT_BACKEND);
  }
  return [...entries.values()];
}

function pathsOf(ingress: Ingress, host: string): IngressPath[] {
  const { handling } = settingsOf(ingress);
  // An Ingress that only redirects needs neither paths nor a backend.
  const redirects = !(handling instanceof Refusal) && (handling.rewrite ?? handling).route.redirect !== undefined;
  const rules = (ingress.spec?.rules ?? []).filter((rule) => nameOf(rule) === host);
  return rules.flatMap(({ http }) => http?.paths ?? (redirects ? [{ path: '/' }] : []));
}

function entryRoute(host: Host, entry: Entry, entries: readonly Entry[], output: Output): HostRoute {
  const { ingress, path, condition } = entry;
  const { handling, isPassthrough } = settingsOf(ingress);
  const { key, match } = condition;
  const common = { key, order: condition.rank + ingress.metadata.creationTimestamp, ingress };
  const closed = { ...common, http: { ...CLOSED, match }, https: { ...CLOSED, match } };
  if (handling instanceof Refusal) return closed;
  const https = attempt(host, entry, output, () => {
    if (isPassthrough && !isSolverPath(path))
      throw new Refusal('ssl-passthrough needs the whole host, which an older Ingress uses');
    return { ...servedRoute({ ...entry, host }, handling, entries, output), match };
  });
  if (https === null) return closed;
  const { redirectsToHttps } = handling;
  const redirects = redirectsToHttps === 'always' || (redirectsToHttps === 'with-tls' && host.hasTls);
  const http = redirects && !ACME_PATH.test(textOf(path)) ? { ...TO_HTTPS, match } : https;
  return { ...common, http, https };
}

/** Returns null and warns if `build` refuses the path. */
function attempt(host: Host, { ingress, path }: Entry, output: Output, build: () => RouteInput): RouteInput | null {
  try {
    return build();
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    output.warn(ingress, 'NotServed', `${host.name}${textOf(path)} is not served: ${error.message}.`);
    return null;
  }
}

function servedRoute(
  entry: Entry & { readonly host: Host },
  handling: Handling,
  entries: readonly Entry[],
  output: Output,
): RouteInput {
  const { ingress, path, condition } = entry;
  const isChallenge = ACME_PATH.test(textOf(path));
  const effective = isChallenge ? { ...handling, basicAuth: null, authServer: null } : handling;
  const { basicAuth, authServer, rewrite } = effective;
  if (basicAuth !== null) output.add(usersOf(output.objects, ingress.metadata.namespace ?? '', basicAuth));
  let serverPool: string | undefined;
  if (authServer?.host === null) serverPool = poolOnHost(authServer, entries, output);
  else if (authServer !== null) serverPool = authPool(ingress, authServer.host, authServer, output);
  const filters = allFilters(effective, entry.host.serverEdits, serverPool);
  if (filters.length > OWN_FILTERS_MAX_COUNT) throw new Refusal('its snippets have too many add_header directives');
  // The solver speaks plain HTTP and checks the Host header, whatever the annotations specify for the site's backend.
  if (isSolverPath(path)) return { filters, pool: backendPool(ingress, path, {}, output) };
  const rewrites = rewrite !== null && rewrite.target !== textOf(path) && condition.match.pathRegex !== undefined;
  const route = rewrites && !isChallenge ? rewrite.route : handling.route;
  return {
    ...withHidden(route, entry.host.serverEdits ?? [], handling.edits),
    ...(filters.length === 0 ? {} : { filters }),
    ...(route.redirect === undefined ? { pool: backendPool(ingress, path, handling.pool, output) } : {}),
  };
}

/** For `auth-url: https://$host/oauth2/auth`, uses the backend of that path directly, because a client chooses `$host`. */
function poolOnHost({ filter }: AuthServer, entries: readonly Entry[], output: Output): string {
  const prefixOf = ({ path, condition }: Entry): string =>
    condition.key.startsWith('~(?i)') ? literalPrefix(textOf(path)) : textOf(path);
  const [requested = ''] = filter.path.split('?');
  // An application that responds with 200 to any path must not be mistaken for the server.
  const server = entries
    .filter((entry) => prefixOf(entry) !== '/' && requested.startsWith(prefixOf(entry)))
    .toSorted(({ condition: a }, { condition: b }) => Number(a.rank > b.rank) - Number(a.rank < b.rank))
    .find(({ condition }) => accepts(condition, requested));
  const handling = server === undefined ? undefined : settingsOf(server.ingress).handling;
  const isPlain = handling !== undefined && !(handling instanceof Refusal) && handling.rewrite === null;
  if (server === undefined || !isPlain || handling.authServer !== null || handling.route.redirect !== undefined)
    throw new Refusal(`auth-url needs another Ingress that serves ${filter.path} on this host without a rewrite`);
  return backendPool(server.ingress, server.path, handling.pool, output);
}

function passthroughRoutes(host: Host, first: Entry, entries: readonly Entry[], output: Output): HostRoute[] {
  const { ingress } = first;
  const { handling } = settingsOf(ingress);
  const own = entries.filter((other) => other.ingress === ingress && !isSolverPath(other.path));
  const entry = own.find(({ path }) => textOf(path) === '/') ?? own[0] ?? first;
  const passthrough =
    handling instanceof Refusal
      ? null
      : attempt(host, entry, output, () => {
          if (host.name.startsWith('*')) throw new Refusal('ssl-passthrough needs a host without a wildcard');
          const upstream = { connectTimeoutMs: handling.pool.upstream?.connectTimeoutMs ?? 0 };
          const pool = backendPool(ingress, entry.path, { upstream }, output);
          return { match: { sni: host.name }, passthrough: true, pool };
        });
  if (passthrough === null) return [{ key: 'default', order: '3', ingress, http: CLOSED, https: CLOSED }];
  const routes: HostRoute[] = [
    { key: 'passthrough', order: '0', ingress, https: passthrough },
    // A browser can reuse a decrypted connection of another host. 421 makes it open a new one.
    { key: 'default', order: '3', ingress, http: TO_HTTPS, https: MISDIRECTED },
  ];
  for (const other of entries.filter((candidate) => !own.includes(candidate))) {
    const text = textOf(other.path);
    if (ACME_PATH.test(text)) routes.push(entryRoute(host, other, entries, output));
    else {
      const message = `${host.name}${text} is ignored, because ${labelOf(ingress)} passes the whole host through.`;
      output.warn(other.ingress, 'PathConflict', message);
    }
  }
  return routes;
}
