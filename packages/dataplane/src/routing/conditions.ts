/**
 * Evaluates the conditions of a route or a filter. They are normalized once, when the route is compiled.
 *
 * A path prefix matches on segment boundaries: `/api` matches `/api` and `/api/x` but not `/apix`. `/api/` matches only
 * paths that begin with `/api/`.
 */
import { conditionsReadPath, fieldText, targetText } from '@flotilla/shared';
import type { ConditionsConfig, RouteSpec } from '@flotilla/shared';
import { Regex } from '@flotilla/shared/runtime';
import { CidrSet } from './cidr.ts';
import { cookieValues, queryValues } from './parameters.ts';
import {
  configuredPathKey,
  isAmbiguousPath,
  isUnsafePath,
  keyAfterHost,
  lenientKey,
  lenientReadings,
  pathKey,
  withoutDotSegments,
} from './path-normalization.ts';

export interface RouteQuery {
  /** Lowercase and without the port. */
  readonly host: string;
  readonly path: string;
  readonly query: string;
  readonly method: string;
  readonly clientIp: string;
  header(lowerName: string): string | undefined;
}

/** The exact path and the prefix that are required. Null matches any path. */
interface PathCondition {
  readonly path: string | null;
  readonly prefix: string | null;
}

/** `path` is a path key, in lenient form if `isLenient` is true. See `path-normalization.ts`. */
type Test = (request: RouteQuery, path: string, isLenient: boolean) => boolean;

/** Routes are recompiled whenever their listener changes, but their expressions rarely change. */
const REGEX_CACHE_MAX_COUNT = 50_000;
const regexes = new Map<string, Regex>();

export class Conditions {
  readonly #method: string | null;
  readonly #strict: PathCondition;
  readonly #lenient: PathCondition;
  readonly #pathRegex: string | undefined;
  /** The less common conditions. */
  readonly #tests: readonly Test[];
  /** True if there is no condition. */
  readonly matchesAll: boolean;

  /** The host of a route is matched by the `RouteIndex` instead. */
  static ofRoute({ host: _host, sni: _sni, headers, method, path, pathPrefix, ...extended }: RouteSpec['match']) {
    return new Conditions({
      ...extended,
      ...(method === null ? {} : { method }),
      ...(path === null ? {} : { path }),
      ...(pathPrefix === null ? {} : { pathPrefix }),
      header: Object.fromEntries(headers.map(({ name, value }) => [name, value])),
    });
  }

