/** The counters of one backend behind one listener. */
import { DURATION_BUCKETS_SECONDS, type OutcomeName } from '@flotilla/shared';

export const CODE_CLASSES = ['none', '1xx', '2xx', '3xx', '4xx', '5xx'] as const;
/** The index of the first duration bucket in a backend's counts, which start with the status classes. */
export const FIRST_BUCKET = CODE_CLASSES.length;
/** The index of the total duration in milliseconds, which follows the buckets. */
export const DURATION_SUM = FIRST_BUCKET + DURATION_BUCKETS_SECONDS.length + 1;

export const newCounts = (): number[] => Array.from({ length: DURATION_SUM + 1 }, () => 0);

interface OutcomeCounts {
  attempts: number;
  /** Failed attempts that were followed by another. They are among `attempts`. */
  retried: number;
  /** Failures that clients saw. */
  failed: number;
}

export class BackendStats {
  readonly counts = newCounts();
  /** Successful attempts have their own counter, which spares most requests a lookup by the outcome's name. */
  successCount = 0;
  /** Null until there is an outcome other than success. */
  outcomes: Map<OutcomeName, OutcomeCounts> | null = null;

  attempt(outcome: OutcomeName): void {
    if (outcome === 'success') this.successCount++;
    else this.#of(outcome).attempts++;
  }

  /** Marks a failed attempt, which the caller has counted, as retried. */
  retried(outcome: OutcomeName): void {
    this.#of(outcome).retried++;
  }

  failed(outcome: OutcomeName, count = 1): void {
    this.#of(outcome).failed += count;
  }

  #of(outcome: OutcomeName): OutcomeCounts {
    return (this.outcomes ??= new Map()).getOrInsertComputed(outcome, () => ({ attempts: 0, retried: 0, failed: 0 }));
  }
}
