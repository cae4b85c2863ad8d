/** Resolves the Secrets and Services of RouteFilters, and computes their statuses. */
import type { Resource } from '@flotilla/controlplane/provider';
import type { FilterInput } from '@flotilla/shared';
import { findUndecidedLogins, namesUsedBy } from '@flotilla/shared/schema';
import { describeErrors, type Reading } from '../own-specs.ts';
import { isRemote } from '../remote-host.ts';
import type { PoolRequest } from '../services/backend.ts';
import type { Objects, ObjectUpdate, TranslatorOptions } from '../translator.ts';
import { deniedMessage } from './backend-tls.ts';
import { conditionsOf, holds, type StatusContext } from './conditions.ts';
import { type CheckedSpec, readFilters, type RouteFilter, type SecretUse } from './route-filter-spec.ts';
import { keyOf, namespaceOf, type Problem } from './types.ts';
import type { Secret } from '../secret.ts';

interface Resolved {
  readonly problem: Problem | null;
  readonly filters: readonly FilterInput[];
  readonly secrets: readonly Resource[];
  /** The `namespace/name` of each authentication server. */
  readonly services: readonly string[];
}

const SESSION_KEY_MIN_CHARS = 32;
const NOTHING = { filters: [], secrets: [], services: [] };

/** Validating is too slow to repeat for all objects after each change. */
const readings = new WeakMap<RouteFilter, Reading<CheckedSpec>>();

export class RouteFilters {
  readonly #objects: Objects;
  readonly #options: TranslatorOptions;
  readonly #poolOf: (request: PoolRequest) => string | Problem;
  readonly #used = new Map<RouteFilter, Resolved>();

  constructor(objects: Objects, options: TranslatorOptions, poolOf: (request: PoolRequest) => string | Problem) {
    this.#objects = objects;
    this.#options = options;
    this.#poolOf = poolOf;
  }

  use(namespace: string, name: string): Resolved {
    const object = this.#objects.get<RouteFilter>('RouteFilter', namespace, name);
    if (object !== undefined) return this.#used.getOrInsertComputed(object, () => this.#resolve(object));
    const isDenied = this.#objects.isDenied?.('RouteFilter') === true;
    const message = isDenied ? deniedMessage('routefilters') : `RouteFilter ${namespace}/${name} does not exist.`;
    return { ...NOTHING, problem: { reason: 'FilterNotFound', message } };
  }

  /** Returns the secrets that the routes among these resources need. */
  secrets(resources: readonly Resource[]): Resource[] {
    const all = new Map(this.#used.values().flatMap(({ secrets }) => secrets.map((it) => [it.name, it] as const)));
    if (all.size === 0) return [];
    const filters = resources.flatMap((it) => (it.kind === 'route' ? (it.value.route.filters ?? []) : []));
    return [...new Set(filters.flatMap((it) => namesUsedBy(it, 'secrets')))].flatMap((name) => all.get(name) ?? []);
  }

  /** An unused object is reported once per change, so that two installations do not overwrite each other's result. */
  updates({ now, rejection }: StatusContext): ObjectUpdate[] {
    return this.#objects.list<RouteFilter>('RouteFilter').flatMap((object): ObjectUpdate[] => {
      const previous = object.status?.conditions;
      const isReported = previous?.[0]?.observedGeneration === (object.metadata.generation ?? 0);
      const resolved = this.#used.get(object) ?? (isReported ? undefined : this.#resolve(object));
      if (resolved === undefined) return [];
      const [rejected] = resolved.secrets.flatMap((secret) => {
        const reason = rejection(secret);
        return reason === undefined ? [] : invalid(object, `Flotilla rejected ${secret.object}: ${reason}`);
      });
      const { ignoredEdit, lastValidSpec } = this.#read(object);
      const problem = resolved.problem ?? rejected ?? (ignoredEdit === null ? null : invalid(object, ignoredEdit));
      const warning = describeErrors(findUndecidedLogins(lastValidSpec));
      const conditions = conditionsOf([holds('Accepted', problem, warning)], object, previous, now);
      return [{ kind: 'RouteFilter', object, status: { conditions, lastValidSpec } }];
    });
  }

  #read(object: RouteFilter): Reading<CheckedSpec> {
    return readings.getOrInsertComputed(object, () => readFilters(object, this.#options.membership?.level ?? 0));
  }

  #resolve(object: RouteFilter): Resolved {
    const refuse = (text: string): Resolved => ({ ...NOTHING, problem: invalid(object, text) });
    const spec = this.#read(object).result;
    if (typeof spec === 'string') return refuse(spec);
    const namespace = namespaceOf(object);
    const secrets: Resource[] = [];
    for (const use of spec.secrets) {
      const secret = this.#secret(namespace, use);
      if (typeof secret === 'string') return refuse(`${use.path}: ${secret}`);
      secrets.push(secret);
    }
    const filters: FilterInput[] = [];
    const services: string[] = [];
    for (const [at, filter] of spec.filters.entries()) {
      const error = this.#urlError(filter);
      if (error !== null) return refuse(`spec.filters[${at}].${error}`);
      if (filter.type !== 'forward-auth') {
        filters.push(filter);
        continue;
      }
      const [service = '', port = ''] = filter.pool.split(':');
      const pool = this.#poolOf({ namespace, service, port: /^\d+$/.test(port) ? Number(port) : port });
      services.push(`${namespace}/${service}`);
      if (typeof pool !== 'string') return { ...refuse(`spec.filters[${at}].pool: ${pool.message}`), services };
      filters.push({ ...filter, pool });
    }
    return { problem: null, filters, secrets, services };
  }

  #secret(namespace: string, { secret, key, resource }: SecretUse): Resource | string {
    const object = `Secret ${namespace}/${secret}`;
    const encoded = this.#objects.get<Secret>('Secret', namespace, secret)?.data?.[key];
    const value = Buffer.from(encoded ?? '', 'base64').toString();
    const lines = value.trim().split(/\s*\n\s*/);
    if (lines[0] === '') return `${object} does not exist, or has no key "${key}"`;
    // Bytes that are not UTF-8 would all become one character, which would weaken a key.
    if (value.includes('\ufffd')) return `the key "${key}" of ${object} must be text`;
    if (key === 'session-secret' && lines.some((line) => line.length < SESSION_KEY_MIN_CHARS))
      return `each line of the key "${key}" of ${object} needs at least ${SESSION_KEY_MIN_CHARS} random characters`;
    return { kind: 'secret', name: resource, object, value: { value } };
  }

  /** The nodes request these URLs, which can lead to any server that they reach. */
  #urlError(filter: FilterInput): string | null {
    if (filter.type !== 'oidc' && filter.type !== 'jwt') return null;
    const [field, url] = filter.type === 'oidc' ? ['issuer', filter.issuer] : ['jwksUrl', filter.jwksUrl];
    if (typeof url !== 'string') return null;
    if (!this.#options.allowsExternalNames)
      return `${field}: makes the nodes request a URL. To allow that, set kubernetesExternalNames on all Flotilla nodes`;
    if (isRemote(URL.parse(url)?.hostname.replace(/\.$/, '') ?? '')) return null;
    return `${field}: must name another machine, not a loopback or link-local address`;
  }
}

function invalid(object: RouteFilter, text: string): Problem {
  return { reason: 'InvalidFilter', message: `RouteFilter ${keyOf(object)} is invalid: ${text.replace(/\.$/, '')}.` };
}
