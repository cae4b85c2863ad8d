/**
 * Finds the `jwt` and `oidc` filters that do not state whom they admit. The state machine accepts them, because stored
 * ones must keep serving, so each entrance refuses those that a write would add.
 */
import type { ErrorDetail } from '../../errors.ts';
import { isObject } from '../../is-object.ts';
import { checkShape, ErrorCollector, fieldPath } from '../language/check.ts';
import { FilterSchema } from './index.ts';

export interface UndecidedLogin extends ErrorDetail {
  readonly type: string;
  /** The same for equal filters, whether or not they spell out their defaults. */
  readonly identity: string;
}

const isSet = (value: unknown): boolean => (Array.isArray(value) ? value.length > 0 : (value ?? null) !== null);

/** Returns what an unvalidated filter admits and which line it lacks, or null if it lacks none. */
function missingDecision(filter: Readonly<Record<string, unknown>>): string | null {
  if (filter['type'] === 'oidc') {
    if (isSet(filter['requiredClaims']) || filter['anyUser'] === true) return null;
    return 'admits every user of the provider; add "requiredClaims: [{ claim: NAME, values: [VALUE] }]", or "anyUser: true" if that is intended';
  }
  if (filter['type'] !== 'jwt' || !isSet(filter['jwksUrl'])) return null;
  const lacksIssuer = !isSet(filter['issuer']) && filter['anyIssuer'] !== true;
  const lacksAudience = !isSet(filter['audiences']) && filter['anyAudience'] !== true;
  if (lacksIssuer && lacksAudience)
    return 'accepts tokens of any issuer and for any application; add "issuer: URL" and "audiences: [NAME]", or "anyIssuer: true" and "anyAudience: true" if that is intended';
  if (lacksIssuer) return 'accepts tokens of any issuer; add "issuer: URL", or "anyIssuer: true" if that is intended';
  if (lacksAudience)
    return 'accepts tokens for any application; add "audiences: [NAME]", or "anyAudience: true" if that is intended';
  return null;
}

function itemsOf(owner: unknown, list: string): readonly unknown[] {
  const items = isObject(owner) ? owner[list] : undefined;
  return Array.isArray(items) ? items : [];
}

const withSortedKeys = (_key: string, value: unknown): unknown =>
  isObject(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value;

/** A filter that fails the schema counts too, because Kubernetes allows more names for secrets than the schema does. */
function identityOf(filter: unknown): string {
  const errors = new ErrorCollector();
  const complete = checkShape(FilterSchema, filter, errors);
  return JSON.stringify(errors.list.length > 0 ? filter : complete, withSortedKeys);
}

/** Takes an unvalidated document, listener, route or app. */
export function findUndecidedLogins(value: unknown): UndecidedLogin[] {
  const found: UndecidedLogin[] = [];
  const inFilters = (owner: unknown, path: string): void => {
    for (const [at, filter] of itemsOf(owner, 'filters').entries()) {
      if (!isObject(filter)) continue;
      const message = missingDecision(filter);
      if (message === null) continue;
      const type = String(filter['type']);
      found.push({ path: fieldPath(path, `filters[${at}]`), message, type, identity: identityOf(filter) });
    }
  };
  const inListener = (owner: unknown, path: string): void => {
    inFilters(owner, path);
    for (const [at, route] of itemsOf(owner, 'routes').entries()) inFilters(route, fieldPath(path, `routes[${at}]`));
  };
  inListener(value, '');
  for (const [at, listener] of itemsOf(value, 'listeners').entries()) inListener(listener, `listeners[${at}]`);
  return found;
}

/**
 * Returns an error for each undecided filter of a write, unless what the write replaces has at least as many equal ones.
 * A stored filter can therefore move, and its route can change, but it cannot be edited or copied.
 */
export function addedLogins(written: unknown, readReplaced: () => readonly UndecidedLogin[]): ErrorDetail[] {
  const found = findUndecidedLogins(written);
  if (found.length === 0) return [];
  const after = Map.groupBy(found, ({ identity }) => identity);
  const before = Map.groupBy(readReplaced(), ({ identity }) => identity);
  return found
    .filter(({ identity }) => (after.get(identity)?.length ?? 0) > (before.get(identity)?.length ?? 0))
    .map(({ path, message }) => ({ path, message }));
}
