/**
 * Tracks what a provider wants and which of it may differ from the replicated state, and cuts that into batches. Each
 * batch takes effect by itself. Routes are therefore added from first to last and removed in reverse, so that a route
 * never exists without those that take precedence, which may restrict access.
 */
import { byCodeUnit } from '../../state/table.ts';
import { BATCH_MAX_BYTES, BATCH_MAX_COUNT, COMPARE_SLICE_MS } from './limits.ts';
import type { Batch, ResourceStore } from './resource-store.ts';
import type { ResourceKey } from './state/resources.ts';

type Kind = ResourceKey['kind'];

/** A kind comes after those that it refers to. Before a route exists, its host has an owner and its pool endpoints. */
const PUT_ORDER: readonly Kind[] = [
  'host',
  'address',
  'certificate',
  'secret',
  'pool',
  'endpoints',
  'listener',
  'route',
];
export const REMOVAL_ORDER = PUT_ORDER.toReversed();
/** Other kinds keep their order of arrival, so that a resource that changes often cannot delay the rest. */
const SORTED_KINDS: readonly Kind[] = ['address', 'route'];

function byKind<T>(create: () => T): Record<Kind, T> {
  return Object.fromEntries(PUT_ORDER.map((kind) => [kind, create()])) as Record<Kind, T>;
}

export class PendingChanges<R extends ResourceKey> {
  readonly #store: ResourceStore<R>;
  #wanted = byKind(() => new Map<string, R>());
  /** Only names are queued, so a resource that changes many times is written once, with its latest value. */
  readonly #unchecked = byKind(() => new Set<string>());
  readonly #unwanted = byKind(() => new Set<string>());
  /** The queues to sort before the next batch. */
  readonly #unsorted = new Set<Set<string>>();

  constructor(store: ResourceStore<R>) {
    this.#store = store;
  }

  replace(resources: readonly R[]): void {
    this.#wanted = byKind(() => new Map<string, R>());
    for (const kind of SORTED_KINDS) this.#unchecked[kind].clear();
    // The periodic comparison inherits this order, so it need not sort all routes each time.
    for (const [kind, group] of Map.groupBy(resources, (resource): Kind => resource.kind))
      for (const resource of SORTED_KINDS.includes(kind) ? sortedBy(group, (it) => this.#store.sortKeyOf?.(it)) : group)
        this.#wanted[kind].set(resource.name, resource);
    this.recheck();
  }

  change(resources: readonly R[], removed: readonly ResourceKey[]): void {
    for (const { kind, name } of removed) {
      this.#wanted[kind].delete(name);
      this.#enqueue(this.#unwanted[kind], name);
    }
    for (const resource of resources) {
      this.#wanted[resource.kind].set(resource.name, resource);
      this.#enqueue(this.#unchecked[resource.kind], resource.name);
    }
  }

  /** Queues every wanted and every stored resource for comparison. */
  recheck(): void {
    for (const kind of PUT_ORDER) for (const name of this.#wanted[kind].keys()) this.#unchecked[kind].add(name);
    for (const { kind, name } of this.#store.keys())
      if (!this.#wanted[kind].has(name)) this.#enqueue(this.#unwanted[kind], name);
  }

  /** Queues the additions of a failed batch again, so that later routes do not overtake them. */
  putBack({ put }: Batch<R>): void {
    for (const { kind, name } of put) this.#enqueue(this.#unchecked[kind], name);
  }

  isEmpty(mayRemove: boolean): boolean {
    return PUT_ORDER.every(
      (kind) => this.#unchecked[kind].size === 0 && (!mayRemove || this.#unwanted[kind].size === 0),
    );
  }

  /** Removals come after all additions, except in a handover. The batch may be empty if the time for comparing has run out. */
  takeBatch(mayRemove: boolean): Batch<R> {
    for (const kind of SORTED_KINDS) this.#sortQueues(kind);
    const { put, removed } = this.#withHandovers(this.#takePuts());
    if (!mayRemove || !this.isEmpty(false)) return { put, removed };
    for (const key of drain(this.#unwanted, REMOVAL_ORDER)) {
      if (!this.#wanted[key.kind].has(key.name) && this.#store.has(key)) removed.push(key);
      if (removed.length >= BATCH_MAX_COUNT) break;
    }
    return { put, removed };
  }

  #enqueue(queue: Set<string>, name: string): void {
    this.#unsorted.add(queue.add(name));
  }

  #sortQueues(kind: Kind): void {
    if (this.#unsorted.delete(this.#unchecked[kind])) {
      const resources = Array.from(this.#unchecked[kind], (name) => this.#wanted[kind].get(name));
      const sorted = sortedBy(
        resources.filter((it): it is R => it !== undefined),
        (it) => this.#store.sortKeyOf?.(it),
      );
      this.#unchecked[kind] = new Set(sorted.map(({ name }) => name));
    }
    if (this.#unsorted.delete(this.#unwanted[kind])) {
      const keys = Array.from(this.#unwanted[kind], (name) => ({ kind, name }));
      const sorted = sortedBy(keys, (key) => this.#store.orderOf?.(key));
      this.#unwanted[kind] = new Set(sorted.map(({ name }) => name).toReversed());
    }
  }

  /**
   * If a resource takes the address of an unwanted one, one command must remove that and update its listeners. Otherwise
   * the successor would get another address, or its ports would close for a moment.
   */
  #withHandovers(taken: readonly R[]): { put: R[]; removed: ResourceKey[] } {
    const put = new Set(taken);
    const removed: ResourceKey[] = [];
    for (const { from, users } of taken.flatMap((resource) => this.#store.handover?.(resource) ?? [])) {
      if (this.#wanted[from.kind].has(from.name) || !this.#store.has(from)) continue;
      this.#unwanted[from.kind].delete(from.name);
      removed.push(from);
      for (const user of users.flatMap(({ kind, name }) => this.#wanted[kind].get(name) ?? [])) put.add(user);
    }
    return { put: [...put], removed };
  }

  #takePuts(): R[] {
    const deadlineMs = performance.now() + COMPARE_SLICE_MS;
    const put: R[] = [];
    let totalBytes = 0;
    for (const { kind, name } of drain(this.#unchecked, PUT_ORDER)) {
      const resource = this.#wanted[kind].get(name);
      if (resource === undefined) continue;
      const bytes = this.#store.pendingBytes(resource);
      if (bytes > 0) put.push(resource);
      totalBytes += bytes;
      if (put.length === BATCH_MAX_COUNT || totalBytes >= BATCH_MAX_BYTES || performance.now() > deadlineMs) break;
    }
    return put;
  }
}

/** Names decide between equal sort keys, as they do between the routes of a listener. */
function sortedBy<K extends ResourceKey>(keys: readonly K[], sortKeyOf: (key: K) => string | undefined): K[] {
  return keys
    .map((key) => ({ key, sortKey: sortKeyOf(key) ?? '' }))
    .sort((a, b) => byCodeUnit(a.sortKey, b.sortKey) || byCodeUnit(a.key.name, b.key.name))
    .map(({ key }) => key);
}

function* drain(names: Record<Kind, Set<string>>, order: readonly Kind[]): Generator<ResourceKey> {
  for (const kind of order)
    for (const name of names[kind]) {
      names[kind].delete(name);
      yield { kind, name };
    }
}
