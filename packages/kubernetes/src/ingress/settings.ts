/** Derives everything that depends only on one Ingress, and validates it before it can affect other Ingresses. */
import { isDeepStrictEqual } from 'node:util';
import type { ResourceValues, RouteInput } from '@flotilla/controlplane/provider';
import { BODY_MAX_BYTES, DURATION_MAX_MS, PIN_TTL_MAX_MS, validateConfig } from '@flotilla/shared/schema';
import { unknownIn } from '../known-fields.ts';
import { Annotations, Refusal } from './annotations.ts';
import { type AuthServer, authServerOf, type BasicAuth, basicAuthOf } from './authentication.ts';
import { bufferingOf, headerBytesOf, sizeBytes } from './buffers.ts';
import { type ClientAuth, clientAuthOf } from './client-certificates.ts';
import { filtersOf } from './filters.ts';
import { pathError, textOf } from './paths.ts';
import { type HeaderEdit, snippetFilters, snippetOf, withHidden } from './snippets.ts';
import { isUrl, rewriteTemplate, urlTemplate } from './templates.ts';
import { type Filter, type Ingress, INGRESS_SHAPE } from './types.ts';

type Pool = ResourceValues['pool'];

const CONNECT_TIMEOUT_S = 5;
const IDLE_TIMEOUT_S = 60;
const PROTOCOLS = new Map<string, Pool['upstream']>([
  ['HTTP', {}],
  ['AUTO_HTTP', {}],
  ['HTTPS', { tls: { verify: false } }],
  ['GRPC', { protocol: 'h2c' }],
  ['GRPCS', { protocol: 'h2', tls: { verify: false } }],
]);

/** How the requests of an Ingress are handled. */
export interface Handling {
  readonly filters: readonly Filter[];
  /** From `configuration-snippet`. */
  readonly edits: readonly HeaderEdit[];
  /** The size of response headers that the backend needs, or 0. */
  readonly headerBytes: number;
  readonly basicAuth: BasicAuth | null;
  readonly authServer: AuthServer | null;
  /** The fields that all routes of the Ingress have. */
  readonly route: RouteInput;
  /** `rewrite-target` as written, and what it adds to a route. */
  readonly rewrite: { readonly target: string; readonly route: RouteInput } | null;
  readonly pool: Pool;
  /** Where requests for `/` are redirected to, as a template. */
  readonly appRoot: string | null;
  readonly redirectsToHttps: 'never' | 'with-tls' | 'always';
}

export interface Settings {
  readonly isCanary: boolean;
  readonly isPassthrough: boolean;
  /** Whether the paths are regular expressions. */
  readonly usesRegex: boolean;
  /** Whether an unsupported restriction would, in ingress-nginx, also protect other Ingresses of its hosts. */
  readonly closesHosts: boolean;
  /** These two apply to all Ingresses of its hosts, even if this one is refused. */
  readonly clientAuth: ClientAuth | null;
  readonly serverEdits: readonly HeaderEdit[];
  /** Further names of the first host. */
  readonly aliases: readonly string[];
  readonly redirectsWww: boolean;
  readonly handling: Handling | Refusal;
  readonly warnings: readonly string[];
}

/** What the class permits for its Ingresses. */
export interface ClassPolicy {
  readonly allowsSnippets: boolean;
}

const NO_POLICY: ClassPolicy = { allowsSnippets: false };
/** Stands for the other Ingresses of a host, to which a `server-snippet` applies too. */
const PLAIN: Ingress = { metadata: { name: '', uid: '', resourceVersion: '', creationTimestamp: '' } };
const cache = new WeakMap<Ingress, { readonly policy: ClassPolicy; readonly settings: Settings }>();

/** Must be called in each translation before `settingsOf`, because a class can change while its Ingresses do not. */
export function applyPolicy(ingress: Ingress, policy: ClassPolicy): Settings {
  const cached = cache.get(ingress);
  if (cached !== undefined && isDeepStrictEqual(cached.policy, policy)) return cached.settings;
  const settings = readSettings(ingress, policy);
  cache.set(ingress, { policy, settings });
  return settings;
}

export function settingsOf(ingress: Ingress): Settings {
  return cache.get(ingress)?.settings ?? applyPolicy(ingress, NO_POLICY);
}

