/** Validates the `spec` of a RouteFilter, and confines its filters to their namespace. It reads no other objects. */
import { hash } from 'node:crypto';
import { resourceName } from '@flotilla/controlplane/provider';
import { type FilterInput, isObject, LEVEL_OF } from '@flotilla/shared';
import { addedLogins, findUndecidedLogins, namesUsedBy, validateConfig } from '@flotilla/shared/schema';
import {
  changesOnlyResponses,
  describeErrors,
  type OwnObject,
  type Reading,
  readSpec,
  type Spec,
} from '../own-specs.ts';
import { namespaceOf } from './types.ts';

export type RouteFilter = OwnObject;

export interface SecretUse {
  readonly path: string;
  readonly secret: string;
  readonly key: string;
  /** The name of the resource that the filter refers to. */
  readonly resource: string;
}

export interface CheckedSpec {
  /** The `pool` of a `forward-auth` filter still names a Service. */
  readonly filters: readonly FilterInput[];
  readonly secrets: readonly SecretUse[];
}

/**
 * The permitted types, with the key of the Secret that each of their fields reads. The keys are fixed, so that the cache
 * can drop all others, and so that a filter cannot send a private key to a server.
 */
const TYPES = new Map<unknown, Readonly<Record<string, string>>>([
  ['basic-auth', { users: 'auth' }],
  ['compress', {}],
  ['cors', {}],
  ['deny', {}],
  ['forward-auth', {}],
  ['headers', {}],
  ['jwt', { keySecret: 'jwt-keys' }],
  ['oidc', { clientSecret: 'client-secret', sessionSecret: 'session-secret' }],
  ['rate-limit', {}],
]);
const RESERVED_FIELDS = ['forPool', 'tenant'];
const SERVICE_PORT = /^[a-z\d-]{1,63}:[a-z\d-]{1,63}$/;
const PLACEHOLDER_POOL = 'pool';
const LIMIT_NAME_MAX_CHARS = 46;
const LIMIT_HASH_CHARS = 16;

/** `level` is the cluster's feature level. */
export function readFilters(object: RouteFilter, level: number): Reading<CheckedSpec> {
  const check = (spec: Spec): CheckedSpec | string => {
    const checked = checkSpec(spec, object);
    if (typeof checked === 'string' || level < LEVEL_OF.loginDecisions || isAccepted(object)) return checked;
    const errors = addedLogins(spec, () => findUndecidedLogins(object.status?.lastValidSpec));
    return errors.length > 0 ? describeErrors(errors) : checked;
  };
  return readSpec(object, { kind: 'route', check, accessOf });
}

/**
 * Whether the status shows that the current spec has been accepted. This reads the condition, because the status of an
 * accepted object does not always include a copy of the spec in `lastValidSpec`.
 */
function isAccepted({ metadata, status }: RouteFilter): boolean {
  const [accepted] = status?.conditions ?? [];
  return accepted?.status === 'True' && accepted.observedGeneration === metadata.generation;
}

/** Returns the parts of a spec that may decide about access. A rate limit must exist, but may keep its old values. */
function accessOf(spec: Spec): Spec {
  if (!Array.isArray(spec['filters'])) return spec;
  const filters = (spec['filters'] as unknown[])
    .filter((it) => !changesOnlyResponses(it))
    .map((it) => (isObject(it) && it['type'] === 'rate-limit' ? it['type'] : it));
  return { ...spec, filters };
}

function checkSpec({ filters: given, ...others }: Spec, object: RouteFilter): CheckedSpec | string {
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) return `spec.${unknown}: is not a known field`;
  if (!Array.isArray(given)) return 'spec.filters: must be a list of filters';

  const secrets: SecretUse[] = [];
  const filters: FilterInput[] = [];
  for (const [at, filter] of given.entries()) {
    const path = `spec.filters[${at}]`;
    const keys = isObject(filter) ? TYPES.get(filter['type']) : undefined;
    if (keys === undefined) return `${path}.type: must be one of ${[...TYPES.keys()].join(', ')}`;
    const reserved = RESERVED_FIELDS.find((field) => field in filter);
    if (reserved !== undefined) return `${path}.${reserved}: is set by Flotilla; remove it`;
    if (filter.type === 'forward-auth' && !(typeof filter.pool === 'string' && SERVICE_PORT.test(filter.pool)))
      return `${path}.pool: must be SERVICE:PORT, with a Service of this namespace`;
    const renamed = { ...filter };
    for (const [field, key] of Object.entries(keys)) {
      const secret: unknown = filter[field];
      if (typeof secret !== 'string') continue;
      renamed[field] = resourceName('route-filter', namespaceOf(object), secret, key);
      secrets.push({ path: `${path}.${field}`, secret, key, resource: renamed[field] });
    }
    filters.push(renamed);
  }
  return validationError(filters, secrets) ?? { filters: filters.map((it, at) => confine(it, object, at)), secrets };
}

/** Only the renamed secrets and the placeholder exist here, so no other field can name a resource of the cluster. */
function validationError(given: readonly FilterInput[], secrets: readonly SecretUse[]): string | null {
  const filters = given.map((it) => (namesUsedBy(it, 'pools').length > 0 ? { ...it, pool: PLACEHOLDER_POOL } : it));
  const result = validateConfig({
    listeners: [{ name: 'listener', port: 80, protocol: 'http', routes: [{ filters, pool: PLACEHOLDER_POOL }] }],
    pools: [{ name: PLACEHOLDER_POOL }],
    secrets: Array.from(new Set(secrets.map(({ resource }) => resource)), (name) => ({ name, value: name })),
  });
  return result.ok ? null : describeErrors(result.errors);
}

/** Budgets and logins are otherwise shared by all filters of the cluster that have the same name or client. */
function confine(filter: FilterInput, object: RouteFilter, position: number): FilterInput {
  const namespace = namespaceOf(object);
  if (filter.type === 'oidc') return { ...filter, tenant: resourceName(namespace) };
  if (filter.type !== 'rate-limit') return filter;
  // Clients see the name, so it does not show the namespace.
  const owner = hash('sha256', JSON.stringify([namespace, filter.name ?? [object.metadata.name, position]]));
  const name = (filter.name ?? 'default').slice(0, LIMIT_NAME_MAX_CHARS);
  return { ...filter, name: `${name}-${owner.slice(0, LIMIT_HASH_CHARS)}` };
}