  constructor(config: ConditionsConfig) {
    this.#method = config.method ?? null;
    const path = config.path === undefined ? null : configuredPathKey(config.path);
    const prefix = config.pathPrefix === undefined ? null : configuredPathKey(config.pathPrefix);
    this.#strict = { path, prefix };
    this.#lenient = {
      path: path === null ? null : lenientKey(path),
      prefix: prefix === null ? null : lenientKey(prefix),
    };
    this.#pathRegex = config.pathRegex;
    this.#tests = [...testsOf(config)];
    this.matchesAll = !conditionsReadPath(config) && this.#method === null && this.#tests.length === 0;
  }

  accepts(request: RouteQuery, path: string, isLenient: boolean): boolean {
    if (this.matchesAll) return true;
    if (this.#method !== null && this.#method !== request.method) return false;
    if (!matchesPath(isLenient ? this.#lenient : this.#strict, path)) return false;
    for (const test of this.#tests) if (!test(request, path, isLenient)) return false;
    return true;
  }

  /** Normalizes the path of the request first. Returns null if servers that interpret it differently would disagree. */
  evaluate(request: RouteQuery, readsPath: boolean): boolean | null {
    if (!readsPath || !isAmbiguousPath(request.path)) return this.accepts(request, request.path, false);
    const resolved = withoutDotSegments(request.path);
    const key = pathKey(resolved);
    const readings = lenientReadings(key);
    const afterHost = keyAfterHost(resolved);
    if (afterHost !== null) readings.push(afterHost);
    if (isUnsafePath(key) || readings.some(isUnsafePath)) return null;
    const result = this.accepts(request, key, false);
    return readings.every((other) => this.accepts(request, withoutDotSegments(other), true) === result) ? result : null;
  }

  /** Returns the match of `pathRegex` in a path key, followed by its groups. */
  groups(key: string): string[] {
    return this.#pathRegex === undefined ? [] : regexOf(this.#pathRegex).groups(key);
  }
}

/** Yields the cheap tests first. */
function* testsOf(config: ConditionsConfig): Generator<Test> {
  const { host, methods, pathSuffix, clientIp, hostRegex, pathRegex, queryStringRegex = [] } = config;
  if (host !== undefined) yield hostTest(host.toLowerCase());
  if (methods !== undefined) yield ({ method }) => methods.includes(method);
  if (pathSuffix !== undefined) {
    const suffixes = pathSuffix.map((suffix) => pathKey(targetText(suffix)));
    yield (_, path) => suffixes.some((suffix) => path.endsWith(suffix));
  }
  if (clientIp !== undefined) {
    const networks = new CidrSet(clientIp);
    yield (request) => networks.has(request.clientIp);
  }
  for (const [name, accepts] of valueTests(config.header, config.headerRegex)) {
    const lowerName = name.toLowerCase();
    yield (request) => {
      const value = request.header(lowerName);
      return value !== undefined && accepts(value);
    };
  }
  // Servers disagree on which of several values counts, so any of them matches.
  for (const [name, accepts] of valueTests(config.query, config.queryRegex))
    yield ({ query }) => queryValues(query, name).some(accepts);
  for (const [name, accepts] of valueTests(config.cookie, config.cookieRegex))
    yield (request) => cookieValues(request.header('cookie'), name).some(accepts);
  for (const accepts of queryStringRegex.map(regexTest)) yield ({ query }) => accepts(query);
  if (hostRegex !== undefined) {
    const accepts = regexTest(hostRegex);
    yield (request) => accepts(withoutFinalDot(request.host));
  }
  if (pathRegex !== undefined) {
    const accepts = regexTest(pathRegex);
    yield (_, path) => accepts(path);
  }
  for (const negated of config.not ?? []) {
    const conditions = new Conditions(negated);
    yield (request, path, isLenient) => !conditions.accepts(request, path, isLenient);
  }
}

function* valueTests(
  exact: Readonly<Record<string, string>> = {},
  patterns: Readonly<Record<string, string>> = {},
): Generator<[name: string, accepts: (value: string) => boolean]> {
  for (const [name, expected] of Object.entries(exact)) {
    // Most clients send non-ASCII values as UTF-8, but some use Latin-1. Accept both.
    const encoded = fieldText(expected);
    yield [fieldText(name), (value) => value === expected || value === encoded];
  }
  for (const [name, pattern] of Object.entries(patterns)) yield [fieldText(name), regexTest(pattern)];
}

function regexTest(pattern: string): (text: string) => boolean {
  const regex = regexOf(pattern);
  return (text) => regex.test(text);
}

/** Compiles an expression ahead of its use. Returns false if that had already been done. */
export function prepareRegex(pattern: string): boolean {
  if (regexes.has(pattern)) return false;
  regexOf(pattern);
  return true;
}

function regexOf(pattern: string): Regex {
  let regex = regexes.get(pattern);
  if (regex === undefined) {
    if (regexes.size >= REGEX_CACHE_MAX_COUNT) regexes.clear();
    regexes.set(pattern, (regex = new Regex(pattern)));
  }
  return regex;
}

function hostTest(pattern: string): Test {
  if (!pattern.startsWith('*.')) return ({ host }) => withoutFinalDot(host) === pattern;
  const suffix = pattern.slice(1);
  return ({ host }) => withoutFinalDot(host).endsWith(suffix);
}

const withoutFinalDot = (host: string): string => (host.endsWith('.') ? host.slice(0, -1) : host);

function matchesPath(condition: PathCondition, path: string): boolean {
  if (condition.path !== null && condition.path !== path) return false;
  return condition.prefix === null || hasPathPrefix(condition.prefix, path);
}

function hasPathPrefix(prefix: string, path: string): boolean {
  if (!path.startsWith(prefix)) return false;
  return (
    path.length === prefix.length || prefix.endsWith('/') || path.charCodeAt(prefix.length) === 0x2f || prefix === ''
  );
}
