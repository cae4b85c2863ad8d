/** A seeded random generator, so that a seed reproduces the same faults in the same order on the same nodes. */
import { TEST_SEED } from '@flotilla/shared/testing';

export class SeededRandom {
  #state: number;

  constructor(seed = TEST_SEED) {
    this.#state = seed >>> 0;
  }

  /** Returns a number in [0, 1), using mulberry32. */
  next(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let mixed = this.#state;
    mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  }

  /** An independent generator, for work whose timing must not change the choices of this one. */
  fork(): SeededRandom {
    return new SeededRandom(this.next() * 2 ** 32);
  }

  /** Returns an integer from `min` to `max`, inclusive. */
  integer(min: number, max: number): number {
    return min + Math.floor(this.next() * (max - min + 1));
  }

  chance(ratio: number): boolean {
    return this.next() < ratio;
  }

  pick<T>(items: readonly T[]): T {
    const item = items[Math.floor(this.next() * items.length)];
    if (item === undefined) throw new Error('cannot pick from an empty list');
    return item;
  }
}
