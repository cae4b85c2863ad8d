/**
 * Collects the checkers' findings. The first violation ends the run. It is recorded instead of thrown, because the code
 * under test may be the checker's caller, and would catch it.
 */
export interface Violation {
  /** Name of the property. */
  readonly checker: string;
  readonly text: string;
  readonly atMs: number;
}

export class Violations {
  first: Violation | null = null;
  readonly #nowMs: () => number;
  readonly #onFirst: () => void;

  constructor(nowMs: () => number, onFirst: () => void) {
    this.#nowMs = nowMs;
    this.#onFirst = onFirst;
  }

  assert(condition: boolean, checker: string, text: () => string): void {
    if (condition || this.first !== null) return;
    this.first = { checker, text: text(), atMs: this.#nowMs() };
    this.#onFirst();
  }
}
