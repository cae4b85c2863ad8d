/** Resolves references to Services and Secrets, checks ReferenceGrants, and collects the pools that are used. */
import { type Resource, resourceName } from '@flotilla/controlplane/provider';
import type { FilterInput } from '@flotilla/shared';
import { portOf, type PoolRequest, servicePool, type ServicePool } from '../services/backend.ts';
import type { Service } from '../services/types.ts';
import type { EndpointSource, Objects, TranslatorOptions } from '../translator.ts';
import { KindNeeded } from '../denied-kinds.ts';
import { unknownIn } from '../known-fields.ts';
import { BackendTlsPolicies, type CheckedPolicy, deniedMessage } from './backend-tls.ts';
import { type PoolRetry, retryVariant } from './retry.ts';
import { RouteFilters } from './route-filters.ts';
import { REFERENCE_GRANT } from './shapes.ts';
import { tlsSecret, type TlsSecret } from './tls-secret.ts';
import {
  type BackendReference,
  type Gateway,
  GROUP,
  keyOf,
  namespaceOf,
  type Problem,
  type Reference,
  type ReferenceGrant,
  type RouteKind,
} from './types.ts';

export type Certificate = Extract<TlsSecret, { readonly ok: true }>;

/** A pool without backends. Routes of TLS listeners use it to close connections. */
export const EMPTY_POOL = resourceName('gateway', 'no-backends');

/** A route on one Gateway. */
export interface BackendUser {
  readonly kind: RouteKind;
  readonly namespace: string;
  readonly gateway: Gateway;
  /** Whether the client's own TLS connection is forwarded, to which no BackendTLSPolicy applies. */
  readonly passesThrough: boolean;
}

const NO_TLS: CheckedPolicy['tls'] = {};

type UsedPool = Extract<ServicePool, { readonly ok: true }> & { readonly policy: CheckedPolicy | undefined };

export class References {
  readonly policies: BackendTlsPolicies;
  readonly filters: RouteFilters;
  /** The Gateways for which each Service has been resolved, by its `namespace/name`. */
  readonly users = new Map<string, Set<Gateway>>();
  readonly #objects: Objects;
  readonly #options: TranslatorOptions;
  readonly #grants: ReadonlyMap<string, readonly ReferenceGrant[]>;
  readonly #byPort = new Map<string, string | Problem>();
  readonly #byName = new Map<string, UsedPool>();

  constructor(objects: Objects, options: TranslatorOptions) {
    this.#objects = objects;
    this.#options = options;
    this.policies = new BackendTlsPolicies(objects);
    this.filters = new RouteFilters(objects, options, (request) =>
      this.#pool({ kind: 'HTTPRoute', passesThrough: false }, request),
    );
    this.#grants = Map.groupBy(objects.list<ReferenceGrant>('ReferenceGrant'), namespaceOf);
  }

