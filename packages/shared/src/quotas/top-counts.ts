/**
 * Finds the most frequent keys of a stream in bounded memory, with the Misra-Gries algorithm.
 *
 * A count is what was added since its key last entered the table. It is therefore never too high, and at most `error`
 * too low. With a capacity of k, `error` is at most 1/k of the sum of all counts.
 */

const CAPACITY_MIN_COUNT = 2;
const CAPACITY_MAX_COUNT = 256;
const CAPACITY_TOTAL_COUNT = 2_048;

/** Returns the capacity for each of several tables. They are separate, so that a flood in one hides nothing in another. */
export function capacityOfEach(tablesCount: number): number {
  return Math.max(CAPACITY_MIN_COUNT, Math.min(CAPACITY_MAX_COUNT, Math.floor(CAPACITY_TOTAL_COUNT / tablesCount)));
}

interface Entry<T> {
  readonly item: T;
  count: number;
  /** The most that the key can have had before it entered the table. */
  readonly missed: number;
}

export class TopCounts<T> {
  #entries = new Map<string | number, Entry<T>>();
  #error = 0;

  /** The most by which a count is too low. It is also the highest possible count of a key that is not in the table. */
  get error(): number {
    return this.#error;
  }

  /** Returns the item of the key. `create` is called only if the key is not in the table. */
  add(id: string | number, count: number, create: () => T): T {
    let entry = this.#entries.get(id);
    if (entry === undefined) this.#entries.set(id, (entry = { item: create(), count: 0, missed: this.#error }));
    entry.count += count;
    return entry.item;
  }

  /** Drops the rarest keys once there are more than twice `capacity`. Dropping many at once keeps the average cost low. */
  trim(capacity: number): void {
    const { size } = this.#entries;
    if (size <= 2 * capacity) return;
    const bounds = new Float64Array(size);
    let at = 0;
    for (const { count, missed } of this.#entries.values()) bounds[at++] = count + missed;
    this.#error = bounds.sort()[size - capacity - 1] as number;
    const remaining = new Map<string | number, Entry<T>>();
    for (const [id, entry] of this.#entries) if (entry.count + entry.missed > this.#error) remaining.set(id, entry);
    this.#entries = remaining;
  }

  entries(): { readonly item: T; readonly count: number }[] {
    return [...this.#entries.values()];
  }
}
