/** Keeps checking which of the configured roots and sockets this node cannot use. */
import { type Finding, findingOf } from '../../node/finding.ts';
import type { PathReport } from './inspect.ts';

const EVERY_MS = 5_000;
/** With very many paths, the checks take at most this share of the time. */
const REST_RATIO = 200;

export class Lacks {
  readonly #inspect: () => Promise<PathReport[]>;
  /** The paths that were unusable at the latest check, or null before the first. */
  #suspects: ReadonlySet<string> | null = null;
  #confirmed: readonly PathReport[] = [];
  #dueMs = 0;

  constructor(inspect: () => Promise<PathReport[]>) {
    this.#inspect = inspect;
  }

  get count(): number {
    return this.#confirmed.length;
  }

  findings(subject: string): Finding[] {
    const texts = this.#confirmed.map(({ message }) => `Node ${subject} cannot serve everything: ${message}`);
    // `doctor` and `status` have their own lines about paths.
    return findingOf(texts, { code: 'node-incomplete', subject }).map((finding) => ({ ...finding, warnings: [] }));
  }

  /** A deployment removes a socket or directory for a moment, so a running node needs two checks to report one. */
  async check(): Promise<void> {
    const startMs = performance.now();
    if (startMs < this.#dueMs) return;
    this.#dueMs = Infinity;
    const unusable = (await this.#inspect()).filter(({ problem }) => problem !== null);
    this.#confirmed = unusable.filter(
      ({ path, problem }) => problem === 'denied' || (this.#suspects?.has(path) ?? true),
    );
    this.#suspects = new Set(unusable.map(({ path }) => path));
    const restMs = Math.min((performance.now() - startMs) * REST_RATIO, 6 * EVERY_MS);
    this.#dueMs = performance.now() + Math.max(EVERY_MS, restMs);
  }
}
