/** Counts the results of one backend by kind of request. Clients choose the kinds, so their number is bounded. */
import { familiesOf, type KindResult } from '@flotilla/shared';

/** With more kinds, a new one counts for its folder, and then for its method and extension. */
const MAX_COUNTS = [100, 120, 140];
/** Readers ask about once a second. If there is no room, an idle kind is forgotten soon after they have seen it. */
const IDLE_MS = 60_000;
const CROWDED_IDLE_MS = 3_000;

export class KindCounts {
  readonly #byKind = new Map<string, { readonly counts: Map<KindResult, number>; lastMs: number }>();

  add(kind: string, result: KindResult, nowMs: number): void {
    const hasRoom = (name: string, at: number): boolean =>
      this.#byKind.has(name) || this.#byKind.size < (MAX_COUNTS[at] ?? 0);
    const name = hasRoom(kind, 0) ? kind : [kind, ...familiesOf(kind)].find(hasRoom);
    if (name === undefined) return;
    const entry = this.#byKind.getOrInsertComputed(name, () => ({ counts: new Map(), lastMs: 0 }));
    entry.counts.set(result, (entry.counts.get(result) ?? 0) + 1);
    entry.lastMs = nowMs;
  }

  /** Returns the counts, and forgets idle kinds. */
  *take(nowMs: number): Generator<[kind: string, result: KindResult, count: number]> {
    const idleMs = this.#byKind.size < (MAX_COUNTS[0] ?? 0) ? IDLE_MS : CROWDED_IDLE_MS;
    for (const [kind, { counts, lastMs }] of this.#byKind) {
      if (nowMs - lastMs > idleMs) this.#byKind.delete(kind);
      else for (const [result, count] of counts) yield [kind, result, count];
    }
  }
}
