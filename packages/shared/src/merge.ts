/**
 * Three-way merge of configurations. Objects are merged by field, and lists by item. The result has every change of both
 * sides, except at the paths that it lists as conflicts.
 *
 * The state machine undoes changes with `itemsByKey` and `interleave`, so a different result of these needs a feature level.
 */
import { isObject } from './is-object.ts';

export interface Merged<T> {
  readonly value: T;
  /** Paths that both sides changed differently. The result contains the value from `yours`. */
  readonly conflicts: readonly string[];
}

interface Versions {
  readonly base: unknown;
  readonly theirs: unknown;
  readonly yours: unknown;
}

type Fields = Readonly<Record<string, unknown>>;
type Items<Item = Fields> = ReadonlyMap<string, Item>;
/** The base, theirs and yours. */
type Lists = readonly [Items<unknown>, Items<unknown>, Items<unknown>];

/** The field that identifies the items of each list. */
const IDENTIFIED_BY: ReadonlyMap<string, string> = new Map([
  ...'listeners pools certificates secrets addresses zones records'.split(' ').map((list) => [list, 'name'] as const),
  ['backends', 'id'],
  ['routes', 'match'],
]);

/** The configuration fields whose lists are evaluated in order. A merge that would lose one side's order is a conflict. */
const ORDERED = new Set(['routes', 'filters', 'steps', 'prefer']);

export const isSame = (a: unknown, b: unknown): boolean => a === b || JSON.stringify(a) === JSON.stringify(b);

/** `base` is the common ancestor of `theirs` and `yours`. */
export function merge<T>(base: T, theirs: T, yours: T): Merged<T> {
  const conflicts: string[] = [];
  return { value: mergeValue({ base, theirs, yours }, '', conflicts) as T, conflicts };
}

function mergeValue(versions: Versions, path: string, conflicts: string[]): unknown {
  const { base, theirs, yours } = versions;
  if (isSame(yours, base) || isSame(yours, theirs)) return theirs;
  if (isSame(theirs, base)) return yours;
  const all = [base, theirs, yours];
  if (all.every(isObject)) return mergeFields(all, path, conflicts);
  const lists = [base ?? [], theirs, yours];
  const merged = lists.every((list) => Array.isArray(list)) ? mergeLists(lists, path, conflicts) : null;
  if (merged !== null) return merged;
  conflicts.push(path);
  return yours;
}

const isListOfObjects = (value: unknown): value is readonly Fields[] => Array.isArray(value) && value.every(isObject);
const childPath = (path: string, name: string): string => (path === '' ? name : `${path}.${name}`);

function mergeFields(all: readonly Fields[], path: string, conflicts: string[]): object {
  const merged = new Map<string, unknown>();
  for (const key of new Set(all.flatMap((version) => Object.keys(version)))) {
    const [base, theirs, yours] = all.map((version) => (Object.hasOwn(version, key) ? version[key] : undefined));
    const value = mergeValue({ base, theirs, yours }, childPath(path, key), conflicts);
    if (value !== undefined) merged.set(key, value);
  }
  return Object.fromEntries(merged);
}

/** Returns null if the changes of the two sides contradict each other. */
function mergeLists(all: readonly (readonly unknown[])[], path: string, conflicts: string[]): unknown[] | null {
  const name = path.slice(path.lastIndexOf('.') + 1);
  const identity = name === 'split' ? 'pool' : IDENTIFIED_BY.get(name);
  const isIdentified =
    identity !== undefined && all.every((list) => list.every((item) => isObject(item) && identity in item));
  // An item without an identity is known by its value, so an edit removes it and adds another.
  const lists = all.map((list) =>
    byKey(list, (item) => (isIdentified ? (item as Fields)[identity] : item)),
  ) as unknown as Lists;
  const [base, theirs, yours] = lists;
  if (isIdentified ? hasShiftedKeys(lists) : replacesSameItem(lists)) return null;
  const keys = mergedOrder(lists);
  const losesOrder = (side: Items<unknown>, other: Items<unknown>): boolean =>
    (isReordered(base, side) || !isReordered(base, other)) &&
    !isSame(
      keys.filter((key) => side.has(key)),
      [...side.keys()],
    );
  if (ORDERED.has(name) && (losesOrder(theirs, yours) || losesOrder(yours, theirs))) return null;
  let position = 0;
  const merged = keys.flatMap((key) => {
    const versions = { base: base.get(key), theirs: theirs.get(key), yours: yours.get(key) };
    const itemPath = identity === 'match' ? `${path}[${position}]` : childPath(path, key);
    const value = mergeValue(versions, itemPath, conflicts);
    if (value === undefined) return [];
    position += 1;
    return [value];
  });
  // An empty list of values, such as `allow`, often stands for all of them, so emptying one is more than a removal.
  const isValues = !all.flat().some(isObject);
  return isValues && (merged.length === 0) !== (theirs.size === 0 || yours.size === 0) ? null : merged;
}

