/** Collects the resources and warnings of one translation, without duplicates. */
import { type Resource, resourceName, type ResourceValues } from '@flotilla/controlplane/provider';
import type { HostOwner } from '../host-owners.ts';
import { type PoolRequest, servicePool } from '../services/backend.ts';
import { withSessionScopes } from '../services/sessions.ts';
import type { EndpointSource, KubernetesObject, Objects, TranslatorOptions } from '../translator.ts';
import { Refusal } from './annotations.ts';

export class Output {
  readonly objects: Objects;
  readonly resources = new Map<string, Resource>();
  readonly endpointSources = new Map<string, EndpointSource>();
  readonly owners: HostOwner[] = [];
  /** The reason of each message. */
  readonly #warnings = new Map<KubernetesObject, Map<string, string>>();
  readonly #variants = new Map<string, string>();
  readonly #options: TranslatorOptions;

  constructor(objects: Objects, options: TranslatorOptions) {
    this.objects = objects;
    this.#options = options;
  }

  /** Returns the name of the resource. */
  add(resource: Resource): string {
    this.resources.set(`${resource.kind} ${resource.name}`, resource);
    return resource.name;
  }

  /** Returns the name of the pool. All requests for one port with equal settings share it. */
  addPool(
    request: Pick<PoolRequest, 'namespace' | 'service' | 'port' | 'acceptsTargetPort'>,
    settings: ResourceValues['pool'],
  ): string {
    const key = JSON.stringify(settings);
    const variant = this.#variants.getOrInsertComputed(key, () => `ingress-${resourceName(key).split('-').at(-1)}`);
    // The scopes are not part of the name, for which earlier releases have signed cookies.
    const scoped = withSessionScopes(this.objects, this.#options, request, settings);
    const result = servicePool(this.objects, this.#options, { ...request, variant, settings: scoped });
    if (!result.ok) throw new Refusal(result.message.replace(/\.$/, ''));
    this.endpointSources.set(result.pool.name, result.endpointSource);
    return this.add(result.pool);
  }

  warn(object: KubernetesObject, reason: string, message: string): void {
    this.#warnings.set(object, (this.#warnings.get(object) ?? new Map<string, string>()).set(message, reason));
  }

  warningsOf(object: KubernetesObject): { reason: string; message: string }[] {
    return Array.from(this.#warnings.get(object) ?? [], ([message, reason]) => ({ reason, message }));
  }
}

export const labelOf = ({ metadata }: KubernetesObject): string => `Ingress ${metadata.namespace}/${metadata.name}`;
