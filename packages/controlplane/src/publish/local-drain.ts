/** Starts and ends the drain of this node's proxy threads. */
import type { DrainRow } from '../state-machine/index.ts';

export interface DrainTarget {
  drain(deadlineMs: number): void;
  undrain(): void;
}

/** Makes this node's proxy threads follow the drain that is committed for it. */
export class LocalDrain {
  readonly #target: DrainTarget;
  /** What the threads were told; null: nothing yet, and they may still follow a control thread that died. */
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
