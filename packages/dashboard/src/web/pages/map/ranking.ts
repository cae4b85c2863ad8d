/** Chooses what to show if there is not room for everything: first what fails, then what is busy. */
import type { Part } from './graph.ts';
import { type Readings, severity } from './readings.ts';

/** The number of items that each click on a "more" box adds. */
const MORE_COUNT = 24;
/** An item replaces a visible one only with this many times its traffic, so that similar items do not take turns. */
const INCUMBENT_FACTOR = 3;
/** The share of its weight that a visible item keeps in each update, so that it outlasts a pause in its traffic. */
const DECAY_RATIO = 0.97;

/** A part, or a group of parts. */
export interface Item {
  readonly id: string;
  readonly parts: readonly Part[];
  /** Decides among idle items. It must be less than any real request rate. */
  readonly bonus?: number;
}

export interface List<T> {
  /** The ID of the box that stands for the hidden items. */
  readonly moreId: string;
  readonly items: readonly T[];
}

export interface Choice<T> {
  /**
   * In the order of the list, so that changing figures do not move them. Items that were picked from beyond a hidden
   * one come first, or the idle start of a long list would push them off the screen.
   */
  readonly shown: readonly T[];
  readonly hidden: readonly Part[];
}

export interface RankingOptions {
  readonly read: Readings;
  /** Parts that are shown whatever their rank. */
  readonly pinned: ReadonlySet<Part>;
  /** The IDs of the open groups, and the ID of a "more" box for each click on it. */
  readonly opened: readonly string[];
  /** `Ranking.weights` of the previous update. */
  readonly previous: ReadonlyMap<string, number>;
}

interface Ranked<T> {
  readonly item: T;
  readonly position: number;
  readonly severity: number;
  readonly rate: number;
  readonly weight: number;
  readonly isPinned: boolean;
}

/** The position decides last, so idle lists share the room evenly. */
const byRank = <T>(a: Ranked<T>, b: Ranked<T>): number =>
  b.severity - a.severity || b.weight - a.weight || a.position - b.position;

export class Ranking {
  /** The weights of the visible items that have had traffic. */
  readonly weights = new Map<string, number>();
  readonly #options: RankingOptions;

  constructor(options: RankingOptions) {
    this.#options = options;
  }

  /** Chooses about `budget` items from all lists together, and at least one from each. */
  choose<T extends Item>(lists: readonly List<T>[], budget: number): Choice<T>[] {
    const ranked = lists.map(({ items }) => items.map((item, position) => this.#rank(item, position)));
    const sorted = ranked.map((list) => list.toSorted(byRank));
    const leaders = sorted.flatMap((list) => list.slice(0, budget)).sort(byRank);
    const winners = new Set(leaders.slice(0, budget));
    return lists.map(({ moreId }, at) => {
      const [list = [], best = []] = [ranked[at], sorted[at]];
      const clicks = this.#options.opened.filter((id) => id === moreId).length;
      const won = best.slice(0, budget).filter((entry) => winners.has(entry)).length;
      const room = Math.max(1, won) + clicks * MORE_COUNT;
      // A box for "1 more" would take as much room as the item.
      const chosen = new Set(best.length === room + 1 ? best : best.slice(0, room));
      for (const entry of chosen) this.#remember(entry);
      const leading: T[] = [];
      const picked: T[] = [];
      const hidden: Part[] = [];
      for (const entry of list)
        if (entry.isPinned || chosen.has(entry)) (hidden.length === 0 ? leading : picked).push(entry.item);
        else for (const part of entry.item.parts) hidden.push(part);
      return { shown: [...picked, ...leading], hidden };
    });
  }

  #rank<T extends Item>(item: T, position: number): Ranked<T> {
    const { read, pinned, opened, previous } = this.#options;
    let [worst, rate, isPinned] = [0, 0, opened.includes(item.id)];
    for (const part of item.parts) {
      const reading = read(part);
      worst = Math.max(worst, severity(reading));
      rate += reading.usage?.requests ?? 0;
      isPinned ||= pinned.has(part);
    }
    const held = previous.get(item.id);
    const traffic = held === undefined ? rate : Math.max(rate * INCUMBENT_FACTOR, held * DECAY_RATIO);
    return { item, position, severity: worst, rate, weight: traffic + (item.bonus ?? 0), isPinned };
  }

  #remember({ item, rate }: Ranked<Item>): void {
    const weight = Math.max(rate * INCUMBENT_FACTOR, (this.#options.previous.get(item.id) ?? 0) * DECAY_RATIO);
    if (weight > 0) this.weights.set(item.id, weight);
  }
}
