/** Holds the last known objects of all kinds, and records what has changed since they were last translated. */
import { isDeepStrictEqual } from 'node:util';
import type { Sink } from './client/reflector.ts';
import { KINDS } from './kinds.ts';
import type { IndexedObjects } from './services/endpoints.ts';
import type { Kind, KubernetesObject } from './translator.ts';

/** Nothing is written to these kinds, so a change of only their `resourceVersion` can be ignored. */
const READ_ONLY = new Set<Kind>(['EndpointSlice', 'Node', 'Namespace', 'Secret', 'ConfigMap']);
const SERVICE_LABEL = 'kubernetes.io/service-name';

export const keyOf = (namespace: string | undefined, name: string): string => `${namespace ?? ''}/${name}`;
const keyOfObject = ({ metadata }: KubernetesObject): string => keyOf(metadata.namespace, metadata.name);
const unversioned = (object: KubernetesObject): object => ({
  ...object,
  metadata: { ...object.metadata, resourceVersion: '' },
});
const withoutStatus = (object: KubernetesObject): object => ({ ...unversioned(object), status: null });

export type Change =
  /** `status` means that nothing else of the object has changed. */
  | { readonly type: 'objects' | 'status' | 'nodes' | 'error' }
  | { readonly type: 'denied'; readonly kind: Kind }
  /** `service` is the key of the Service that the slice belongs to. */
  | { readonly type: 'slice'; readonly service: string };

interface Table {
  readonly objects: Map<string, KubernetesObject>;
  list: readonly KubernetesObject[] | null;
  /** Undefined until the kind has been listed. */
  api?: string | null;
  isDenied?: boolean;
  error: string | null;
}

export class Cache implements IndexedObjects {
  readonly #tables = new Map<Kind, Table>();
  readonly #slices = new Map<string, Map<string, KubernetesObject>>();
  readonly #onChange: (change: Change) => void;

  constructor(onChange: (change: Change) => void) {
    this.#onChange = onChange;
  }

  get isComplete(): boolean {
    return KINDS.every((kind) => this.#table(kind).api !== undefined);
  }

  /** Why some objects may be stale, or null. */
  get error(): string | null {
    for (const [kind, { error, isDenied, objects }] of this.#tables) {
      const reason = error ?? (isDenied && objects.size > 0 ? 'the permission to list them is missing' : null);
      if (reason !== null) return `cannot watch ${kind} objects: ${reason}`;
    }
    return null;
  }

  isDenied(kind: Kind): boolean {
    return this.#table(kind).isDenied === true;
  }

  /** The path of the API version from which the kind was listed. */
  apiOf(kind: Kind): string {
    return this.#table(kind).api ?? '';
  }

  /** Sorts the objects, so that every leader translates them in the same order. */
  list<T extends KubernetesObject>(kind: Kind): readonly T[] {
    const table = this.#table(kind);
    table.list ??= sorted(table.objects);
    return table.list as readonly T[];
  }

  get<T extends KubernetesObject>(kind: Kind, namespace: string | undefined, name: string): T | undefined {
    return this.#table(kind).objects.get(keyOf(namespace, name)) as T | undefined;
  }

  slicesOf<T extends KubernetesObject>(namespace: string, service: string): readonly T[] {
    return sorted(this.#slices.get(keyOf(namespace, service)) ?? new Map()) as readonly T[];
  }

  sink(kind: Kind): Sink {
    const table = this.#table(kind);
    return {
      put: (object) => this.#set(kind, keyOfObject(object), object),
      remove: (object) => this.#set(kind, keyOfObject(object), undefined),
      replace: (objects, api) => {
        const listed = new Map(objects.map((object) => [keyOfObject(object), object]));
        for (const key of table.objects.keys()) if (!listed.has(key)) this.#set(kind, key, undefined);
        for (const [key, object] of listed) this.#set(kind, key, object);
        if (table.api === api && !table.isDenied) return;
        table.api = api;
        table.isDenied = false;
        this.#onChange({ type: 'objects' });
      },
      deny: () => {
        if (table.isDenied) return;
        table.api ??= null;
        table.isDenied = true;
        this.#onChange({ type: 'denied', kind });
        this.#onChange({ type: 'objects' });
      },
      setError: (message) => {
        if (table.error === message) return;
        table.error = message;
        this.#onChange({ type: 'error' });
      },
    };
  }

  #table(kind: Kind): Table {
    return this.#tables.getOrInsertComputed(kind, () => ({ objects: new Map(), list: null, error: null }));
  }

  #set(kind: Kind, key: string, object: KubernetesObject | undefined): void {
    const table = this.#table(kind);
    const previous = table.objects.get(key);
    const comparable = (version: KubernetesObject | undefined): unknown =>
      version !== undefined && READ_ONLY.has(kind) ? unversioned(version) : version;
    if (isDeepStrictEqual(comparable(previous), comparable(object))) return;
    if (object === undefined) table.objects.delete(key);
    else table.objects.set(key, object);
    table.list = null;
    if (kind === 'Node') return this.#onChange({ type: 'nodes' });
    if (kind !== 'EndpointSlice') {
      // The endpoints of a changed Service are not refreshed until the next translation, so that must not be delayed.
      const isStatus =
        kind !== 'Service' && previous && object && isDeepStrictEqual(withoutStatus(previous), withoutStatus(object));
      return this.#onChange({ type: isStatus ? 'status' : 'objects' });
    }
    if (previous !== undefined) this.#indexSlice(previous, false);
    if (object !== undefined) this.#indexSlice(object, true);
  }

  #indexSlice(slice: KubernetesObject, isPresent: boolean): void {
    const { namespace, name, labels } = slice.metadata;
    const service = keyOf(namespace, labels?.[SERVICE_LABEL] ?? '');
    const slices = this.#slices.getOrInsertComputed(service, () => new Map());
    if (isPresent) slices.set(name, slice);
    else slices.delete(name);
    if (slices.size === 0) this.#slices.delete(service);
    this.#onChange({ type: 'slice', service });
  }
}

const sorted = (objects: ReadonlyMap<string, KubernetesObject>): readonly KubernetesObject[] =>
  [...objects].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, object]) => object);
