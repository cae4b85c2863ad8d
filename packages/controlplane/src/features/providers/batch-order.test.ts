/** Tests the order in which the resources of a change of several batches are committed. */
import { expect, onTestFinished, test } from 'vitest';
import { BATCH_MAX_COUNT } from './limits.ts';
import type { Update } from './provider.ts';
import { Reconciler } from './reconciler.ts';
import type { ResourceStore } from './resource-store.ts';
import { SourceStore } from './source-store.ts';
import type { Resource } from './state/resources.ts';

/** In the order of precedence: neighbors have the same `order`, and are sorted by name. */
const ROUTES = Array.from({ length: BATCH_MAX_COUNT + 2 }, (_, at) => ({
  kind: 'route' as const,
  name: `${at % 2} ${at}`,
  object: 'test',
  value: { listener: 'web', order: String(Math.floor(at / 2)).padStart(4, '0'), route: {} },
}));
const NAMES = ROUTES.map(({ name }) => name);
const listing = (resources: readonly Resource[]): Update => ({ type: 'complete', resources });

/** Returns the names in the order in which they are added or removed. The first commit fails. */
async function committed(before: readonly Resource[], ...updates: Update[]): Promise<string[]> {
  const stored = new Map(before.map((resource) => [resource.name, resource]));
  const names: string[] = [];
  let commits = 0;
  const store: ResourceStore<Resource> = {
    keys: () => stored.values(),
    has: ({ name }) => stored.has(name),
    sortKeyOf: (resource) => SourceStore.prototype.sortKeyOf(resource),
    orderOf: ({ name }) => ROUTES.find((route) => route.name === name)?.value.order,
    pendingBytes: ({ name }) => Number(!stored.has(name)),
    outcome: () => ({ addresses: {}, rejected: [] }),
    commit({ put, removed }) {
      if (commits++ === 0) return Promise.reject(new Error('no quorum'));
      for (const resource of put) stored.set(resource.name, resource);
      for (const { name } of removed) stored.delete(name);
      names.push(...[...put, ...removed].map(({ name }) => name));
      return Promise.resolve();
    },
  };
  const abort = new AbortController();
  onTestFinished(() => abort.abort());
  await new Promise((resolve) => {
    const options = { store, catchUp: () => Promise.resolve(), onFailure: () => undefined, signal: abort.signal };
    const reconciler = new Reconciler({ ...options, onApplied: resolve });
    for (const update of updates) reconciler.accept(update);
  });
  return names;
}

test('adds routes from first to last, whatever their order in the listing', async () => {
  expect(await committed([], listing(ROUTES.toReversed()))).toEqual(NAMES);
});

test('lets the routes of a later change overtake waiting routes that they precede', async () => {
  const change: Update = { type: 'changed', resources: ROUTES.slice(0, 1), removed: [] };
  expect(await committed([], listing(ROUTES.slice(1)), change)).toEqual(NAMES);
});

test('removes routes from last to first, after a listing and after a change', async () => {
  expect(await committed(ROUTES, listing([]))).toEqual(NAMES.toReversed());
  const change: Update = { type: 'changed', resources: [], removed: ROUTES };
  expect(await committed(ROUTES, listing(ROUTES), change)).toEqual(NAMES.toReversed());
});

test('requests particular addresses before arbitrary ones', async () => {
  const requests = { any: {}, preferred: { preferred: '10.0.0.1' }, required: { required: '10.0.0.2' } };
  const resources = Object.entries(requests).map(
    ([name, value]): Resource => ({ kind: 'address', name, object: name, value: { family: 'ipv4', ...value } }),
  );
  expect(await committed([], listing(resources))).toEqual(['required', 'preferred', 'any']);
});
