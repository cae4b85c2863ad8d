/** Adds up the use of limits from several periods or nodes. */
import { capacityOfEach, type LimitedKey, type LimitedKeyCount } from '@flotilla/shared';

const KEYS_SHOWN_COUNT = 20;
const RECENT_MS = 5_000;

/** The fields are those of `RateLimitStatus`. Nodes send this to each other, so they must keep their meaning. */
export interface Usage {
  readonly id: string;
  readonly admittedRate: number;
  readonly exceededRate: number;
  readonly exceededCount: number;
  readonly keys: readonly LimitedKeyCount[];
  readonly countError: number;
}

export const NO_USAGE: Usage = { id: '', admittedRate: 0, exceededRate: 0, exceededCount: 0, keys: [], countError: 0 };

export function keyIdOf({ value, sha256 }: LimitedKey): string {
  return sha256 ?? value;
}

/** Returns one sum for each limit, with a bounded number of keys, the most frequent first. */
export function sumUsage(parts: readonly Usage[]): Usage[] {
  const byLimit = Map.groupBy(parts, ({ id }) => id);
  const exceeded = new Set(parts.filter(({ exceededCount }) => exceededCount > 0).map(({ id }) => id));
  const capacity = capacityOfEach(exceeded.size);
  return [...byLimit].map(([id, own]) => {
    const sum = (field: Exclude<keyof Usage, 'id' | 'keys'>) => own.reduce((total, part) => total + part[field], 0);
    const keys = sumKeys(own.flatMap((part) => part.keys));
    return {
      id,
      admittedRate: sum('admittedRate'),
      exceededRate: sum('exceededRate'),
      exceededCount: sum('exceededCount'),
      keys: keys.slice(0, capacity),
      // A key that is dropped here is missing from any further sum.
      countError: sum('countError') + (keys[capacity]?.count ?? 0),
    };
  });
}

/**
 * Selects from keys that are sorted by count. Up to half are keys that exceed the limit now, so that clients that have
 * stopped do not hide them.
 */
export function shownKeys(keys: readonly LimitedKeyCount[]): LimitedKeyCount[] {
  const recent = keys.filter(({ lastSeenAgoMs }) => lastSeenAgoMs < RECENT_MS).slice(0, KEYS_SHOWN_COUNT / 2);
  const others = keys.filter((key) => !recent.includes(key)).slice(0, KEYS_SHOWN_COUNT - recent.length);
  return [...recent, ...others].sort((a, b) => b.count - a.count);
}

function sumKeys(keys: readonly LimitedKeyCount[]): LimitedKeyCount[] {
  const sums = new Map<string, LimitedKeyCount>();
  for (const key of keys) {
    const known = sums.get(keyIdOf(key));
    const lastSeenAgoMs = Math.min(key.lastSeenAgoMs, known?.lastSeenAgoMs ?? Infinity);
    sums.set(keyIdOf(key), known === undefined ? key : { ...key, count: key.count + known.count, lastSeenAgoMs });
  }
  return [...sums.values()].sort((a, b) => b.count - a.count || (keyIdOf(a) < keyIdOf(b) ? -1 : 1));
}
