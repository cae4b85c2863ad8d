/**
 * Who leads, as the log tells it, so that every node lists the same leaders in the same places, also those that it learns of later.
 *
 * Only leaders tick. But the last tick of a former leader may be passed on to the next one, so it takes two in a row.
 */
import type { Happening } from '../state/result.ts';

/** What names a node as the author of a command. */
const OWN = 'node:';

interface Tick {
  readonly index: number;
  readonly timeMs: number;
  readonly term: number;
  readonly author: string;
}

export class Leadership {
  #last: Tick | null = null;
  /** Null: the log began before what is known, and so may have this leader. */
  #toldTerm: number | null = 0;

  /** The state came from a snapshot. */
  forget(): void {
    this.#last = null;
    this.#toldTerm = null;
  }

  /** A new leader, at its first tick; null where there is none. */
  ticked(tick: Tick): Happening | null {
    const first = this.#last;
    if (tick.term === this.#toldTerm) return null;
    this.#last = tick;
    if (first?.term !== tick.term || first.author !== tick.author || !tick.author.startsWith(OWN)) return null;
    const isKnown = this.#toldTerm !== null;
    this.#toldTerm = tick.term;
    if (!isKnown) return null;
    const { index, timeMs, term } = first;
    return {
      index,
      timeMs,
      kind: 'leader',
      target: tick.author.slice(OWN.length),
      summary: `leads since term ${term}`,
    };
  }
}
