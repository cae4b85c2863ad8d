/** Tests that a change of several batches keeps its order after a failed commit and after a new listing. */
import { expect, onTestFinished, test } from 'vitest';
import { BATCH_MAX_COUNT } from './limits.ts';
import { Reconciler } from './reconciler.ts';
import type { ResourceStore } from './resource-store.ts';
import type { ResourceKey } from './state/resources.ts';

const NAMES = Array.from({ length: BATCH_MAX_COUNT + 1 }, (_, at) => String(at).padStart(4, '0'));
const routeOf = (name: string): ResourceKey => ({ kind: 'route', name });

/** Returns the names in the order in which they are added or removed. The first commit fails. */
async function committed(before: readonly string[], after: readonly string[]): Promise<string[]> {
  const stored = new Set(before);
  const names: string[] = [];
  let commits = 0;
  const store: ResourceStore<ResourceKey> = {
    level: 1,
    keys: () => Array.from(stored, routeOf),
    has: ({ name }) => stored.has(name),
    orderOf: ({ name }) => name,
    pendingBytes: ({ name }) => Number(!stored.has(name)),
    outcome: () => ({ addresses: {}, rejected: [] }),
    commit({ put, removed }) {
      if (commits++ === 0) return Promise.reject(new Error('no quorum'));
      for (const { name } of put) stored.add(name);
      for (const { name } of removed) stored.delete(name);
      names.push(...[...put, ...removed].map(({ name }) => name));
      return Promise.resolve();
    },
  };
  const abort = new AbortController();
  onTestFinished(() => abort.abort());
  await new Promise((resolve) => {
    const options = { store, catchUp: () => Promise.resolve(), onFailure: () => undefined, signal: abort.signal };
    new Reconciler({ ...options, onApplied: resolve }).accept({ type: 'complete', resources: after.map(routeOf) });
  });
  return names;
}

test('adds routes in the order of the provider, even if a commit fails', async () => {
  expect(await committed([], NAMES)).toEqual(NAMES);
});

test('removes the routes that a listing lacks from last to first, even if a commit fails', async () => {
  expect(await committed(NAMES, [])).toEqual(NAMES.toReversed());
});
