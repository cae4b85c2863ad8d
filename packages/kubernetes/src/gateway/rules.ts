/** Translates the rules of a route into Flotilla routes that still lack their host name. */
import { isDeepStrictEqual } from 'node:util';
import type { RouteInput } from '@flotilla/controlplane/provider';
import type { FilterInput } from '@flotilla/shared';
import { FILTERS_MAX_COUNT, validateConfig } from '@flotilla/shared/schema';
import { unknownIn } from '../known-fields.ts';
import type { Parent } from './attachment.ts';
import { extensionOf, filtersOf, type Resolver, rewriteOf, type RuleFilters } from './filters.ts';
import { timeoutsOf, translateFilters, withRedirect } from './filters.ts';
import { type Match, translateMatch } from './matches.ts';
import { type BackendUser, EMPTY_POOL, type References } from './references.ts';
import { retryDifferences, retryOf } from './retry.ts';
import { PARENT, ROUTE, RULE, TLS_RULE } from './shapes.ts';
import type { Filter, Problem, Redirect, RouteKind, Rule } from './types.ts';
import { splitOf } from './weights.ts';

export interface Entry {
  /** The positions of the rule and of its match, as a sort key. */
  readonly position: string;
  readonly rank: string;
  readonly route: RouteInput;
  /** The location depends on the listener, so it is added for each. */
  readonly redirect?: Redirect;
}

export interface Rules {
  readonly entries: readonly Entry[];
  readonly unresolved: Problem | null;
  /** One message for each rule that is not served. */
  readonly invalid: readonly string[];
  /** One message for each setting of a served rule that does not apply as it is written. */
  readonly differences: readonly string[];
  readonly hasValidRule: boolean;
}

/** What a rule means regardless of other objects. */
interface CheckedRule {
  readonly matches: readonly Match[];
  readonly filters: RuleFilters;
  /** The names of the RouteFilters that the rule and its backends refer to. */
  readonly extensions: readonly string[];
  readonly redirect: Redirect | undefined;
  /** The status of requests that cannot be served. */
  readonly status: number;
  readonly error: string | null;
  /** Whether the rule has a RouteFilter, an unknown part, or a filter that cannot be applied. Each may have been meant to restrict access. */
  readonly isRestricted: boolean;
}

interface Share {
  readonly weight: number;
  /** The filters for only this backend. */
  readonly filters: readonly Filter[];
}

const NO_FILTERS: RuleFilters = { common: [], byBackend: [] };
/** RouteFilters and backends are checked separately. */
const PLACEHOLDERS: Resolver = { poolOf: () => 'pool', extension: () => [] };
const INVALID_BACKEND = 'The route has no valid backend.\n';
const INVALID_RULE = 'The route is invalid.\n';
const DEFAULT_RULES: readonly Rule[] = [{}];

/** Compiling expressions and validating is too slow to repeat for all routes after each change. */
const checkedRules = new WeakMap<Rule, CheckedRule>();

export function translateRules({ route, reference }: Parent, user: BackendUser, references: References): Rules {
  const { kind } = user;
  const problems: Problem[] = [];
  const poolOf: Resolver['poolOf'] = (backend, copy, retry) => {
    const result = references.backend(user, backend, copy, retry);
    if (typeof result === 'string') return result;
    problems.push(result);
    return null;
  };
  const resolve = (name: string): readonly FilterInput[] | null => {
    const result = references.extension(user, name);
    if (!('reason' in result)) return result;
    problems.push(result);
    return null;
  };
  const resolver: Resolver = { poolOf, extension: (name) => resolve(name) ?? [] };
  const rules = route.spec.rules ?? DEFAULT_RULES;
  const unknown = unknownIn(route.spec, ROUTE, 'spec') ?? unknownIn(reference, PARENT, 'spec.parentRefs[]');
  const invalid: string[] = [];
  const differences: string[] = [];
  const entries = rules.flatMap((rule, index): Entry[] => {
    const position = (match: number): string => `${String(index).padStart(2, '0')}.${String(match).padStart(2, '0')}`;
    if (kind === 'TLSRoute') {
      const weights = weightsOf(sharesOf(rule, NO_FILTERS, resolver));
      const error = unknown ?? unknownIn(rule, TLS_RULE);
      if (error !== null) invalid.push(`rules[${index}]: ${error}`);
      const action = weights.size > 0 && error === null ? splitOf(weights) : { pool: EMPTY_POOL };
      return [{ position: position(0), rank: '0', route: action }];
    }
    const checked = checkedRules.getOrInsertComputed(rule, () => checkRule(kind, rule));
    const { matches, redirect, status } = checked;
    const isRestricted = checked.isRestricted || unknown !== null;
    const isResolved = !checked.extensions.map(resolve).includes(null);
    const shares = sharesOf(rule, checked.filters, resolver);
    const wanted = checked.error === null && isResolved ? actionOf(rule, checked, shares, resolver) : null;
    const isTooLong = (wanted?.filters?.length ?? 0) > FILTERS_MAX_COUNT;
    const error = unknown ?? (isTooLong ? `has more than ${FILTERS_MAX_COUNT} filters` : checked.error);
    if (error !== null) invalid.push(`rules[${index}]: ${error}`);
    const isServed = wanted !== null && error === null;
    if (isServed) differences.push(...retryDifferences(rule).map((text) => `In rules[${index}].retry, ${text}.`));
    const action = isServed ? wanted : { respond: { status, body: INVALID_RULE } };
    return matches.flatMap(({ conditions, rank, error: matchError }, at) => {
      // Without its invalid expression, a match includes more requests. Only a restriction justifies failing them.
      if (matchError !== null && !isRestricted) return [];
      const entry = { position: position(at), rank, route: { match: conditions, ...action } };
      return isServed && redirect !== undefined ? { ...entry, redirect } : entry;
    });
  });
  const hasValidRule = invalid.length === 0 || invalid.length < rules.length;
  return { entries, unresolved: problems[0] ?? null, invalid, differences, hasValidRule };
}

