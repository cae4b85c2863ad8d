/** Request headers whose names have underscores, or other punctuation than hyphens, are dropped by default. */

/** Clients choose the names, so their number and length are limited. */
const NAMES_MAX_COUNT = 100;
const NAME_MAX_CHARS = 100;

export const dropsUnderscoreHeaders = (listener: { readonly dropUnderscoreHeaders?: boolean }): boolean =>
  listener.dropUnderscoreHeaders !== false;

/** Remembers the names of dropped headers, so that each is logged only once. */
export class SeenHeaderNames {
  readonly #names = new Set<string>();

  /** Returns the name as it is logged, or null if it is known or too many are. */
  add(name: string): string | null {
    const key = name.slice(0, NAME_MAX_CHARS).toLowerCase();
    if (this.#names.size >= NAMES_MAX_COUNT || this.#names.has(key)) return null;
    this.#names.add(key);
    return key;
  }
}
