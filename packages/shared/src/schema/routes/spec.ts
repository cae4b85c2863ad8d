/** A route in the routing snapshot, and its conversion from the configuration. */
import { ACTION_FIELDS, type ActionSpec, actionSpec } from '../actions/index.ts';
import type { ExtendedConditions } from './conditions.ts';
import type { RouteConfig } from './route.ts';

export interface RouteSpec
  extends Pick<
    RouteConfig,
    | 'name'
    | 'passthrough'
    | 'rewrite'
    | 'filters'
    | 'timeouts'
    | 'buffering'
    | 'maxRequestBodyBytes'
    | 'maxResponseBodyBytes'
  > {
  readonly match: ExtendedConditions & {
    /** Exact host or `*.suffix`, lower case, no port. */
    readonly host: string | null;
    readonly pathPrefix: string | null;
    readonly path: string | null;
    readonly method: string | null;
    readonly headers: readonly { readonly name: string; readonly value: string }[];
    readonly sni: string | null;
  };
  readonly action: ActionSpec;
  readonly headers: {
    readonly request: HeaderEdits;
    readonly response: HeaderEdits;
  };
}

export interface HeaderEdits {
  readonly set: readonly { readonly name: string; readonly value: string }[];
  readonly remove: readonly string[];
}

export function routeSpec(route: RouteConfig): RouteSpec {
  const { match, headers, public: _declaration, ...others } = route;
  const unchanged = Object.fromEntries(Object.entries(others).filter(([name]) => !(name in ACTION_FIELDS)));
  const { host, pathPrefix, path, method, header, sni, ...extended } = match;
  const edits = (side: { readonly set: Readonly<Record<string, string>>; readonly remove: readonly string[] }) => ({
    set: pairs(side.set),
    remove: side.remove,
  });
  return {
    match: {
      host: host?.toLowerCase() ?? null,
      pathPrefix,
      path,
      method,
      headers: pairs(header),
      sni: sni?.toLowerCase() ?? null,
      ...extended,
    },
    action: actionSpec(route),
    headers: { request: edits(headers), response: edits(headers.response) },
    ...(unchanged as typeof others),
  };
}

function pairs(map: Readonly<Record<string, string>>): { name: string; value: string }[] {
  return Object.entries(map)
    .map(([name, value]) => ({ name, value }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}
