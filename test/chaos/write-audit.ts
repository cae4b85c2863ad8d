/**
 * Compares acknowledged writes with successive reads of the configuration history. Each read verifies every write that
 * the history must still hold, because a later fault can lose a write that an earlier read found.
 */
import type { WriterReport } from '../harness/writer.ts';

export const HISTORY_LIMIT = 1_000;

type Write = WriterReport['acknowledged'][number];

export interface WriteCounts {
  readonly acknowledged: number;
  readonly lost: number;
  /** Writes that expired from the history before any read. This is a failure of the test, not of the cluster. */
  readonly unverified: number;
}

export class WriteAudit {
  readonly #outcomes = new Map<Write, 'found' | 'lost' | 'unverified'>();
  readonly errors: string[] = [];

  get counts(): WriteCounts {
    const { lost = [], unverified = [] } = Object.groupBy(this.#outcomes.values(), (outcome) => outcome);
    return { acknowledged: this.#outcomes.size, lost: lost.length, unverified: unverified.length };
  }

  /** `history` maps revisions to summaries. It must come from a consistent read that began after the last write. */
  compare(backend: string, writes: readonly Write[], history: ReadonlyMap<number, string>): void {
    // Counting back from the newest revision keeps a truncated history from passing as an expired one.
    const lastExpired = Math.max(0, ...history.keys()) - HISTORY_LIMIT;
    for (const [at, write] of writes.entries()) {
      const { revision, weight } = write;
      // Weights repeat in a cycle. After many refusals, a write can set the current weight, which adds no revision.
      if (weight === writes[at - 1]?.weight) continue;
      const previous = this.#outcomes.get(write);
      const isExpired = revision <= lastExpired;
      if (previous === 'lost' || (previous !== undefined && isExpired)) continue;
      const summary = history.get(revision) ?? '';
      if (summary.includes(`api/${backend}: weight`) && summary.endsWith(`→ ${weight}`)) {
        this.#outcomes.set(write, 'found');
        continue;
      }
      this.#outcomes.set(write, isExpired ? 'unverified' : 'lost');
      const finding = isExpired ? 'it expired from the history before the test could read it' : `found "${summary}"`;
      this.errors.push(`revision ${revision}: ${backend} := ${weight} was acknowledged; ${finding}`);
    }
  }
}