/** Returns the backends with a positive weight, by pool. Invalid backends count as `EMPTY_POOL`. */
function sharesOf(rule: Rule, { byBackend }: RuleFilters, resolver: Resolver): Map<string, Share> {
  const { backendRefs = [] } = rule;
  const retry = retryOf(rule);
  const shares = new Map<string, Share>();
  for (const [at, backend] of backendRefs.entries()) {
    const { weight = 1 } = backend;
    const filters = byBackend[at] ?? [];
    let pool = resolver.poolOf(backend, 0, retry) ?? EMPTY_POOL;
    if (weight === 0) continue;
    // Filters are selected by the pool, so a Service needs another pool for other filters.
    if (pool !== EMPTY_POOL && !isDeepStrictEqual(shares.get(pool)?.filters ?? filters, filters))
      pool = resolver.poolOf(backend, at, retry) ?? EMPTY_POOL;
    shares.set(pool, { weight: (shares.get(pool)?.weight ?? 0) + weight, filters });
  }
  return shares;
}

const weightsOf = (shares: ReadonlyMap<string, Share>): Map<string, number> =>
  new Map(Array.from(shares, ([pool, { weight }]) => [pool, weight]));

function actionOf(
  rule: Rule,
  checked: Pick<CheckedRule, 'filters' | 'redirect' | 'status'>,
  shares: ReadonlyMap<string, Share>,
  resolver: Resolver,
): RouteInput {
  const { common } = checked.filters;
  const translated = translateFilters(common, resolver);
  const withFilters = (filters: FilterInput[]) => (filters.length > 0 ? { filters } : {});
  if (checked.redirect !== undefined) return withFilters(translated);
  const failure = { status: checked.status, body: INVALID_BACKEND };
  const valid = new Map(shares);
  valid.delete(EMPTY_POOL);
  if (valid.size === 0) return { respond: failure, ...withFilters(translated) };
  const ratio = (shares.get(EMPTY_POOL)?.weight ?? 0) / shares.values().reduce((sum, { weight }) => sum + weight, 0);
  if (ratio > 0) translated.push({ type: 'deny', ratio, ...failure });
  for (const [forPool, { filters }] of valid)
    translated.push(...translateFilters(filters, resolver).map((filter) => ({ ...filter, forPool })));
  return { ...splitOf(weightsOf(valid)), ...rewriteOf(common), ...timeoutsOf(rule), ...withFilters(translated) };
}

/** A backend with the weight 0 gets no requests, so its other fields concern none. */
function unknownOfRule(rule: Rule, matches: readonly Match[]): string | undefined {
  const backendRefs = rule.backendRefs?.map((backend) => (backend.weight === 0 ? {} : backend));
  return unknownIn({ ...rule, backendRefs }, RULE) ?? matches.find(({ unknown }) => unknown !== undefined)?.unknown;
}

function checkRule(kind: RouteKind, rule: Rule): CheckedRule {
  const matches = (rule.matches?.length ? rule.matches : [{}]).map((match) => checkMatch(translateMatch(kind, match)));
  const given = filtersOf(rule);
  const filters = typeof given === 'string' ? given : (unknownOfRule(rule, matches) ?? given);
  // The specification requires UNAVAILABLE for gRPC, which is how its clients report status 503.
  const status = kind === 'GRPCRoute' ? 503 : 500;
  if (typeof filters === 'string')
    return {
      matches,
      filters: NO_FILTERS,
      extensions: [],
      redirect: undefined,
      status,
      error: filters,
      isRestricted: true,
    };
  const all = [...filters.common, ...filters.byBackend.flat()];
  const extensions = all.flatMap((filter) => extensionOf(filter) ?? []);
  const redirect = all.find(({ requestRedirect }) => requestRedirect !== undefined)?.requestRedirect;
  let error = matches.find((match) => match.error !== null)?.error ?? null;
  if (error === null && all.length > 0) {
    const shares = new Map([['pool', { weight: 1, filters: filters.byBackend.flat() }]]);
    const action = actionOf(rule, { filters, redirect, status }, shares, PLACEHOLDERS);
    const routes = matches.map(({ conditions }) => {
      const route = { match: conditions, ...action };
      return redirect === undefined ? route : withRedirect(route, redirect, { port: 65_535, protocol: 'HTTPS' });
    });
    error = validationError(routes);
  }
  return { matches, filters, extensions, redirect, status, error, isRestricted: extensions.length > 0 };
}

/** The CRDs allow header values that Flotilla does not. Their limits for paths and methods are at least as strict. */
function checkMatch(match: Match): Match {
  const { header, query, ...others } = match.conditions;
  if (match.error !== null || (header ?? query) === undefined) return match;
  const error = validationError([{ match: match.conditions, pool: 'pool' }]);
  return error === null ? match : { ...match, conditions: others, error };
}

/** The cluster would drop an invalid route, and its requests would then reach a less specific one. */
function validationError(routes: readonly RouteInput[]): string | null {
  const result = validateConfig({
    listeners: [{ name: 'listener', port: 80, protocol: 'http', routes }],
    pools: [{ name: 'pool' }],
  });
  const [error] = result.ok ? [] : result.errors;
  if (error === undefined) return null;
  return `${error.path.replace(/^listeners\[0]\.routes\[\d+]\.(filters\[\d+]\.)?/, '')}: ${error.message}`;
}