function readSettings(ingress: Ingress, policy: ClassPolicy): Settings {
  const annotations = new Annotations(ingress);
  const paths = (ingress.spec?.rules ?? []).flatMap(({ http }) => http?.paths ?? []);
  const target = annotations.text('rewrite-target') ?? '';
  const rewrites = target !== '' && (paths.length === 0 || paths.some((path) => textOf(path) !== target));
  const usesRegex = annotations.flag('use-regex') === true || rewrites;
  const isCanary = annotations.flag('canary') === true;
  const isPassthrough = annotations.flag('ssl-passthrough') === true;
  const aliases =
    annotations
      .text('server-alias')
      ?.toLowerCase()
      .match(/[^\s,]+/g) ?? [];
  const redirectsWww = annotations.flag('from-to-www-redirect') === true;
  const common = { isCanary, isPassthrough, usesRegex, aliases, redirectsWww };
  // The hosts stay closed unless the annotations that apply to them have been read without an error.
  let settings: Omit<Settings, 'handling' | 'warnings'> = {
    ...common,
    closesHosts: !isCanary,
    clientAuth: null,
    serverEdits: [],
  };
  try {
    if (isCanary) throw new Refusal('canaries are not supported; split the traffic with an HTTPRoute');
    const unknown = unknownIn(ingress.spec, INGRESS_SHAPE, 'spec');
    if (unknown !== null) throw new Refusal(`${unknown}, and may restrict access; remove it`);
    const clientAuth = clientAuthOf(annotations, ingress.metadata.namespace ?? '');
    const serverEdits = snippetOf(annotations, 'server-snippet', policy.allowsSnippets);
    // An unknown annotation of this family would restrict the whole host.
    if (clientAuth !== null) annotations.refuseUnread('auth-tls-');
    if (serverEdits.length > 0) validate(handlingOf(new Annotations(PLAIN), PLAIN, policy), serverEdits);
    settings = { ...common, closesHosts: false, clientAuth, serverEdits };
    for (const path of paths) {
      const error = pathError(path, usesRegex);
      if (error !== null) throw new Refusal(`the path ${textOf(path).slice(0, 100)} ${error}`);
    }
    const handling = handlingOf(annotations, ingress, policy);
    annotations.checkUnread();
    const isRestricted = allFilters(handling).some(({ type }) => type !== 'cors');
    if (isPassthrough && isRestricted)
      throw new Refusal('access restrictions cannot apply to connections with ssl-passthrough; remove one of them');
    validate(handling, serverEdits);
    return { ...settings, handling, warnings: annotations.warnings };
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return { ...settings, handling: error, warnings: [] };
  }
}

function handlingOf(annotations: Annotations, ingress: Ingress, policy: ClassPolicy): Handling {
  const target = annotations.text('rewrite-target') ?? '';
  const route = routeOf(annotations);
  const withTls = annotations.flag('ssl-redirect') === false ? 'never' : 'with-tls';
  return {
    filters: filtersOf(annotations, ingress),
    edits: snippetOf(annotations, 'configuration-snippet', policy.allowsSnippets),
    headerBytes: headerBytesOf(annotations),
    basicAuth: basicAuthOf(annotations, ingress.metadata.namespace ?? ''),
    authServer: authServerOf(annotations),
    route,
    rewrite: target === '' ? null : { target, route: rewritten(route, rewriteTemplate(target)) },
    pool: poolOf(annotations),
    appRoot: appRootOf(annotations),
    redirectsToHttps: annotations.flag('force-ssl-redirect') === true ? 'always' : withTls,
  };
}