  /** Returns the name of the pool. Each `copy` is another pool, for a rule that has one Service with different filters. */
  backend(user: BackendUser, reference: BackendReference, copy = 0, retry?: PoolRetry): string | Problem {
    const { namespace = user.namespace, name, port = 0 } = reference;
    if (!isCoreKind(reference, 'Service'))
      return { reason: 'InvalidKind', message: `The backend ${name} must be a Service.` };
    const refusal = this.#refusal(user, { kind: 'Service', namespace, name });
    if (refusal !== null) return refusal;
    this.users.getOrInsertComputed(`${namespace}/${name}`, () => new Set()).add(user.gateway);
    const variant = (copy === 0 ? '' : `-${copy}`) + retryVariant(retry);
    return this.#byPort.getOrInsertComputed(
      `${user.kind} ${user.passesThrough} ${namespace}/${name}:${port} ${variant}`,
      () => this.#pool(user, { namespace, service: name, port, variant, ...(retry && { settings: { retry } }) }),
    );
  }

  /** Returns the filters of a RouteFilter in the route's namespace. */
  extension({ namespace, gateway }: BackendUser, name: string): readonly FilterInput[] | Problem {
    const { filters, problem, services } = this.filters.use(namespace, name);
    for (const service of services) this.users.getOrInsertComputed(service, () => new Set()).add(gateway);
    return problem ?? filters;
  }

  certificate(from: string, reference: Reference): Certificate | Problem {
    const { namespace = from, name } = reference;
    if (!isCoreKind(reference, 'Secret'))
      return { reason: 'InvalidCertificateRef', message: `The certificate ${name} must be a Secret.` };
    const refusal = this.#refusal({ kind: 'Gateway', namespace: from }, { kind: 'Secret', namespace, name });
    if (refusal !== null) return refusal;
    const secret = tlsSecret(this.#objects, namespace, name, 'gateway');
    return secret.ok ? secret : { reason: 'InvalidCertificateRef', message: `${secret.reason}.` };
  }

  /** Returns the resources for names that `backend` has returned, and for `EMPTY_POOL`. */
  pools(names: ReadonlySet<string>): { resources: Resource[]; endpointSources: EndpointSource[] } {
    const used = [...names].flatMap((name) => this.#byName.get(name) ?? []);
    const resources = [...new Set(used.flatMap(({ policy, pool }) => [...(policy?.resources ?? []), pool]))];
    if (names.has(EMPTY_POOL))
      resources.push({ kind: 'pool', name: EMPTY_POOL, object: 'Gateways', value: { health: { protocol: 'none' } } });
    return { resources, endpointSources: used.map(({ endpointSource }) => endpointSource) };
  }

  /** A backend that a policy covers, or might cover, is never reached in plain text. */
  #pool({ kind, passesThrough }: Pick<BackendUser, 'kind' | 'passesThrough'>, request: PoolRequest): string | Problem {
    const key = `${request.namespace}/${request.service}`;
    const service = this.#objects.get<Service>('Service', request.namespace, request.service);
    const port = service && portOf(service, request);
    const policy = passesThrough ? undefined : this.policies.ofPort(key, port?.name);
    const usesHttp2 = kind === 'GRPCRoute' || (kind === 'HTTPRoute' && port?.appProtocol === 'kubernetes.io/h2c');
    const plain: PoolRequest['settings'] = kind === 'GRPCRoute' ? { upstream: { protocol: 'h2c' } } : {};
    const poolWith = (tls: CheckedPolicy['tls'] | undefined): ServicePool =>
      servicePool(this.#objects, this.#options, {
        ...request,
        variant: (tls === undefined ? kind : `${kind}-tls`) + (request.variant ?? ''),
        settings: {
          ...request.settings,
          ...(tls === undefined ? plain : { upstream: { protocol: usesHttp2 ? 'h2' : 'http1', tls } }),
        },
      });
    const result = poolWith(policy?.tls);
    if (!result.ok) return { reason: 'BackendNotFound', message: result.message };

    const lacking = policy === undefined ? 'BackendTLSPolicy' : policy.unresolved && 'ConfigMap';
    if (!passesThrough && lacking && this.#objects.isDenied?.(lacking)) {
      const secure = poolWith(NO_TLS);
      if (secure.ok && this.#options.inherited?.has(secure.pool.name)) throw new KindNeeded(lacking);
    }

    const refuse = (why: string): Problem => ({ reason: 'UnsupportedProtocol', message: `Service ${key} ${why}` });
    if (policy !== undefined) {
      const problem = policy.notAccepted ?? policy.unresolved;
      // The details are left out, because the route can be in another namespace.
      if (problem !== null) return refuse(`has the invalid BackendTLSPolicy ${keyOf(policy.object)}. See its status.`);
    } else if (!passesThrough) {
      const { namespace, service: name, portName } = result.endpointSource;
      if (this.policies.ofPort(`${namespace}/${name}`, portName) !== undefined)
        return refuse('names a Service that has a BackendTLSPolicy. Give it a policy too.');
      const misdirected = this.#misdirected(request) ?? this.#misdirected(result.endpointSource);
      if (misdirected !== undefined)
        return refuse(
          `lacks the port that BackendTLSPolicy ${keyOf(misdirected.object)} names. Correct its sectionName.`,
        );
      if (this.#objects.isDenied?.('BackendTLSPolicy') && !this.#options.plainPools?.has(result.pool.name))
        return refuse(`may need TLS, but ${deniedMessage('backendtlspolicies')}`);
    }
    this.#byName.set(result.pool.name, { ...result, policy });
    return result.pool.name;
  }

  #misdirected({ namespace, service }: Pick<PoolRequest, 'namespace' | 'service'>): CheckedPolicy | undefined {
    const ports = this.#objects.get<Service>('Service', namespace, service)?.spec?.ports ?? [];
    return this.policies.misdirected(
      `${namespace}/${service}`,
      ports.map(({ name }) => name),
    );
  }

  /** Callers check this before they look the object up, so that a status does not reveal whether it exists. */
  #refusal(
    from: { readonly kind: string; readonly namespace: string },
    to: { readonly kind: string; readonly namespace: string; readonly name: string },
  ): Problem | null {
    if (from.namespace === to.namespace) return null;
    const grants = (this.#grants.get(to.namespace) ?? []).filter(
      ({ spec }) =>
        spec.from.some((it) => it.group === GROUP && it.kind === from.kind && it.namespace === from.namespace) &&
        spec.to.some((it) => it.group === '' && it.kind === to.kind && (it.name ?? to.name) === to.name),
    );
    const unknown = grants.map(({ spec }) => unknownIn(spec, REFERENCE_GRANT, 'spec'));
    if (unknown.includes(null)) return null;
    const advice =
      grants.length === 0
        ? `Create a ReferenceGrant there for ${from.kind}s in ${from.namespace}.`
        : `In its ReferenceGrant, ${unknown[0]}. Remove it.`;
    const message = `${to.kind} ${to.namespace}/${to.name} is in another namespace. ${advice}`;
    return { reason: 'RefNotPermitted', message };
  }
}

function isCoreKind({ group = '', kind }: Reference, expected: string): boolean {
  return group === '' && (kind ?? expected) === expected;
}
