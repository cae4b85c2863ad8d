/** The order, size and retries of the reconciler's batches, with a store in memory. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { BATCH_MAX_COUNT } from './limits.ts';
import { Reconciler } from './reconciler.ts';
import type { Batch, ResourceStore } from './resource-store.ts';
import { resourceKey } from './state/reads.ts';
import type { ResourceKey } from './state/resources.ts';

class MemoryStore implements ResourceStore<ResourceKey> {
  readonly stored: Map<string, ResourceKey>;
  readonly batches: string[][] = [];
  failuresCount = 0;

  constructor(stored: readonly ResourceKey[]) {
    this.stored = new Map(stored.map((key) => [resourceKey(key), key]));
  }

  keys = () => this.stored.values();
  has = (key: ResourceKey) => this.stored.has(resourceKey(key));
  pendingBytes = (key: ResourceKey) => (this.has(key) ? 0 : 1);
  outcome = () => ({ rejected: [], addresses: {} });

  async commit({ put, removed }: Batch<ResourceKey>): Promise<void> {
    if (this.failuresCount-- > 0) throw new Error('no quorum');
    for (const key of put) this.stored.set(resourceKey(key), key);
    for (const key of removed) this.stored.delete(resourceKey(key));
    this.batches.push([...put.map(({ kind }) => `+${kind}`), ...removed.map(({ kind }) => `-${kind}`)]);
  }
}

async function reconcile(store: MemoryStore, resources: readonly ResourceKey[]): Promise<void> {
  const abort = new AbortController();
  onTestFinished(() => abort.abort());
  let isApplied = false;
  const onApplied = (): void => void (isApplied = true);
  const options = {
    store,
    signal: abort.signal,
    onApplied,
    catchUp: async () => undefined,
    onFailure: () => undefined,
  };
  new Reconciler(options).accept({ type: 'complete', resources });
  await waitFor('the outcome', () => isApplied);
}

const services = (prefix: string, count: number): ResourceKey[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`).flatMap((name) =>
    (['route', 'pool', 'endpoints'] as const).map((kind) => ({ kind, name })),
  );

it('adds before it removes, in dependency order and in bounded batches', async () => {
  const store = new MemoryStore(services('old', 500));
  await reconcile(store, services('new', 500));
  const steps = store.batches.flat().filter((step, at, all) => step !== all[at - 1]);
  expect(steps).toEqual(['+pool', '+endpoints', '+route', '-route', '-endpoints', '-pool']);
  expect(Math.max(...store.batches.map(({ length }) => length))).toBeLessThanOrEqual(2 * BATCH_MAX_COUNT);
  expect([...store.stored.keys()].toSorted()).toEqual(services('new', 500).map(resourceKey).toSorted());
});

it('writes nothing if a previous leader has stored the same resources', async () => {
  const store = new MemoryStore(services('same', 10));
  await reconcile(store, services('same', 10));
  expect(store.batches).toEqual([]);
});

it('retries failed additions and removals before it reports the outcome', async () => {
  const store = Object.assign(new MemoryStore(services('old', 1)), { failuresCount: 2 });
  await reconcile(store, services('new', 1));
  expect([...store.stored.keys()]).toEqual(['pool/new0', 'endpoints/new0', 'route/new0']);
});

it('hands an address over in one batch with its listeners, however much else is pending', async () => {
  const [from, listener] = [{ kind: 'address', name: 'old' } as const, { kind: 'listener', name: 'web' } as const];
  const handover = ({ kind }: ResourceKey) => (kind === 'address' ? { from, users: [listener] } : undefined);
  const store = Object.assign(new MemoryStore([from, listener]), { handover });
  await reconcile(store, [{ kind: 'address', name: 'new' }, listener, ...services('new', 500)]);
  expect(store.batches[0]?.filter((step) => step !== '+pool')).toEqual(['+address', '+listener', '-address']);
});
