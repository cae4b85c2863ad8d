/** Translates the matches of HTTPRoutes and GRPCRoutes, and ranks them by the precedence of the specification. */
import type { RouteInput } from '@flotilla/controlplane/provider';
import { regexError } from '@flotilla/shared/runtime';
import { unknownIn } from '../known-fields.ts';
import { GRPC_MATCH, HTTP_MATCH, METHOD_MATCH, PATH_MATCH, VALUE_MATCH } from './shapes.ts';
import type { GrpcMatch, HttpMatch, NamedValue, RouteKind } from './types.ts';

type Conditions = NonNullable<RouteInput['match']>;

export interface Match {
  readonly conditions: Conditions;
  /** A fixed-length sort key. The route with the smaller key takes precedence. */
  readonly rank: string;
  /** Why a regular expression is invalid. `conditions` then lacks it. */
  readonly error: string | null;
  /** Describes a field or value that is not known. `conditions` then lacks the condition that has it. */
  readonly unknown?: string;
}

const REGEX = 'RegularExpression';
const PATTERN_MAX_CHARS = 1_024;
/** The specification leaves the rank of expressions open. After prefixes, `/` would always hide them. */
const PATH_CLASS = { exact: 0, regex: 1, prefix: 2 } as const;
/** A rank begins with the class and the length of the path. */
const PATH_RANK_CHARS = 5;

const descending = (count: number, digits: number): string => String(10 ** digits - 1 - count).padStart(digits, '0');

/** A match with an unknown part precedes all others that it could precede if that part were understood. */
export function translateMatch(kind: RouteKind, given: HttpMatch | GrpcMatch): Match {
  const isGrpc = kind === 'GRPCRoute';
  const translate = (match: object): Match => (isGrpc ? grpcMatch(match) : httpMatch(match));
  const unknown = unknownIn(given, isGrpc ? GRPC_MATCH : HTTP_MATCH, 'matches[]');
  if (unknown === null) return translate(given);
  const { path, method, headers = [], queryParams = [] } = given as HttpMatch;
  const knowsPath = (isGrpc ? unknownIn(method, METHOD_MATCH) : unknownIn(path, PATH_MATCH)) === null;
  const isKnown = (value: NamedValue): boolean => unknownIn(value, VALUE_MATCH) === null;
  const match = translate({
    ...(knowsPath ? { path, method } : !isGrpc && { method }),
    headers: headers.filter(isKnown),
    queryParams: queryParams.filter(isKnown),
  });
  const rank = match.rank.slice(0, knowsPath ? PATH_RANK_CHARS : 0).padEnd(match.rank.length, '0');
  return { ...match, rank, unknown };
}

function httpMatch({ path = {}, method, headers, queryParams }: HttpMatch): Match {
  const { type = 'PathPrefix', value = '/' } = path;
  const errors: string[] = [];
  const header = valueConditions(uniqueHeaders(headers), errors);
  const query = valueConditions(firstByName(queryParams ?? [], String), errors);
  const prefix = value.replace(/\/+$/, '');
  let byPath: [Conditions, number, number] = [{ pathPrefix: prefix || '/' }, PATH_CLASS.prefix, prefix.length];
  if (type === 'Exact') byPath = [{ path: value }, PATH_CLASS.exact, 0];
  if (type === REGEX) byPath = [pathPattern([value], `(?:${value})`, errors), PATH_CLASS.regex, value.length];
  const [conditions, pathClass, length] = byPath;
  return {
    conditions: {
      ...conditions,
      ...(method !== undefined && { method }),
      ...(header.exact && { header: header.exact }),
      ...(header.regex && { headerRegex: header.regex }),
      ...(query.exact && { query: query.exact }),
      ...(query.regex && { queryRegex: query.regex }),
    },
    rank: `${pathClass}${descending(length, 4)}${method === undefined ? 1 : 0}${descending(header.count, 2)}${descending(query.count, 2)}`,
    error: errors[0] ?? null,
  };
}

function grpcMatch({ method: { type, service, method } = {}, headers = [] }: GrpcMatch): Match {
  if (type !== REGEX && service !== undefined) {
    const path = method === undefined ? { value: `/${service}` } : { type: 'Exact', value: `/${service}/${method}` };
    return httpMatch({ path, headers });
  }
  const anyPath = httpMatch({ headers });
  if (service === undefined && method === undefined) return anyPath;
  const errors: string[] = [];
  const parts = [service ?? '[^/]+', method ?? '[^/]+'];
  const conditions = pathPattern(parts, parts.map((part) => `/(?:${part})`).join(''), errors);
  // Ranked like a prefix of one character: after every match of a service by name, but before matches of all paths.
  const rank = `${PATH_CLASS.prefix}${descending(1, 4)}${service === undefined ? 1 : 0}${anyPath.rank.slice(6)}`;
  return { conditions: { ...anyPath.conditions, ...conditions }, rank, error: errors[0] ?? anyPath.error };
}

function pathPattern(parts: readonly string[], whole: string, errors: string[]): Conditions {
  const pathRegex = `^${whole}$`;
  return isValid(parts, pathRegex, errors) ? { pathRegex } : {};
}

/** The parts are checked too, because one such as `a)|(b` is valid only together with the enclosing group. */
function isValid(parts: readonly string[], pattern: string, errors: string[]): boolean {
  const tooLong = pattern.length > PATTERN_MAX_CHARS ? 'is too long' : null;
  const error = tooLong ?? [...parts, pattern].map(regexError).find((found) => found !== null) ?? null;
  if (error !== null) errors.push(`a match ${error}`);
  return error === null;
}

function valueConditions(values: readonly NamedValue[], errors: string[]) {
  const exact: [string, string][] = [];
  const regex: [string, string][] = [];
  for (const { type, name, value } of values) {
    const pattern = `^(?:${value})$`;
    if (type !== REGEX) exact.push([name, value]);
    else if (isValid([value], pattern, errors)) regex.push([name, pattern]);
  }
  return {
    exact: exact.length > 0 && Object.fromEntries(exact),
    regex: regex.length > 0 && Object.fromEntries(regex),
    count: values.length,
  };
}

/** If a header is listed more than once, the Gateway API uses only its first entry. */
export function uniqueHeaders(headers: readonly NamedValue[] = []): NamedValue[] {
  return firstByName(headers, (name) => name.toLowerCase());
}

function firstByName(values: readonly NamedValue[], fold: (name: string) => string): NamedValue[] {
  return values.filter(({ name }, at) => values.findIndex((other) => fold(other.name) === fold(name)) === at);
}