function appRootOf(annotations: Annotations): string | null {
  const path = annotations.parsed(
    'app-root',
    'a path other than /, without variables',
    (text) => /^\/(?!\?)[!-#%-~]{1,500}$/.exec(text)?.[0],
  );
  return path === undefined ? null : `%{scheme}://%{authority}${urlTemplate('app-root', path)}`;
}

function rewritten(route: RouteInput, template: string): RouteInput {
  if (isUrl(template)) return { ...route, redirect: { location: template, status: 302 } };
  return { ...route, rewrite: { ...route.rewrite, path: template } };
}

const timeoutMs = (seconds: number): number => Math.min(Math.max(seconds, 1) * 1_000, DURATION_MAX_MS);

function routeOf(annotations: Annotations): RouteInput {
  const bodyBytes = sizeBytes(annotations, 'proxy-body-size');
  const [read, send] = [annotations.seconds('proxy-read-timeout'), annotations.seconds('proxy-send-timeout')];
  const idleMs = timeoutMs(Math.max(read ?? IDLE_TIMEOUT_S, send ?? IDLE_TIMEOUT_S));
  const timeouts = { requestMs: timeoutMs(read ?? IDLE_TIMEOUT_S), idleMs, tunnelMs: idleMs };
  const host = annotations.parsed('upstream-vhost', 'a host name', (text) => /^[\w.:-]+$/.exec(text)?.[0]);
  const prefix = annotations.parsed(
    'x-forwarded-prefix',
    'a path without variables',
    (text) => /^\/[^$]*$/.exec(text)?.[0],
  );
  return {
    ...(prefix === undefined ? {} : { headers: { set: { 'X-Forwarded-Prefix': prefix } } }),
    ...(bodyBytes === undefined ? {} : { maxRequestBodyBytes: Math.min(bodyBytes, BODY_MAX_BYTES) }),
    ...bufferingOf(annotations),
    ...((read ?? send) === undefined ? {} : { timeouts }),
    ...(host === undefined ? {} : { rewrite: { host } }),
    ...redirectOf(annotations, 'permanent-redirect', 301),
    ...redirectOf(annotations, 'temporal-redirect', 302),
  };
}

function redirectOf(annotations: Annotations, name: string, usualStatus: 301 | 302): RouteInput {
  const url = annotations.text(name) ?? '';
  const status = annotations.parsed(`${name}-code`, '301, 302, 303, 307 or 308', (text) =>
    ([301, 302, 303, 307, 308] as const).find((code) => String(code) === text),
  );
  if (url === '') return {};
  if (/\$\{?\d/.test(url)) throw new Refusal(`${name} cannot refer to groups; use rewrite-target with a URL`);
  return { redirect: { location: urlTemplate(name, url), status: status ?? usualStatus } };
}

function poolOf(annotations: Annotations): Pool {
  const protocol = PROTOCOLS.get(annotations.text('backend-protocol')?.toUpperCase() ?? 'HTTP');
  if (protocol === undefined) throw new Refusal('backend-protocol must be HTTP, HTTPS, GRPC or GRPCS');
  const connectTimeoutMs = timeoutMs(annotations.seconds('proxy-connect-timeout') ?? CONNECT_TIMEOUT_S);
  const upstream = { ...protocol, connectTimeoutMs };
  if (annotations.parsed('affinity', 'cookie', (text) => /^cookie$/.exec(text)?.[0]) === undefined) return { upstream };
  // Sessions are never rebalanced, which is valid for both modes.
  annotations.text('affinity-mode');
  const [maxAge, expires] = ['max-age', 'expires'].map((name) => annotations.seconds(`session-cookie-${name}`));
  const ttlMs = Math.min(Math.max((maxAge ?? expires ?? 0) * 1_000, 0) || DURATION_MAX_MS, PIN_TTL_MAX_MS);
  const sameSite = annotations.parsed('session-cookie-samesite', 'None, Lax or Strict', (text) =>
    (['none', 'lax', 'strict'] as const).find((value) => value === text.toLowerCase()),
  );
  const path = annotations.text('session-cookie-path');
  const cookie = {
    sameSite: sameSite ?? 'lax',
    secure: annotations.flag('session-cookie-secure') === true ? 'always' : 'auto',
    domain: annotations.text('session-cookie-domain') ?? null,
    ...(path === undefined ? {} : { path }),
  } as const;
  const name = annotations.text('session-cookie-name') ?? 'INGRESSCOOKIE';
  return { upstream, affinity: { type: 'cookie', name, ttlMs, cookie } };
}

/** Returns the filters in the order in which they run. */
export function allFilters(handling: Handling, serverEdits: readonly HeaderEdit[] = [], authPool = 'pool'): Filter[] {
  const { filters, edits, basicAuth, authServer } = handling;
  const { before, after } = snippetFilters(serverEdits, edits);
  return [
    ...before,
    ...filters,
    ...(basicAuth === null ? [] : [basicAuth.filter]),
    ...(authServer === null ? [] : [{ ...authServer.filter, pool: authPool }]),
    ...after,
  ];
}

/** Many Ingresses have the same annotations, and validation takes longer than the rest of their translation. */
const validated = new Set<string>();
const VALIDATED_MAX_COUNT = 1_000;

/** Applies the rules of the configuration to a sample route, so that the Ingress gets one clear warning. */
function validate(handling: Handling, serverEdits: readonly HeaderEdit[]): void {
  const key = JSON.stringify([handling, serverEdits]);
  if (validated.has(key)) return;
  if (/(?<!\\)\\(?:[bfnr]|u00[01])/.test(key)) throw new Refusal('an annotation has a control character; remove it');
  const route = withHidden(handling.rewrite?.route ?? handling.route, serverEdits, handling.edits);
  const sample = { ...route, match: { pathRegex: '^' }, filters: allFilters(handling, serverEdits) };
  const routes = [route.redirect === undefined ? { ...sample, pool: 'pool' } : sample];
  const result = validateConfig({
    listeners: [{ name: 'listener', port: 80, protocol: 'http', routes }],
    pools: [{ name: 'pool', ...handling.pool }],
    secrets: handling.basicAuth === null ? [] : [{ name: handling.basicAuth.filter.users, value: 'users' }],
  });
  const [error] = result.ok ? [] : result.errors;
  if (error !== undefined) {
    const field = error.path.replace(/^(listeners\[0\]\.routes|pools)\[0\]\.(filters\[\d+\]\.)?/, '');
    throw new Refusal(`its annotations give an invalid value for ${field}: ${error.message}`);
  }
  if (validated.size >= VALIDATED_MAX_COUNT) validated.clear();
  validated.add(key);
}
