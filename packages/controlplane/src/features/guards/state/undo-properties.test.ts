/** Property tests of the undo: a document is replaced under a guard, and then possibly changed again. */
import type { Config } from '@flotilla/shared';
import { validateConfig } from '@flotilla/shared/schema';
import { rounds, TEST_SEED } from '@flotilla/shared/testing';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { GuardedCluster } from '../testing/guarded-cluster.ts';

const OPTIONS = { numRuns: rounds(40, 1_000), seed: TEST_SEED };
const POOLS = ['a', 'b', 'c'];

/** A new document is mostly a few edits away from the previous one, so each choice is a gene that an edit can replace. */
const GENES_COUNT = 64;
const gene = fc.nat(59);
const genes = fc.array(gene, { minLength: GENES_COUNT, maxLength: GENES_COUNT });
const edits = fc.array(fc.tuple(fc.nat(GENES_COUNT - 1), gene), { minLength: 1, maxLength: 24, size: 'max' });

function edited(before: readonly number[], changes: readonly (readonly [number, number])[]): number[] {
  const replaced = new Map(changes);
  return before.map((value, at) => replaced.get(at) ?? value);
}

function documentOf(all: readonly number[]): object {
  let at = 0;
  const draw = (count: number): number => all[at++]! % count;
  /** One gene decides both whether an item exists and where. */
  const some = <T>(names: readonly string[], build: (name: string) => T): T[] =>
    names
      .map((name) => ({ rank: draw(4), item: build(name) }))
      .filter(({ rank }) => rank > 0)
      .sort((a, b) => a.rank - b.rank)
      .map(({ item }) => item);
  const pools = some(POOLS, (name) => ({
    name,
    slowStartMs: 1_000 * draw(3),
    // One backend always stays, because no undo empties a pool.
    backends: [
      { id: 'b9', address: '10.0.0.9:80' },
      ...some(['b1', 'b2', 'b3'], (id) => ({ id, address: `10.0.0.${id[1]}:80`, priority: draw(3) })),
    ],
  }));
  const listeners = some(['l1', 'l2'], (name) => ({
    name,
    port: 80 + Number(name[1]) + 10 * draw(2),
    protocol: 'http',
    routes: some(['w', 'x', 'y', 'z'], (host) => {
      const [wanted, status] = [POOLS[draw(3)], 200 + draw(3)];
      const isPool = status === 200 || status === 201;
      return {
        match: { host },
        ...(isPool && pools.some((pool) => pool.name === wanted) ? { pool: wanted } : { respond: { status } }),
      };
    }),
  }));
  return { pools, listeners, settings: { viaName: `v${draw(3)}` }, secrets: some(['s1', 's2'], secretOf) };

  function secretOf(name: string) {
    return { name, value: `value ${draw(3)}` };
  }
}

/** Returns every value by its path. Items of lists are named by their identity, and an object's own value is `true`. */
function flatten(value: unknown, path = '', into = new Map<string, unknown>()): Map<string, unknown> {
  if (typeof value !== 'object' || value === null) return into.set(path, value);
  into.set(path, true);
  for (const [key, item] of Object.entries(value))
    flatten(item, `${path}/${Array.isArray(value) ? (item.match?.host ?? item.id ?? item.name ?? key) : key}`, into);
  return into;
}

/** Applies `a`, then `b` under a guard, then `c` if it is given, and undoes `b`. */
function play(a: readonly number[], b: readonly number[], c?: readonly number[]) {
  const cluster = new GuardedCluster(documentOf(a));
  cluster.log.isChecked = false;
  const before = cluster.config;
  const revision = cluster.apply(documentOf(b), { watchMs: 1_000 });
  const guarded = cluster.config;
  fc.pre(cluster.log.state.guardedChanges.size === 1);
  if (c !== undefined) cluster.apply(documentOf(c));
  fc.pre(cluster.log.state.guardedChanges.size === 1);
  const later = cluster.config;
  cluster.log.run({ type: 'guard.abort', revision });
  return { before, guarded, later, after: cluster.config, status: cluster.guard(revision).status };
}

const text = (config: Config): string => JSON.stringify(config, null, 1);

it('restores the earlier document exactly, including its order, if no change followed', () => {
  const property = fc.property(genes, edits, (a, change) => {
    const { before, after, status } = play(a, edited(a, change));
    expect(status).toBe('undone');
    expect(text(after)).toBe(text(before));
  });
  fc.assert(property, OPTIONS);
});

it('keeps all that a later change did, and either leaves a valid document or changes nothing', () => {
  let undoneCount = 0;
  const property = fc.property(genes, edits, edits, (a, change, laterChange) => {
    const b = edited(a, change);
    const { before, guarded, later, after, status } = play(a, b, edited(b, laterChange));
    expect(['undone', 'undo-failed']).toContain(status);
    if (status === 'undone') undoneCount += 1;
    expect(text(after) === text(later)).toBe(status === 'undo-failed');
    expect(validateConfig(after).ok).toBe(true);
    const [first, second, third, last] = [flatten(before), flatten(guarded), flatten(later), flatten(after)];
    const paths = [...new Set([first, second, third, last].flatMap((values) => [...values.keys()]))];
    const reverted = paths.filter((path) => second.get(path) !== third.get(path) && last.get(path) !== third.get(path));
    const invented = paths.filter((path) => last.get(path) !== third.get(path) && last.get(path) !== first.get(path));
    expect({ reverted, invented }).toEqual({ reverted: [], invented: [] });
  });
  fc.assert(property, OPTIONS);
  expect(undoneCount).toBeGreaterThan(OPTIONS.numRuns / 4);
});
