/** Tracks what a provider wants and which of it may differ from the replicated state, and cuts that into batches. */
import { byCodeUnit } from '../../state/table.ts';
import { BATCH_MAX_BYTES, BATCH_MAX_COUNT, COMPARE_SLICE_MS } from './limits.ts';
import type { Batch, ResourceStore } from './resource-store.ts';
import type { ResourceKey } from './state/resources.ts';

type Kind = ResourceKey['kind'];

/** A kind comes after those that it refers to. A pool has its endpoints before a route sends it traffic. */
const PUT_ORDER: readonly Kind[] = ['address', 'certificate', 'secret', 'pool', 'endpoints', 'listener', 'route'];
export const REMOVAL_ORDER = PUT_ORDER.toReversed();

function byKind<T>(create: () => T): Record<Kind, T> {
  return Object.fromEntries(PUT_ORDER.map((kind) => [kind, create()])) as Record<Kind, T>;
}

export class PendingChanges<R extends ResourceKey> {
  readonly #store: ResourceStore<R>;
  #wanted = byKind(() => new Map<string, R>());
  /** Only names are queued, so a resource that changes many times is written once, with its latest value. */
  readonly #unchecked = byKind(() => new Set<string>());
  readonly #unwanted = byKind(() => new Set<string>());

  constructor(store: ResourceStore<R>) {
    this.#store = store;
  }

  replace(resources: readonly R[]): void {
    this.#wanted = byKind(() => new Map<string, R>());
    for (const resource of resources) this.#wanted[resource.kind].set(resource.name, resource);
    this.recheck();
  }

  change(resources: readonly R[], removed: readonly ResourceKey[]): void {
    for (const { kind, name } of removed) {
      this.#wanted[kind].delete(name);
      this.#unwanted[kind].add(name);
    }
    for (const resource of resources) {
      this.#wanted[resource.kind].set(resource.name, resource);
      this.#unchecked[resource.kind].add(resource.name);
    }
  }

  /** Queues every wanted and every stored resource for comparison. */
  recheck(): void {
    for (const kind of PUT_ORDER) for (const name of this.#wanted[kind].keys()) this.#unchecked[kind].add(name);
    // A route may restrict access, so it must outlast the later routes that would get its requests.
    const stale = [...this.#store.keys()]
      .filter(({ kind, name }) => !this.#wanted[kind].has(name))
      .map((key) => ({ ...key, order: this.#store.orderOf?.(key) ?? '' }))
      .sort((a, b) => byCodeUnit(b.order, a.order));
    for (const { kind, name } of stale) {
      this.#unwanted[kind].delete(name);
      this.#unwanted[kind].add(name);
    }
  }

  /** Returns the additions of a failed batch to the front of the queue, so that later routes do not overtake them. */
  putBack({ put }: Batch<R>): void {
    for (const [kind, resources] of Map.groupBy(put, (resource): Kind => resource.kind))
      this.#unchecked[kind] = new Set([...resources.map(({ name }) => name), ...this.#unchecked[kind]]);
  }

  isEmpty(mayRemove: boolean): boolean {
    return PUT_ORDER.every(
      (kind) => this.#unchecked[kind].size === 0 && (!mayRemove || this.#unwanted[kind].size === 0),
    );
  }

  /** Removals come after all additions, except in a handover. The batch may be empty if the time for comparing has run out. */
  takeBatch(mayRemove: boolean): Batch<R> {
    const { put, removed } = this.#withHandovers(this.#takePuts());
    if (!mayRemove || !this.isEmpty(false)) return { put, removed };
    for (const key of drain(this.#unwanted, REMOVAL_ORDER)) {
      if (!this.#wanted[key.kind].has(key.name) && this.#store.has(key)) removed.push(key);
      if (removed.length >= BATCH_MAX_COUNT) break;
    }
    return { put, removed };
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

function* drain(names: Record<Kind, Set<string>>, order: readonly Kind[]): Generator<ResourceKey> {
  for (const kind of order)
    for (const name of names[kind]) {
      names[kind].delete(name);
      yield { kind, name };
    }
}
