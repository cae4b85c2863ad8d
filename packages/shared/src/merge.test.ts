/** Tests the three-way merge of configurations. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { merge } from './merge.ts';
import { freshSeed, rounds } from './testing/index.ts';

const backend = (id: string, weight = 100) => ({ id, weight, tags: {} });
const pools = (...backends: object[]) => ({
  pools: [{ name: 'api', algorithm: 'random', backends }],
  settings: { a: 1 },
});

it('merges changes to different fields from both sides', () => {
  const base = pools(backend('b1'), backend('b2'), backend('b3'));
  const theirs = pools(backend('b1', 50), backend('b2'), backend('b3'), backend('b4'));
  const yours = { ...pools(backend('b1'), backend('b3', 7), backend('b5')), settings: { a: 2 } };
  expect(merge(base, theirs, yours)).toEqual({
    value: { ...pools(backend('b1', 50), backend('b3', 7), backend('b4'), backend('b5')), settings: { a: 2 } },
    conflicts: [],
  });
});

it('reports conflicting edits and deletions, and resolves them in favor of the file', () => {
  const base = pools(backend('b1'), backend('b2'), backend('b3'));
  const theirs = pools(backend('b1', 50), backend('b2', 50), backend('b3', 50));
  const yours = pools(backend('b1', 60), backend('b3', 50));
  expect(merge(base, theirs, yours)).toEqual({
    value: pools(backend('b1', 60), backend('b3', 50)),
    conflicts: ['pools.api.backends.b1.weight', 'pools.api.backends.b2'],
  });
});

it('keeps the order from the side that reordered a list', () => {
  const base = pools(backend('b1'), backend('b2'));
  const reordered = pools(backend('b2'), backend('b1'));
  const more = pools(backend('b1'), backend('b2'), backend('b3'));
  const both = pools(backend('b2'), backend('b1'), backend('b3'));
  expect(merge(base, reordered, more).value).toEqual(both);
  expect(merge(base, more, reordered).value).toEqual(both);
});

it('merges routes by their conditions, and keeps added ones ahead of the route that matches everything', () => {
  const routes = (...items: [host: string | null, pool: string][]) => ({
    routes: items.map(([host, pool]) => ({ name: 'site', match: { host }, pool })),
  });
  const base = routes(['a', 'old'], [null, 'rest']);
  const theirs = routes(['a', 'new'], ['b', 'old'], [null, 'rest']);
  const yours = routes(['a', 'other'], ['c', 'old'], [null, 'rest']);
  expect(merge(base, theirs, yours)).toEqual({
    value: routes(['a', 'other'], ['b', 'old'], ['c', 'old'], [null, 'rest']),
    conflicts: ['routes[0].pool'],
  });
});

const filters = (names: string) => ({ filters: names.split('').map((name) => ({ type: 'plugin', name })) });
const allow = (names: string) => ({ allow: names.split('') });
const sameRoutes = (names: string) => ({ routes: names.split('').map((pool) => ({ match: {}, pool })) });

type List = (names: string) => object;

it.each<[title: string, List, base: string, theirs: string, yours: string, merged: string]>([
  ['filters that both sides add', filters, 'a', 'ab', 'ca', 'cab'],
  ['filters that both add at one position', filters, '', 'a', 'b', 'ab'],
  ['a filter ahead of one that they edit', filters, 'a', 'A', 'ba', 'bA'],
  ['a filter ahead of one that you edit', filters, 'a', 'ba', 'A', 'bA'],
  ['a filter after one that you edit', filters, 'a', 'ab', 'A', 'Ab'],
  ['a removed filter and an added one', filters, 'a', 'ab', '', 'b'],
  ['an added and a removed value', allow, 'ab', 'abc', 'b', 'bc'],
])('merges %s', (_title, list, ...[base, theirs, yours, merged]) => {
  expect(merge<object>(list(base), list(theirs), list(yours))).toEqual({ value: list(merged), conflicts: [] });
});

it.each<[title: string, List, base: string, theirs: string, yours: string]>([
  ['both sides edit one filter', filters, 'a', 'b', 'c'],
  ['one side edits a filter that the other removes', filters, 'ab', 'Ab', 'b'],
  ['both sides reorder the filters', filters, 'abc', 'bac', 'acb'],
  ['both sides add one filter at different positions', filters, 'a', 'ab', 'ba'],
  ['only the merge would empty a list of values', allow, 'ab', 'a', 'b'],
  ['one side empties a list of values that the other extends', allow, 'a', 'ab', ''],
  ['routes with the same conditions cannot be told apart', sameRoutes, 'ab', 'Ab', 'b'],
])('reports a conflict if %s', (_title, list, ...[base, theirs, yours]) => {
  const conflicts = Object.keys(list(''));
  expect(merge<object>(list(base), list(theirs), list(yours))).toEqual({ value: list(yours), conflicts });
});

it('merges lists that both sides create', () => {
  expect(merge<object>({}, filters('a'), filters('b'))).toEqual({ value: filters('ab'), conflicts: [] });
});

it('keeps the additions, removals and order of both sides in any list, unless it reports a conflict', () => {
  const kinds = {
    allow: (name: string) => name,
    filters: (name: string) => ({ name }),
    routes: (host: string) => ({ match: { host } }),
    pools: (name: string) => ({ name }),
  };
  const BASE = ['a', 'b', 'c', 'd'];
  const side = (prefix: string) =>
    fc
      .tuple(fc.subarray(BASE, { minLength: 2 }), fc.array(fc.nat(4), { maxLength: 3 }))
      .map(([kept, positions]) =>
        positions.reduce((list, at, count) => list.toSpliced(at, 0, `${prefix}${count}`), kept),
      );
  const seen = { bothAdded: 0, conflicts: 0 };
  const property = fc.property(
    fc.constantFrom(...Object.entries(kinds)),
    side('t'),
    side('y'),
    ([field, item], theirs, yours) => {
      const documentOf = (names: string[]) => ({ [field]: names.map((name) => item(name)) });
      const { value, conflicts } = merge(documentOf(BASE), documentOf(theirs), documentOf(yours));
      const isRemovedTwice = BASE.some((name) => !theirs.includes(name) && !yours.includes(name));
      const isEmptied = BASE.every((name) => !theirs.includes(name) || !yours.includes(name));
      expect(conflicts.length === 0 || isRemovedTwice || isEmptied, 'additions alone never conflict').toBe(true);
      seen.conflicts += conflicts.length;
      if (conflicts.length > 0) return;
      const all = [...new Set([...theirs, ...yours])];
      const names = value[field]!.map(
        (found) => all.find((name) => JSON.stringify(item(name)) === JSON.stringify(found))!,
      );
      const wanted = all.filter((name) => !BASE.includes(name) || (theirs.includes(name) && yours.includes(name)));
      expect(names.toSorted()).toEqual(wanted.toSorted());
      for (const list of [theirs, yours])
        expect(names.filter((name) => list.includes(name))).toEqual(list.filter((name) => names.includes(name)));
      if (theirs.includes('t0') && yours.includes('y0')) seen.bothAdded++;
    },
  );
  fc.assert(property, { seed: freshSeed(), numRuns: rounds(1_000, 20_000) });
  for (const [name, count] of Object.entries(seen)) expect(count, name).toBeGreaterThan(0);
});
