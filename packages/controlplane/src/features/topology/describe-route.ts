/** Summarizes a route. Header edits, response bodies and the settings of filters are left out. */
import { type ConditionsConfig, filterName, type RouteSpec, type TopologyRoute, routeSplit } from '@flotilla/shared';
import { describeAction } from '@flotilla/shared/schema';

/** A condition can list thousands of networks. */
const LISTED_MAX_COUNT = 4;
const VALUE_MAX_CHARS = 80;

export function describeRoute(route: RouteSpec): Omit<TopologyRoute, 'key' | 'owner' | 'app'> {
  const { match, action, filters = [], passthrough } = route;
  const { host, sni, path: _path, pathPrefix: _pathPrefix, method, headers, ...extended } = match;
  const hosts = [host, sni, patternText(match.hostRegex)];
  const paths = pathTexts(match);
  const header = Object.fromEntries(headers.map(({ name, value }) => [name, value]));
  const [shownHost = null, ...otherHosts] = hosts.filter((text) => text !== null);
  const [shownPath = null, ...otherPaths] = paths;
  return {
    ...(route.name !== undefined && { name: route.name }),
    host: shownHost,
    path: shownPath,
    conditions: [
      ...otherHosts.map((text) => `host ${text}`),
      ...otherPaths.map((text) => `path ${text}`),
      ...otherConditions({ ...extended, header, ...(method !== null && { method }) }),
      ...(passthrough === true ? ['TLS passthrough'] : []),
    ],
    filters: filters.map(filterName),
    action: action.type,
    response: describeAction(action),
    pools: routeSplit(route).map(({ pool, weight }) => ({ pool, percent: weight })),
  };
}

function pathTexts({ path = null, pathPrefix, pathRegex }: RouteSpec['match'] | ConditionsConfig): string[] {
  const prefix = (pathPrefix ?? '/') === '/' ? null : `${pathPrefix}*`;
  return [path, prefix, patternText(pathRegex)].filter((text) => text !== null);
}

function patternText(pattern: string | undefined): string | null {
  return pattern === undefined ? null : `~ ${pattern}`;
}

/** Describes all conditions except those on the host and the start of the path. */
function otherConditions(conditions: ConditionsConfig): string[] {
  const { method, methods, pathSuffix, queryStringRegex = [], clientIp, not = [] } = conditions;
  return [
    ...listed('method', method === undefined ? undefined : [method]),
    ...listed('method', methods),
    ...listed('path ends with', pathSuffix),
    ...named('header', conditions.header, conditions.headerRegex),
    ...named('query', conditions.query, conditions.queryRegex),
    ...queryStringRegex.map((pattern) => `query string ~ ${shortened(pattern)}`),
    ...named('cookie', conditions.cookie, conditions.cookieRegex),
    ...listed('client', clientIp),
    ...not.map((negated) => `not (${allConditions(negated).join(' and ')})`),
  ];
}

function allConditions(conditions: ConditionsConfig): string[] {
  const hosts = [conditions.host ?? null, patternText(conditions.hostRegex)].filter((text) => text !== null);
  return [
    ...hosts.map((text) => `host ${text}`),
    ...pathTexts(conditions).map((text) => `path ${text}`),
    ...otherConditions(conditions),
  ];
}

function listed(label: string, values: readonly string[] | undefined): string[] {
  if (values === undefined) return [];
  const rest = values.length > LISTED_MAX_COUNT ? ` and ${values.length - LISTED_MAX_COUNT} more` : '';
  return [`${label} ${values.slice(0, LISTED_MAX_COUNT).join(', ')}${rest}`];
}

type Values = Readonly<Record<string, string>>;

function named(label: string, values: Values = {}, patterns: Values = {}): string[] {
  return [
    ...Object.entries(values).map(([name, value]) => `${label} ${name} = ${shortened(value)}`),
    // An empty expression only requires the name to be present.
    ...Object.entries(patterns).map(
      ([name, value]) => `${label} ${name}${value === '' ? '' : ` ~ ${shortened(value)}`}`,
    ),
  ];
}

function shortened(value: string): string {
  return value.length > VALUE_MAX_CHARS ? `${value.slice(0, VALUE_MAX_CHARS)}…` : value;
}
