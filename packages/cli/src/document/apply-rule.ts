/**
 * The rule by which `apply` treats a whole-cluster file. The file's edits are its differences from its base. If several
 * bases are possible, the file is applied only if all of them give the same result.
 */
import {
  type Config,
  hidesRoute,
  isObject,
  isSame,
  itemsByKey,
  merge,
  type Merged,
  type RouteConfig,
} from '@flotilla/shared';

/** Why a file may have another base than its last version that is known for certain. */
export type Doubt = 'lineage' | 'rollback' | 'saved-again';

export interface Situation {
  readonly option: 'overwrite' | 'merge' | null;
  /** Whether the user is asked before a change. */
  readonly asks: boolean;
  /** Null if the file names no revision of this cluster. */
  readonly versions: {
    readonly file: Config;
    readonly live: Config;
    /** Null if it is no longer stored. */
    readonly base: Config | null;
    readonly alternatives: readonly { readonly base: Config | null; readonly doubt: Doubt }[];
    readonly isCommitted: boolean;
    readonly wasApplied: boolean;
  } | null;
}

export type Decision =
  /** `isMerged` means that the file already has all changes of others. */
  | { readonly action: 'replace'; readonly isMerged: boolean }
  | { readonly action: 'restore' }
  | { readonly action: 'merge'; readonly merged: Merged<Config>; readonly refusal: 'conflict' | 'changed' | null }
  | { readonly action: 'refuse'; readonly refusal: 'no-base' | 'lost' | Doubt; readonly paths: readonly string[] };

/**
 * The first row that applies decides.
 *
 * | situation                                       | decision                                       |
 * |-------------------------------------------------|------------------------------------------------|
 * | `--overwrite`                                   | replace                                        |
 * | the file names no revision of this cluster      | replace; refuse `--merge`                      |
 * | the file equals the cluster                     | replace                                        |
 * | an unedited backup, without `--merge`           | restore                                        |
 * | a possible base is no longer stored             | refuse                                         |
 * | the possible bases give different results       | refuse                                         |
 * | the file has all changes of others              | replace                                        |
 * | both sides have changed one value               | merge if the user agrees at the prompt         |
 * | others have changed other values                | merge with `--merge`, or if the user agrees    |
 *
 * A backup is a file outside Git that was never applied, or that differs from the cluster only by a rollback.
 */
export function decide({ option, asks, versions }: Situation): Decision {
  if (option === 'overwrite') return { action: 'replace', isMerged: false };
  if (versions === null)
    return option === 'merge'
      ? { action: 'refuse', refusal: 'no-base', paths: [] }
      : { action: 'replace', isMerged: false };
  const { file, live, base, alternatives, isCommitted, wasApplied } = versions;
  if (isSame(file, live)) return { action: 'replace', isMerged: true };
  const isRolledBack = alternatives.some((other) => other.doubt === 'rollback' && isSame(other.base, live));
  const isBackup = !isCommitted && (!wasApplied || isRolledBack);
  if (isBackup && option !== 'merge' && isSame(file, base)) return { action: 'restore' };
  if (base === null) return { action: 'refuse', refusal: 'lost', paths: [] };
  const merged = mergeConfigs(base, live, file);
  let { conflicts } = merged;
  for (const alternative of alternatives) {
    if (alternative.base === null) return { action: 'refuse', refusal: 'lost', paths: [] };
    const other = mergeConfigs(alternative.base, live, file);
    const paths = differences(merged.value, other.value);
    if (paths.length > 0) return { action: 'refuse', refusal: alternative.doubt, paths };
    // Correcting a value that was rolled back contradicts nobody.
    if (alternative.doubt === 'rollback') conflicts = conflicts.filter((path) => other.conflicts.includes(path));
    else if (alternative.doubt === 'lineage' && !isSame(conflicts, other.conflicts))
      return { action: 'refuse', refusal: 'lineage', paths: [...new Set([...conflicts, ...other.conflicts])] };
  }
  if (conflicts.length === 0 && differences(merged.value, file).length === 0)
    return { action: 'replace', isMerged: true };
  const needed = conflicts.length > 0 ? 'conflict' : option === 'merge' ? null : 'changed';
  return { action: 'merge', merged: { value: merged.value, conflicts }, refusal: asks ? null : needed };
}

/** Also counts it as a conflict if a new route of one side takes all requests of a new route of the other. */
function mergeConfigs(base: Config, live: Config, file: Config): Merged<Config> {
  const { value, conflicts } = merge(base, live, file);
  const keyOf = ({ match }: RouteConfig): string => JSON.stringify(match);
  const hidden = value.listeners.flatMap(({ name, routes }) => {
    const [theirs, yours] = [live, file].map(
      ({ listeners }) => new Set(listeners.find((item) => item.name === name)?.routes.map(keyOf)),
    );
    const added = routes
      .map((route, at) => ({ route, at, isTheirs: theirs?.has(keyOf(route)), isYours: yours?.has(keyOf(route)) }))
      .filter(({ isTheirs, isYours }) => isTheirs !== isYours);
    return added
      .filter((later) =>
        added.some(
          ({ route, at, isYours }) => at < later.at && isYours !== later.isYours && hidesRoute(route, later.route),
        ),
      )
      .map(({ at }) => `listeners.${name}.routes[${at}]`);
  });
  return { value, conflicts: [...new Set([...conflicts, ...hidden])] };
}

/** Returns the paths at which two values differ. The order of the keys of a map does not count. */
export function differences(a: unknown, b: unknown, path = ''): string[] {
  if (isSame(a, b)) return [];
  const childPath = (key: string): string => (path === '' ? key : `${path}.${key}`);
  if (isObject(a) && isObject(b))
    return Object.keys({ ...a, ...b }).flatMap((key) => differences(a[key], b[key], childPath(key)));
  const name = path.slice(path.lastIndexOf('.') + 1);
  const [first, second] = name === 'routes' ? [] : [a, b].map((list) => itemsByKey(name, list));
  if (!first || !second) return [path];
  const paths = differences(Object.fromEntries(first), Object.fromEntries(second), path);
  return paths.length > 0 || isSame([...first.keys()], [...second.keys()]) ? paths : [path];
}
