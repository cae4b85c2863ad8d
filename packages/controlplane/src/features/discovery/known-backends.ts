/**
 * What a name stands for, after many answers: servers may give a part of the addresses each time, in turn, or leave one out for a
 * moment. An address is there as soon as an answer has it, and gone when several have not had it for some time. Pure.
 */
import type { DiscoverConfig } from '@flotilla/shared/schema';
import { missedAnswersMin, patienceMaxMs, patienceRatio } from '../../limits.ts';
import type { DiscoveredItem } from '../../state-machine/index.ts';
import type { Answer } from './lookup.ts';

interface Known {
  item: DiscoveredItem;
  /** When the first answer lacked it; null: the last one had it. */
  missingSinceMs: number | null;
  missedCount: number;
}

export class KnownBackends {
  /** By address, the oldest first: who is there stays where there are too many. */
  readonly #known: Map<string, Known>;
  /** The longest time after which an address came back: where answers are parts of the whole, patience must grow with it. */
  #absenceMs = 0;
  /** The last answer and how long it holds: until then caches repeat it, which says nothing new. */
  #answer = { text: '', untilMs: -Infinity };

  /** `present`: what was known before, by others. */
  constructor(present: readonly DiscoveredItem[]) {
    this.#known = new Map(present.map((item) => [item.address, { item, missingSinceMs: null, missedCount: 0 }]));
  }

  /** The backends after this answer, and how many of its addresses are too many. */
  take(
    answer: Answer,
    nowMs: number,
    { removeAfterMs, maxBackends }: Pick<DiscoverConfig, 'removeAfterMs' | 'maxBackends'>,
  ): { readonly items: readonly DiscoveredItem[]; readonly ignoredCount: number } {
    const { items } = answer;
    const counts = answer.isComplete && this.#isNew(answer, nowMs);
    const given = new Map(items.map((item) => [item.address, item]));
    for (const [address, known] of this.#known) {
      const item = given.get(address);
      if (item !== undefined) this.#seen(known, item, nowMs);
      else if (counts && this.#isGone(known, nowMs, removeAfterMs)) this.#known.delete(address);
    }
    const fresh = items.filter(({ address }) => !this.#known.has(address)).toSorted(byPreference);
    for (const item of fresh) {
      if (this.#known.size >= maxBackends && !this.#makeRoom()) break;
      this.#known.set(item.address, { item, missingSinceMs: null, missedCount: 0 });
    }
    for (const address of [...this.#known.keys()].slice(maxBackends)) this.#known.delete(address);
    const ignored = [...given.keys()].filter((address) => !this.#known.has(address));
    return { items: [...this.#known.values()].map(({ item }) => item), ignoredCount: ignored.length };
  }

  /** All instances of a service may be replaced at once: new ones do not wait for those that went. Not where answers are parts. */
  #makeRoom(): boolean {
    if (this.#absenceMs > 0) return false;
    const missing = [...this.#known.entries()].find(([, { missingSinceMs }]) => missingSinceMs !== null);
    return missing !== undefined && this.#known.delete(missing[0]);
  }

  #isNew({ items, ttlMs }: Answer, nowMs: number): boolean {
    const text = items
      .map(({ address }) => address)
      .toSorted()
      .join();
    if (text === this.#answer.text && nowMs < this.#answer.untilMs) return false;
    this.#answer = { text, untilMs: nowMs + ttlMs };
    return true;
  }

  #seen(known: Known, item: DiscoveredItem, nowMs: number): void {
    if (known.missingSinceMs !== null) this.#absenceMs = Math.max(this.#absenceMs, nowMs - known.missingSinceMs);
    known.item = item;
    known.missingSinceMs = null;
    known.missedCount = 0;
  }

  #isGone(known: Known, nowMs: number, removeAfterMs: number): boolean {
    known.missingSinceMs ??= nowMs;
    known.missedCount++;
    // Asked for: every answer is believed at once.
    if (removeAfterMs === 0) return true;
    const patienceMs = Math.max(removeAfterMs, Math.min(this.#absenceMs * patienceRatio, patienceMaxMs));
    return known.missedCount >= missedAnswersMin && nowMs - known.missingSinceMs >= patienceMs;
  }
}

/** Reserves last; otherwise the same choice on every node. */
function byPreference(a: DiscoveredItem, b: DiscoveredItem): number {
  return a.priority - b.priority || (a.address < b.address ? -1 : 1);
}
