/**
 * Three-way merge of configurations. Objects are merged by field, and lists of resources and routes by item. The state
 * machine undoes changes with it, so a different result needs a new feature level.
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
type Items = ReadonlyMap<string, Fields>;

/** The field that identifies the items of each list. All other lists are single values. */
const IDENTIFIED_BY: ReadonlyMap<string, string> = new Map([
  ...'listeners pools certificates secrets addresses zones records'.split(' ').map((list) => [list, 'name'] as const),
  ['backends', 'id'],
  ['routes', 'match'],
]);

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
  const identity = IDENTIFIED_BY.get(path.slice(path.lastIndexOf('.') + 1));
  if (identity !== undefined && all.every(isListOfObjects)) return mergeLists(all, identity, path, conflicts);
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

function mergeLists(all: readonly (readonly Fields[])[], identity: string, path: string, conflicts: string[]) {
  const [base, theirs, yours] = all.map((list) => byKey(list, identity)) as [Items, Items, Items];
  const isReordered = !isSame(common(base, yours), common(yours, base));
  // Use the order of the side that reordered the list.
  const keys = isReordered ? interleave(yours, theirs) : interleave(theirs, yours);
  let position = 0;
  return keys.flatMap((key) => {
    const versions = { base: base.get(key), theirs: theirs.get(key), yours: yours.get(key) };
    const itemPath = identity === 'match' ? `${path}[${position}]` : childPath(path, key);
    const value = mergeValue(versions, itemPath, conflicts);
    if (value !== undefined) position += 1;
    return value ?? [];
  });
}

/** Returns the items of the list in the field `name`, or null if the value is not a list of identifiable items. */
export function itemsByKey(name: string, value: unknown): Items | null {
  const identity = IDENTIFIED_BY.get(name);
  return identity !== undefined && isListOfObjects(value) ? byKey(value, identity) : null;
}

/** Items with the same identity, such as DNS records of one name, are distinguished by their order. */
function byKey(list: readonly Fields[], identity: string): Items {
  const seen = new Map<string, number>();
  return new Map(
    list.map((item) => {
      const value = item[identity];
      const key = typeof value === 'string' ? value : JSON.stringify(value ?? {});
      const count = seen.get(key) ?? 0;
      seen.set(key, count + 1);
      return [count === 0 ? key : `${key}#${count + 1}`, item];
    }),
  );
}

/** Returns the keys present in both lists, in the order of the first. */
const common = (version: Items, other: Items): string[] => [...version.keys()].filter((key) => other.has(key));

/** Returns the keys of `first`, with each further key of `second` before its successor, so that no route gets hidden. */
export function interleave(first: Items | ReadonlySet<string>, second: Items | ReadonlySet<string>): string[] {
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
