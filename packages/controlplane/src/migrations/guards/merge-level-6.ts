/** The three-way merge with which feature level 6 undoes a change. Old logs are replayed with it, so it must not change. */
import { interleave, isObject, isSame, itemsByKey, type Merged } from '@flotilla/shared';

type Fields = Readonly<Record<string, unknown>>;
type Items = ReadonlyMap<string, Fields>;

export function merge<T>(base: T, theirs: T, yours: T): Merged<T> {
  const conflicts: string[] = [];
  return { value: mergeValue([base, theirs, yours], '', conflicts) as T, conflicts };
}

const childPath = (path: string, name: string): string => (path === '' ? name : `${path}.${name}`);
const nameIn = (path: string): string => path.slice(path.lastIndexOf('.') + 1);
const common = (version: Items, other: Items): string[] => [...version.keys()].filter((key) => other.has(key));

function mergeValue(all: readonly unknown[], path: string, conflicts: string[]): unknown {
  const [base, theirs, yours] = all;
  if (isSame(yours, base) || isSame(yours, theirs)) return theirs;
  if (isSame(theirs, base)) return yours;
  if (all.every(isObject)) return mergeFields(all, path, conflicts);
  const lists = all.map((version) => itemsByKey(nameIn(path), version));
  if (!lists.includes(null)) return mergeLists(lists as [Items, Items, Items], path, conflicts);
  conflicts.push(path);
  return yours;
}

function mergeFields(all: readonly Fields[], path: string, conflicts: string[]): object {
  const merged = new Map<string, unknown>();
  for (const key of new Set(all.flatMap((version) => Object.keys(version)))) {
    const versions = all.map((version) => (Object.hasOwn(version, key) ? version[key] : undefined));
    const value = mergeValue(versions, childPath(path, key), conflicts);
    if (value !== undefined) merged.set(key, value);
  }
  return Object.fromEntries(merged);
}

function mergeLists(all: readonly [Items, Items, Items], path: string, conflicts: string[]): unknown[] {
  const [base, theirs, yours] = all;
  const isReordered = !isSame(common(base, yours), common(yours, base));
  // Use the order of the side that reordered the list.
  const keys = isReordered ? interleave(yours, theirs) : interleave(theirs, yours);
  let position = 0;
  return keys.flatMap((key) => {
    const itemPath = nameIn(path) === 'routes' ? `${path}[${position}]` : childPath(path, key);
    const value = mergeValue(
      all.map((items) => items.get(key)),
      itemPath,
      conflicts,
    );
    if (value !== undefined) position += 1;
    return value ?? [];
  });
}
