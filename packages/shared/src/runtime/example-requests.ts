/** Builds requests that meet given conditions, as evidence for a warning about routes. */
import { BlockList } from 'node:net';
import { configuredPathKey } from '../http/index.ts';
import {
  accessFilters,
  type AnyConditions,
  type AnyRoute,
  coversHost,
  coversPath,
  requestSet,
} from '../route-order/index.ts';
import { Regex, regexError } from './regex.ts';

type Values = Readonly<Record<string, string>>;

export interface ExampleRequest {
  readonly host: string;
  /** Normalized and decoded. */
  readonly path: string;
  readonly method: string;
  readonly clientIp: string;
  readonly header: Values;
  readonly query: Values;
  readonly cookie: Values;
}

/** A client that no rule names. Its network is reserved for benchmarks (RFC 2544), so even examples do not use it. */
const ANY_CLIENT = '198.19.0.1';
const ANY_HOST = 'any.example';
export const ANY_REQUEST: ExampleRequest = {
  host: ANY_HOST,
  path: '/',
  method: 'GET',
  clientIp: ANY_CLIENT,
  header: {},
  query: {},
  cookie: {},
};
/** Example requests use at most this many values of a condition's list, such as `clientIp`. */
const TRIED_MAX_COUNT = 4;
const VALUE_KINDS = ['header', 'query', 'cookie'] as const;
type ValueKind = (typeof VALUE_KINDS)[number];
const REGEX_FIELDS = { header: 'headerRegex', query: 'queryRegex', cookie: 'cookieRegex' } as const;
const regexes = new WeakMap<AnyConditions, Map<string, Regex | null>>();
const networks = new WeakMap<readonly string[], BlockList>();

/** Yields candidates, the plainest first. The caller must check them with `meets`. */
export function* candidateRequests(all: readonly AnyConditions[]): Generator<ExampleRequest> {
  const sets = all.map((conditions) => requestSet(conditions));
  const tried = (of: (conditions: AnyConditions) => readonly string[] | string | null | undefined): string[] =>
    all.flatMap((conditions) => [of(conditions) ?? []].flat().slice(0, TRIED_MAX_COUNT));
  const hosts = exampleHosts(all).filter((host) => sets.every((set) => coversHost(set.host, host)));
  const endings = [...tried(({ pathRegex }) => pathRegex).map(sampleOf), ...tried(({ pathSuffix }) => pathSuffix)];
  const starts = [...sets.map(({ path }) => path), ...endings.filter((ending) => ending.startsWith('/'))];
  const paths = [
    ...starts,
    ...starts.flatMap((start) =>
      ['', ...endings].map((end) => start.replace(/\/$/, '') + configuredPathKey(`/x${end}`)),
    ),
  ].filter((path) => sets.every((set) => coversPath(set, { path, isExact: true })));
  const methods = ['GET', ...tried((each) => each.method ?? each.methods), 'POST', 'DELETE'];
  const clients = [ANY_CLIENT, ...tried(({ clientIp }) => clientIp).map((cidr) => exampleClient([cidr]))];
  const values = { header: valuesOf(all, 'header'), query: valuesOf(all, 'query'), cookie: valuesOf(all, 'cookie') };
  for (const clientIp of new Set(clients))
    for (const method of new Set(methods.map((name) => name.toUpperCase())))
      for (const host of new Set(hosts))
        for (const path of new Set(paths)) yield { host, path, method, clientIp, ...values };
}

/** Returns host names that may each meet one of the conditions. */
export const exampleHosts = (all: readonly AnyConditions[]): string[] => [
  ...all.flatMap(({ hostRegex }) => (hostRegex ? sampleOf(hostRegex) : [])),
  ...all.map((conditions) => requestSet(conditions).host.replace(/^\*$/, ANY_HOST).replace('*', 'any')),
];

export const exampleClient = ([cidr = ANY_CLIENT]: readonly string[]): string => cidr.replace(/\/.*/, '');

/** Returns the conditions that exempt requests from a route or its access filters. These are the likeliest to lose a rule. */
export const exceptionsOf = (owner: Pick<AnyRoute, 'match' | 'filters'>): AnyConditions[] =>
  [owner.match, ...accessFilters(owner).map(({ when }) => when)].flatMap((conditions) => conditions?.not ?? []);

function valuesOf(all: readonly AnyConditions[], kind: ValueKind): Values {
  if (!all.some((conditions) => conditions[kind] ?? conditions[REGEX_FIELDS[kind]])) return ANY_REQUEST[kind];
  const patterns = all.flatMap((conditions) => Object.entries(conditions[REGEX_FIELDS[kind]] ?? {}));
  const exact = all.flatMap((conditions) => Object.entries(conditions[kind] ?? {}));
  const entries = [...patterns.map(([name, pattern]) => [name, sampleOf(pattern)] as const), ...exact];
  return Object.fromEntries(entries.map(([name, value]) => [kind === 'header' ? name.toLowerCase() : name, value]));
}

