/** Decides whether a filter applies to a request, so that no reading of the request avoids it. See `readings.ts`. */
import { conditionsReadPath, type FilterConfig } from '@flotilla/shared';
import { Conditions } from './conditions.ts';
import { isAmbiguousPath, readPath, withoutDotSegments } from './path-normalization.ts';
import { isAccessRule, OTHER_PATH, type RouteQuery, someReading } from './readings.ts';

export class FilterCondition {
  readonly conditions: Conditions;
  readonly readsPath: boolean;
  readonly isAccessRule: boolean;
  readonly #isDisabled: boolean;

  constructor(config: FilterConfig) {
    const { when = {} } = config;
    this.conditions = new Conditions(when);
    this.readsPath = conditionsReadPath(when);
    this.isAccessRule = isAccessRule(config);
    this.#isDisabled = config.type === 'maintenance' && !config.enabled;
  }

  /**
   * Returns null if the result depends on how a server reads the path. An access rule applies if any reading meets its
   * conditions. `route` holds the conditions of the request's route.
   */
  evaluate(request: RouteQuery, route: Conditions | null): boolean | null {
    if (this.#isDisabled) return false;
    const { conditions } = this;
    const keys = this.readsPath ? pathKeys(withoutDotSegments(request.path), route) : [request.path];
    if (keys === null) return null;
    const result = conditions.accepts(request, keys[0] as string, null);
    for (let at = 1; at < keys.length; at++)
      if (conditions.accepts(request, keys[at] as string, OTHER_PATH) !== result) return null;
    if (result || !this.isAccessRule || !conditions.mayDiffer(request)) return result;
    return someReading(request, keys, (key, reading) => conditions.accepts(request, key, reading));
  }
}

/** Returns all readings of a path that takes this route, Flotilla's own first, or null if it must be rejected. */
export function pathKeys(path: string, route: Conditions | null): string[] | null {
  const readings = readPath(path);
  if (readings === null) return null;
  const { key, lenient, afterHost } = readings;
  if (lenient.length === 0 && afterHost.length === 0) return [key];
  const rewritten = route === null ? [] : route.rewrittenReadings(path);
  return rewritten === null ? null : [...new Set([key, ...lenient, ...afterHost, ...rewritten])];
}

/** Returns the path that filters and the backend get. `path` is the one with which the route was selected. */
export function filteredPath(path: string, filters: readonly { readonly config: FilterConfig }[]): string {
  if (!isAmbiguousPath(path)) return path;
  // The backend must get the path that the conditions saw, in case it does not remove dot segments itself.
  const resolved = filters.some(({ config }) => conditionsReadPath(config.when ?? {}))
    ? withoutDotSegments(path)
    : path;
  // An authentication server that allows only `/public/x` would otherwise refuse a sloppy link to `//public/x`.
  return filters.some(({ config }) => config.type === 'forward-auth') ? resolved.replace(/^\/+/, '/') : resolved;
}
