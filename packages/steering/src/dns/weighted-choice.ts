/**
 * Selects the addresses of a DNS answer by weight. Clients use any address in an answer, so each address must appear in
 * a share of the answers proportional to its weight. The more the weights differ, the fewer addresses an answer can
 * hold: with weights 90 and 10, it holds one.
 */

export interface Weighted<T> {
  readonly value: T;
  readonly weight: number;
}

export class WeightedChoice<T> {
  readonly #values: readonly T[];
  /** The cumulative weight up to and including each value. */
  readonly #sums: readonly number[];
  readonly #total: number;
  readonly #count: number;

  /** All weights in `items` must be positive. `max` limits the number of values per pick. */
  constructor(items: readonly Weighted<T>[], max: number) {
    this.#values = items.map(({ value }) => value);
    let sum = 0;
    this.#sums = items.map(({ weight }) => (sum += weight));
    this.#total = sum;
    const maxWeight = items.reduce((heaviest, { weight }) => Math.max(heaviest, weight), 1);
    this.#count = Math.min(max, Math.floor(sum / maxWeight));
  }

  get all(): readonly T[] {
    return this.#values;
  }

  /** Picks distinct values in varying order. `random` returns a number in [0, 1). */
  pick(random: () => number): T[] {
    const count = this.#count;
    if (count === 0) return [];
    // Systematic sampling: evenly spaced points from one random offset. No weight exceeds the step,
    // so no value repeats.
    const step = this.#total / count;
    const first = random() * step;
    const start = Math.floor(random() * count);
    // A copy has the right size, whereas `push` would reserve room for 16 more values.
    const picked = this.#values.slice(0, count);
    for (let at = 0; at < count; at++)
      picked[at] = this.#values[this.#find(first + ((start + at) % count) * step)] as T;
    return picked;
  }

  /** Returns the index of the first value whose cumulative weight exceeds `point`. */
  #find(point: number): number {
    let low = 0;
    let high = this.#sums.length - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#sums[middle] ?? 0) > point) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
