/**
 * The match conditions of an HTTP route, normalized once at compile time.
 *
 * A path prefix matches on segment boundaries: `/api` matches `/api` and `/api/x` but not `/apix`. `/api/` matches only
 * paths that begin with `/api/`.
 */
import { fieldText } from '@flotilla/shared';
import type { RouteSpec } from '@flotilla/shared';
import { configuredPathKey, lenientKey } from './path-normalization.ts';

/** The exact path and the prefix that a route requires. Null matches any path. */
interface PathCondition {
  readonly path: string | null;
  readonly prefix: string | null;
}

export interface RouteQuery {
  /** Lowercase and without the port. */
  readonly host: string;
  readonly path: string;
  readonly method: string;
  header(lowerName: string): string | undefined;
}

export class RouteMatch {
  readonly #method: string | null;
  readonly #headers: readonly { readonly name: string; readonly values: readonly string[] }[];
  readonly #strict: PathCondition;
  /** The path condition in lenient form (see `path-normalization.ts`). */
  readonly #lenient: PathCondition;
  /** True if the route matches on the path or rewrites it. */
  readonly readsPath: boolean;
  /** True if the route matches every request for its host. */
  readonly matchesAll: boolean;

  constructor({ match, rewrite }: RouteSpec) {
    this.#method = match.method;
    // Most clients send non-ASCII header values as UTF-8, but some use Latin-1. Accept both.
    this.#headers = match.headers.map(({ name, value }) => ({
      name: name.toLowerCase(),
      values: [value, fieldText(value)],
    }));
    const path = match.path === null ? null : configuredPathKey(match.path);
    const prefix = match.pathPrefix === null ? null : configuredPathKey(match.pathPrefix);
    this.#strict = { path, prefix };
    this.#lenient = {
      path: path === null ? null : lenientKey(path),
      prefix: prefix === null ? null : lenientKey(prefix),
    };
    const matchesAnyPath = path === null && (prefix === null || prefix === '/');
    this.readsPath = !matchesAnyPath || rewrite.pathPrefix !== null;
    this.matchesAll = matchesAnyPath && match.method === null && match.headers.length === 0;
  }

  accepts(path: string, method: string, header: RouteQuery['header']): boolean {
    return this.#acceptsMethodAndHeaders(method, header) && matchesPath(this.#strict, path);
  }

  acceptsLeniently(path: string, method: string, header: RouteQuery['header']): boolean {
    return this.#acceptsMethodAndHeaders(method, header) && matchesPath(this.#lenient, path);
  }

  #acceptsMethodAndHeaders(method: string, header: RouteQuery['header']): boolean {
    if (this.#method !== null && this.#method !== method) return false;
    for (const { name, values } of this.#headers) {
      const value = header(name);
      if (value === undefined || !values.includes(value)) return false;
    }
    return true;
  }
}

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
