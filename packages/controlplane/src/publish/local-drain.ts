/** Starts and ends the drain of this node's proxy threads. */
import type { DrainRow } from '../state-machine/index.ts';

export interface DrainTarget {
  drain(deadlineMs: number): void;
  undrain(): void;
}

/** Reconciles this node's proxy threads with its committed drain. */
export class LocalDrain {
  readonly #target: DrainTarget;
  /**
   * The state last sent to the threads. Null at first, since they may still be draining for a previous control thread.
   */
  #draining: boolean | null = null;

  constructor(target: DrainTarget) {
    this.#target = target;
  }

  follow(row: Pick<DrainRow, 'phase' | 'phaseSinceMs' | 'deadlineMs'> | undefined, logTimeMs: number): void {
    const wanted = row !== undefined && row.phase !== 'withdrawing';
    if (wanted === this.#draining) return;
    this.#draining = wanted;
    if (!wanted) this.#target.undrain();
    else this.#target.drain(Math.max(0, row.deadlineMs - (logTimeMs - row.phaseSinceMs)));
  }
}
