/**
 * Chooses the events to record, so that recording has a bounded cost at any rate. Up to a budget per second, it chooses
 * all. Above it, it chooses a random one of each block of events, and gives it the size of the block as its weight, so
 * that sums of weights are unbiased. Each group has a small budget of its own, so a flood in one hides no other.
 */

const PERIOD_MS = 1_000;
const SAMPLES_PER_PERIOD_COUNT = 200;
const GROUP_SAMPLES_PER_PERIOD_COUNT = 8;

/** The events of the current and the previous period. */
class Volume {
  count = 0;
  previousCount = 0;

  nextPeriod(isAdjacent: boolean): void {
    this.previousCount = isAdjacent ? this.count : 0;
    this.count = 0;
  }

  /** Returns how many events one sample stands for. It includes the current period, so that it rises as a flood begins. */
  blockSize(budgetCount: number): number {
    return Math.ceil(Math.max(this.count + 1, this.previousCount) / budgetCount);
  }
}

interface Group {
  readonly volume: Volume;
  blockSize: number;
  /** The events that remain in the block, and the value of this count at which an event is chosen. */
  leftCount: number;
  chosenAt: number;
}

export class Sampler {
  readonly #random: () => number;
  readonly #groups: (Group | undefined)[] = [];
  readonly #volume = new Volume();
  #periodEndMs = 0;

  constructor(random: () => number) {
    this.#random = random;
  }

  /** Returns the weight with which to record an event, or 0. `groupIndex` must be a small integer. */
  weigh(groupIndex: number, nowMs: number): number {
    if (nowMs >= this.#periodEndMs) this.#nextPeriod(nowMs);
    let group = this.#groups[groupIndex];
    if (group === undefined || group.leftCount === 0) group = this.#nextBlock(groupIndex);
    return --group.leftCount === group.chosenAt ? group.blockSize : 0;
  }

  #nextBlock(groupIndex: number): Group {
    const group = (this.#groups[groupIndex] ??= { volume: new Volume(), blockSize: 0, leftCount: 0, chosenAt: 0 });
    const size = Math.min(
      this.#volume.blockSize(SAMPLES_PER_PERIOD_COUNT),
      group.volume.blockSize(GROUP_SAMPLES_PER_PERIOD_COUNT),
    );
    this.#volume.count += size;
    group.volume.count += size;
    group.blockSize = group.leftCount = size;
    group.chosenAt = Math.floor(this.#random() * size);
    return group;
  }

  /** Ends all blocks, because a large one would last for hours after its flood. */
  #nextPeriod(nowMs: number): void {
    const isAdjacent = nowMs < this.#periodEndMs + PERIOD_MS;
    this.#periodEndMs = nowMs + PERIOD_MS;
    this.#volume.nextPeriod(isAdjacent);
    for (const group of this.#groups) {
      if (group === undefined) continue;
      group.volume.nextPeriod(isAdjacent);
      group.leftCount = 0;
    }
  }
}
