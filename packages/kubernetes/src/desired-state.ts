/** Runs the translators, and reduces their results to the differences from what was last sent to the reconciler. */
import { isDeepStrictEqual } from 'node:util';
import type { Endpoint, Outcome, Resource, Update } from '@flotilla/controlplane/provider';
import { errorText } from '@flotilla/shared';
import { type Change, keyOf } from './cache.ts';
import { KindNeeded, requireOwnKinds } from './denied-kinds.ts';
import { type HostOwners, hostResources } from './host-owners.ts';
import { inheritedEndpoints } from './inherited-pools.ts';
import { LastValid } from './last-valid.ts';
import { withStatusOwners } from './migrations/host-owners.ts';
import type { IndexedObjects } from './services/endpoints.ts';
import type { EndpointSource, ObjectUpdate, Translation, Translator, TranslatorOptions } from './translator.ts';

export interface Translators {
  /** By what they translate, such as `Services`. If two produce the same resource, the first one's is used. */
  readonly translators: Readonly<Record<string, Translator>>;
  readonly endpointsOf: (
    source: EndpointSource,
    objects: IndexedObjects,
    options: TranslatorOptions,
  ) => readonly Endpoint[];
}

const idOf = ({ kind, name }: Pick<Resource, 'kind' | 'name'>): string => `${kind} ${name}`;

export class DesiredState {
  readonly #code: Translators;
  readonly #objects: IndexedObjects;
  readonly #options: TranslatorOptions;
  /** The last result of each translator. It stays in use while the translator throws. */
  readonly #translations = new Map<string, Translation>();
  readonly #errors = new Map<string, string>();
  readonly #lastValid = new LastValid();
  #sources = new Map<string, EndpointSource[]>();
  /** The Service of each source, as it was translated. */
  #services = new Map<EndpointSource, object | undefined>();
  #sent: Map<string, Resource> | null = null;
  #owners: HostOwners;

  /** `owners` are those that earlier leaders have stored. */
  constructor(code: Translators, objects: IndexedObjects, options: TranslatorOptions, owners: HostOwners = []) {
    this.#owners = owners;
    this.#code = code;
    this.#objects = objects;
    this.#options = options;
  }

  get error(): string | null {
    return this.#errors.values().next().value ?? null;
  }

  /** Translates all objects. Returns null if nothing has changed. While the first result is incomplete, only endpoints change. */
  translate(): Update | null {
    this.#errors.clear();
    if (this.#sent === null) this.#owners = withStatusOwners(this.#owners, this.#objects, this.#options.controllerName);
    const options = this.#sent === null ? this.#options : { ...this.#options, inherited: undefined };
    this.#attempt('references', () => requireOwnKinds(this.#objects, options));
    const objects = this.#lastValid.view(this.#objects);
    for (const [name, translator] of Object.entries(this.#code.translators))
      this.#attempt(name, () => this.#translations.set(name, translator(objects, options, this.#owners)));
    const translations = Object.keys(this.#code.translators).flatMap((name) => this.#translations.get(name) ?? []);
    const sources = translations.flatMap(({ endpointSources }) => endpointSources);
    this.#sources = Map.groupBy(sources, ({ namespace, service }) => keyOf(namespace, service));
    this.#services = new Map(sources.map((source) => [source, this.#serviceOf(source)]));
    const next = new Map<string, Resource>();
    for (const resource of [...translations.flatMap(({ resources }) => resources), ...this.#endpoints(sources)])
      next.getOrInsert(idOf(resource), resource);
    const sent = this.#sent;
    if (this.#isWaiting) {
      const resources = this.#attempt('endpoints', () => inheritedEndpoints(this.#objects, options)) ?? [];
      return resources.length === 0 ? null : { type: 'changed', resources, removed: [] };
    }
    this.#sent = next;
    this.#owners = translations.flatMap(({ owners = [] }) => owners);
    for (const resource of hostResources(this.#owners)) next.set(idOf(resource), resource);
    if (sent === null) return { type: 'complete', resources: [...next.values()] };
    const resources = [...next].flatMap(([id, resource]) =>
      isDeepStrictEqual(sent.get(id), resource) ? [] : resource,
    );
    const removed = [...sent].flatMap(([id, { kind, name }]) => (next.has(id) ? [] : { kind, name }));
    return resources.length + removed.length === 0 ? null : { type: 'changed', resources, removed };
  }

  /** Whether a change of an EndpointSlice or a Node requires a translation. */
  isOutdatedBy(change: Change): boolean {
    return (
      this.#isWaiting || this.#translations.values().some((translation) => translation.isOutdatedBy?.(change) === true)
    );
  }

  /** Recomputes only the endpoints of the Services with these keys, or those of all Services. */
  refreshEndpoints(services: Iterable<string> = this.#sources.keys()): Update | null {
    const sent = this.#sent;
    if (sent === null) return null;
    // A changed Service waits for the next translation: with a renamed port, its source would match no endpoints.
    const sources = [...services]
      .flatMap((service) => this.#sources.get(service) ?? [])
      .filter((source) => this.#services.get(source) === this.#serviceOf(source));
    const resources = this.#endpoints(sources).filter(
      (resource) => !isDeepStrictEqual(sent.get(idOf(resource)), resource),
    );
    for (const resource of resources) sent.set(idOf(resource), resource);
    return resources.length === 0 ? null : { type: 'changed', resources, removed: [] };
  }

  /** Returns the statuses that the objects should have, except for those of translators that have failed. */
  updates(outcome: Outcome, now: string): readonly ObjectUpdate[] {
    const updates = [...this.#translations].flatMap(([name, translation]) =>
      this.#errors.has(name) ? [] : (this.#attempt(name, () => translation.updates(outcome, now)) ?? []),
    );
    return [...updates, ...this.#lastValid.updates];
  }

  get #isWaiting(): boolean {
    return this.#sent === null && this.#errors.size > 0;
  }

  #serviceOf({ namespace, service }: EndpointSource): object | undefined {
    return this.#objects.get('Service', namespace, service);
  }

  #endpoints(sources: readonly EndpointSource[]): Resource[] {
    return sources.flatMap((source): Resource | [] => {
      const key = { kind: 'endpoints', name: source.pool } as const;
      const object = `Service ${source.namespace}/${source.service}`;
      const value = this.#attempt(object, () => this.#code.endpointsOf(source, this.#objects, this.#options));
      return value === undefined ? (this.#sent?.get(idOf(key)) ?? []) : { ...key, object, value };
    });
  }

  #attempt<T>(subject: string, work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      const bug = `cannot translate ${subject}: ${errorText(error)}; please report this as a bug`;
      this.#errors.set(subject, error instanceof KindNeeded ? error.message : bug);
      return undefined;
    }
  }
}
