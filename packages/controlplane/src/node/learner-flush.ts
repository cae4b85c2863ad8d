/**
 * Non-voters receive entries in batches, up to half a second late. The leader sends them early if a node without them
 * would send requests to the wrong place.
 */
import { backendKey, type Changes, type ReadonlyState } from '../state-machine/index.ts';

/** Bounds the leader's messages while many sessions begin or many backends fail. */
const FLUSH_EVERY_MS = 50;

export class LearnerFlush {
  readonly #flush: () => void;
  #isPaused = false;
  #isDue = false;

  constructor(flush: () => void) {
    this.#flush = flush;
  }

  changed(changes: Changes, state: ReadonlyState): void {
    if (movesTraffic(changes, state)) this.request();
  }

  request(): void {
    this.#isDue = true;
    if (!this.#isPaused) this.#run();
  }

  #run(): void {
    this.#isPaused = this.#isDue;
    if (!this.#isDue) return;
    this.#isDue = false;
    this.#flush();
    setTimeout(() => this.#run(), FLUSH_EVERY_MS).unref();
  }
}

/** True if a node that ignored these changes would send requests to the wrong place. */
export function movesTraffic({ verdicts, drains, backends }: Changes, state: ReadonlyState): boolean {
  if (verdicts.length > 0 || drains.length > 0) return true;
  return backends.some(({ pool, id }) => state.backends.get(backendKey(pool, id))?.config.state !== 'enabled');
}