const keysOnlyIn = (list: Items<unknown>, other: Items<unknown>): string[] =>
  [...list.keys()].filter((key) => !other.has(key));

/** Whether the sides may have edited one item differently. Keeping both results would double it. */
function replacesSameItem([base, theirs, yours]: Lists): boolean {
  const isRemovedTwice = keysOnlyIn(base, theirs).some((key) => !yours.has(key));
  return isRemovedTwice && !isSame(keysOnlyIn(theirs, base), keysOnlyIn(yours, base));
}

/** Items that share an identity are matched by position, which is unreliable once one side adds or removes one. */
function hasShiftedKeys(lists: Lists): boolean {
  const shared = new Set(lists.flatMap((list) => [...list.keys()].filter((key) => key.endsWith('#2'))));
  return [...shared].some((second) => {
    const key = second.slice(0, -'#2'.length);
    const groups = lists.map((list) => [...list].filter(([other]) => other === key || other.startsWith(`${key}#`)));
    const [base, theirs, yours] = groups;
    const isChangedTwice = !isSame(base, theirs) && !isSame(base, yours) && !isSame(theirs, yours);
    return isChangedTwice && groups.some(({ length }) => length !== base?.length);
  });
}

export const isReordered = (base: Items<unknown>, side: Items<unknown>): boolean =>
  !isSame(common(base, side), common(side, base));

/**
 * Returns the keys of all three lists, in the order of the side that reordered the base. A new item takes the position of
 * the items that it replaces, or else goes ahead of its successor, so that it stays ahead of a catch-all route.
 */
function mergedOrder([base, theirs, yours]: Lists): string[] {
  const ordering = isReordered(base, yours) ? yours : theirs;
  const old = interleave(new Set(common(ordering, base)), base);
  const [their, your] = [additionsTo(old, theirs), additionsTo(old, yours)];
  const keys = [...old, undefined].flatMap((key, at) => {
    const isReplacedByThem = key !== undefined && !theirs.has(key);
    const [first, second] = isReplacedByThem ? [your, their] : [their, your];
    const added = interleave(new Set(first.get(at)), new Set(second.get(at)));
    return key === undefined ? added : [...added, key];
  });
  return [...new Set(keys)];
}

/** Groups the new keys of one side by the position in `old` ahead of which they belong. */
function additionsTo(old: readonly string[], side: Items<unknown>): Map<number, string[]> {
  const positions = new Map(old.map((key, at) => [key, at]));
  const additions = new Map<number, string[]>();
  let added: string[] = [];
  const insertBefore = (successor: number): void => {
    if (added.length === 0) return;
    additions.set(old.findLastIndex((key, at) => at < successor && side.has(key)) + 1, added);
    added = [];
  };
  for (const key of side.keys()) {
    const position = positions.get(key);
    if (position === undefined) added.push(key);
    else insertBefore(position);
  }
  insertBefore(old.length);
  return additions;
}

/** Returns the items of the list in the field `name`, or null if the value is not a list of identifiable items. */
export function itemsByKey(name: string, value: unknown): Items | null {
  const identity = IDENTIFIED_BY.get(name);
  return identity !== undefined && isListOfObjects(value) ? byKey(value, (item) => item[identity]) : null;
}

/** Items with the same identity, such as DNS records of one name, are distinguished by their order. */
function byKey<Item>(list: readonly Item[], identityOf: (item: Item) => unknown): Items<Item> {
  const seen = new Map<string, number>();
  return new Map(
    list.map((item) => {
      const value = identityOf(item);
      const key = typeof value === 'string' ? value : JSON.stringify(value ?? {});
      const count = seen.get(key) ?? 0;
      seen.set(key, count + 1);
      return [count === 0 ? key : `${key}#${count + 1}`, item];
    }),
  );
}

/** Returns the keys present in both lists, in the order of the first. */
const common = (version: Items<unknown>, other: Items<unknown>): string[] =>
  [...version.keys()].filter((key) => other.has(key));

/** Returns the keys of `first`, with each further key of `second` before its successor, so that no route gets hidden. */
export function interleave(
  first: Items<unknown> | ReadonlySet<string>,
  second: Items<unknown> | ReadonlySet<string>,
): string[] {
  const preceding = new Map<string, string[]>();
  let added: string[] = [];
  for (const key of second.keys()) {
    if (!first.has(key)) added.push(key);
    else if (added.length > 0) {
      preceding.set(key, added);
      added = [];
    }
  }
  return [...[...first.keys()].flatMap((key) => [...(preceding.get(key) ?? []), key]), ...added];
}
