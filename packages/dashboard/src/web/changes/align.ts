/** Finds out which items of a list were added, removed, edited or moved. It takes O(n log n) time. */

/** The positions of an item in the old and in the new list. One of them is null if it was added or removed. */
export interface Pair {
  readonly from: number | null;
  readonly to: number | null;
  readonly isMoved: boolean;
}

export interface Matching<T> {
  /** Items with equal keys correspond. Earlier functions take precedence, and null matches nothing. */
  readonly keys: readonly ((item: T) => string | null)[];
  /** Whether two items without a match, in the same place, are shown as one edited item. */
  readonly canPair: (before: T, after: T) => boolean;
}

/** Returns all items of both lists, in the order of the new list. */
export function align<T>(before: readonly T[], after: readonly T[], { keys, canPair }: Matching<T>): Pair[] {
  const sources = matchByKeys(before, after, keys);
  const matched = new Set(sources.values());
  const pairs: Pair[] = [];
  let [from, to] = [0, 0];
  for (const anchor of [...longestRun(sources), { from: before.length, to: after.length }]) {
    const removed = range(from, anchor.from).filter((at) => !matched.has(at));
    const gap = range(to, anchor.to);
    const added = gap.filter((at) => !sources.has(at));
    const isEdited =
      removed.length === added.length && removed.every((at, i) => canPair(before[at] as T, after[added[i] ?? 0] as T));
    if (!isEdited) for (const at of removed) pairs.push({ from: at, to: null, isMoved: false });
    let next = 0;
    for (const at of gap) {
      const source = sources.get(at) ?? (isEdited ? removed[next++] : null);
      pairs.push({ from: source ?? null, to: at, isMoved: sources.has(at) });
    }
    if (anchor.to < after.length) pairs.push({ ...anchor, isMoved: false });
    [from, to] = [anchor.from + 1, anchor.to + 1];
  }
  return pairs;
}

const range = (start: number, end: number): number[] => Array.from({ length: end - start }, (_, at) => start + at);

/** Maps positions in the new list to positions in the old list. */
function matchByKeys<T>(before: readonly T[], after: readonly T[], keys: Matching<T>['keys']): Map<number, number> {
  const sources = new Map<number, number>();
  for (const keyOf of keys) {
    const taken = new Set(sources.values());
    const free = Map.groupBy(
      range(0, before.length).filter((at) => !taken.has(at)),
      (at) => keyOf(before[at] as T),
    );
    free.delete(null);
    for (const [to, item] of after.entries()) {
      const from = sources.has(to) ? undefined : free.get(keyOf(item))?.shift();
      if (from !== undefined) sources.set(to, from);
    }
  }
  return sources;
}

interface Link {
  readonly from: number;
  readonly to: number;
  readonly previous: Link | undefined;
}

/** Returns the most matches that are in the same order in both lists (a longest increasing subsequence). */
function longestRun(sources: ReadonlyMap<number, number>): { from: number; to: number }[] {
  const ends: Link[] = [];
  for (const [to, from] of [...sources].sort(([a], [b]) => a - b)) {
    let [low, high] = [0, ends.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((ends[middle]?.from ?? 0) < from) low = middle + 1;
      else high = middle;
    }
    ends[low] = { from, to, previous: ends[low - 1] };
  }
  const run = [];
  for (let link = ends.at(-1); link !== undefined; link = link.previous) run.push({ from: link.from, to: link.to });
  return run.reverse();
}
