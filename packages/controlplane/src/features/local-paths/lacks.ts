/** Keeps checking which of the configured roots and sockets this node cannot use. */
import { type Finding, findingOf } from '../../node/finding.ts';
import type { PathReport } from './inspect.ts';

const EVERY_MS = 5_000;
/** With very many paths, the checks are rarer. */
const PER_PATH_MS = 10;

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
    if (performance.now() < this.#dueMs) return;
    this.#dueMs = Infinity;
    const reports = await this.#inspect();
    const unusable = reports.filter(({ problem }) => problem !== null);
    this.#confirmed = unusable.filter(
      ({ path, problem }) => problem === 'denied' || (this.#suspects?.has(path) ?? true),
    );
    this.#suspects = new Set(unusable.map(({ path }) => path));
    this.#dueMs = performance.now() + Math.max(EVERY_MS, reports.length * PER_PATH_MS);
  }
}
