/**
 * For how long the leader has seen something without a break. What it saw in an earlier term does not count: it has not looked since, so
 * after a change of leader a deadline comes late rather than early.
 */

export class Durations {
  #term = -1;
  #sinceMs = new Map<string, number>();

  /** `keys`: all for which it is true now. Answers those that have lasted for as long as they are given, in milliseconds. */
  overdue(keys: ReadonlyMap<string, number>, term: number, nowMs: number): string[] {
    if (term !== this.#term) this.#sinceMs.clear();
    this.#term = term;
    this.#sinceMs = new Map([...keys.keys()].map((key) => [key, this.#sinceMs.get(key) ?? nowMs]));
    return [...keys].flatMap(([key, limitMs]) => (nowMs - (this.#sinceMs.get(key) ?? nowMs) >= limitMs ? [key] : []));
  }
}
