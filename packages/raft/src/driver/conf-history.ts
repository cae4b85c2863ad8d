/**
 * Tracks the configuration by log index. A snapshot must contain the configuration at its own index, not the latest
 * one.
 */
import type { ConfState, Index } from '../core/types.ts';

export class ConfHistory {
  /** Sorted by index. The first element covers the lowest index that can still be queried. */
  #known: { readonly index: Index; readonly conf: ConfState }[];

  constructor(index: Index, conf: ConfState) {
    this.#known = [{ index, conf }];
  }

  /** Records the configuration from `index` on, replacing any recorded for that or a later index. */
  set(index: Index, conf: ConfState): void {
    while (this.#known.length > 0 && (this.#known.at(-1)?.index ?? -1) >= index) this.#known.pop();
    this.#known.push({ index, conf });
  }

  /** Returns the configuration in effect at `index` and discards earlier ones. */
  at(index: Index): ConfState {
    let found = 0;
    for (let i = 0; i < this.#known.length; i++) if ((this.#known[i]?.index ?? Infinity) <= index) found = i;
    this.#known.splice(0, found);
    const conf = this.#known[0]?.conf;
    if (conf === undefined) throw new Error(`no membership known at index ${index}`);
    return conf;
  }
}