/** Generates a candidate match for a regular expression: it uses first alternatives and omits optional parts. */
function sampleOf(pattern: string): string {
  return pattern
    .replace(/\(\?[a-zA-Z]+\)/g, '')
    .replace(/\[\^[^\]]*\]|\\[wS]|(?<!\\)\./g, 'x')
    .replace(/\[(\\?.)[^\]]*\]/g, '$1')
    .replaceAll('\\d', '1')
    .replace(/\([^()]*\)[*?]|\\?[^()\\][*?]/g, '')
    .replace(/(\w)\{(\d\d?)[,\d]*\}/g, (_, character: string, count: string) => character.repeat(Number(count)))
    .replace(/\|[^)]*|\(\?:|[()^$+\\]/g, '');
}

/** Evaluates conditions as the proxy does for a request that has only one reading. */
export function meets(request: ExampleRequest, conditions: AnyConditions | undefined): boolean {
  if (conditions === undefined) return true;
  const set = requestSet(conditions);
  if (!coversHost(set.host, request.host) || !coversPath(set, { path: request.path, isExact: true })) return false;
  if (set.others.length === 0) return true;
  const { method, methods, pathSuffix, clientIp, hostRegex, pathRegex, queryStringRegex, not } = conditions;
  const isMethod = (name: string): boolean => name.toUpperCase() === request.method;
  const finds = (pattern: string, text: string | undefined): boolean =>
    typeof text === 'string' && regexOf(conditions, pattern)?.test(text) !== false;
  const hasValues = (kind: ValueKind): boolean => {
    const [exact, patterns] = [conditions[kind], conditions[REGEX_FIELDS[kind]]];
    if (!exact && !patterns) return true;
    const sent = (name: string) => request[kind][kind === 'header' ? name.toLowerCase() : name];
    return (
      Object.entries(exact ?? {}).every(([name, value]) => sent(name) === value) &&
      Object.entries(patterns ?? {}).every(([name, pattern]) => finds(pattern, sent(name)))
    );
  };
  return (
    (!method || isMethod(method)) &&
    (!methods || methods.some(isMethod)) &&
    (!pathSuffix || pathSuffix.some((suffix) => request.path.endsWith(configuredPathKey(suffix)))) &&
    (!clientIp ||
      networks.getOrInsertComputed(clientIp, networkList).check(request.clientIp, familyOf(request.clientIp))) &&
    (!hostRegex || finds(hostRegex, request.host)) &&
    (!pathRegex || finds(pathRegex, request.path)) &&
    (queryStringRegex ?? []).every((pattern) => finds(pattern, queryOf(request))) &&
    VALUE_KINDS.every(hasValues) &&
    !not?.some((negated) => meets(request, negated))
  );
}

/** Returns null for a stored expression that does not compile, which the proxy treats as matching. */
function regexOf(owner: AnyConditions, pattern: string): Regex | null {
  return regexes
    .getOrInsertComputed(owner, () => new Map())
    .getOrInsertComputed(pattern, () => (regexError(pattern) === null ? new Regex(pattern) : null));
}

const familyOf = (ip: string) => (ip.includes(':') ? 'ipv6' : 'ipv4');
const queryOf = ({ query }: ExampleRequest): string => new URLSearchParams(query).toString();

function networkList(cidrs: readonly string[]): BlockList {
  const list = new BlockList();
  for (const [ip = '', bits] of cidrs.map((cidr) => cidr.split('/'))) {
    if (bits === undefined) list.addAddress(ip, familyOf(ip));
    else list.addSubnet(ip, Number(bits), familyOf(ip));
  }
  return list;
}

/** Returns the URL, with anything else that the request needs: `POST http://shop.test/admin from 10.0.0.0`. */
export function exampleText(request: ExampleRequest, protocol: string, port: number): string {
  const { host, method, clientIp, header, cookie } = request;
  if (!protocol.startsWith('http')) return `${protocol}://${host}:${port}`;
  const path = request.path.replace(/[^!-~]|[?#]/g, (byte) => `%${Buffer.from(byte, 'latin1').toString('hex')}`);
  const query = queryOf(request);
  return [
    ...(method === 'GET' ? [] : [method]),
    `${protocol}://${host}${port === (protocol === 'http' ? 80 : 443) ? '' : `:${port}`}${path}${query && `?${query}`}`,
    ...(clientIp === ANY_CLIENT ? [] : [`from ${clientIp}`]),
    // The values are left out, because they are often keys, and warnings end up in the logs of pipelines.
    ...Object.keys(header).map((name) => `with header ${name}`),
    ...Object.keys(cookie).map((name) => `with cookie ${name}`),
  ].join(' ');
}
