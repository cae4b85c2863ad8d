/**
 * Tracks how long the leader has continuously observed a condition. Timers restart in each term, so a leader change can
 * delay a timeout but never makes it fire early.
 */

export class Durations {
  #term = -1;
  #sinceMs = new Map<string, number>();

  /**
   * `keys` maps each key whose condition currently holds to its timeout in milliseconds. Returns the keys that have
   * timed out.
   */
  overdue(keys: ReadonlyMap<string, number>, term: number, nowMs: number): string[] {
    if (term !== this.#term) this.#sinceMs.clear();
    this.#term = term;
    this.#sinceMs = new Map([...keys.keys()].map((key) => [key, this.#sinceMs.get(key) ?? nowMs]));
    return [...keys].flatMap(([key, limitMs]) => (nowMs - (this.#sinceMs.get(key) ?? nowMs) >= limitMs ? [key] : []));
  }
}
