/**
 * Counts a backend's consecutive failures as extra load, because a backend that fails quickly looks idle and fast.
 *
 * The backend stays eligible, so errors that all backends share neither empty a pool nor move traffic to its backups.
 */
import type { Chooser, LoadOf } from './chooser.ts';

const GROWTH_FACTOR = 4;
/** Gives a load of four million, which is still an exact integer if multiplied by a weight. */
const FAILURES_MAX_COUNT = 12;
const TRIAL_PAUSE_MIN_MS = 1_000;
const TRIAL_PAUSE_MAX_MS = 10_000;
/** The backend of a one-way protocol never responds, so failures must also expire without a success. */
const EXPIRY_MS = 120_000;

export class FailurePenalty {
  #count = 0;
  #countBeforeResponse = 0;
  #firstMs = 0;
  #lastMs = 0;
  #nextTrialMs = 0;

  responded(): void {
    this.#countBeforeResponse = this.#count;
    this.#count = 0;
  }

  /** `hadResponded` takes back the last success, for a response that broke off. */
  failed(nowMs: number, hadResponded = false): void {
    if (hadResponded) this.#count ||= this.#countBeforeResponse;
    if (nowMs - this.#lastMs > EXPIRY_MS) this.#count = 0;
    if (this.#count === 0) this.#firstMs = nowMs;
    this.#count = Math.min(this.#count + 1, FAILURES_MAX_COUNT);
    this.#lastMs = nowMs;
    this.postponeTrial(nowMs);
  }

  reset(): void {
    this.#count = this.#countBeforeResponse = 0;
  }

  /** A single failure has no effect. */
  get isActive(): boolean {
    return this.#count > 1;
  }

  /** Returns 0 if a trial request is due. */
  load(nowMs: number): number {
    return nowMs < this.#nextTrialMs ? GROWTH_FACTOR ** (this.#count - 1) : 0;
  }

  /** The pause is as long as the backend has been failing, which makes it an exponential backoff. */
  postponeTrial(nowMs: number): void {
    if (nowMs - this.#lastMs > EXPIRY_MS) this.#count = 0;
    const failingMs = this.#lastMs - this.#firstMs;
    this.#nextTrialMs = nowMs + Math.min(Math.max(failingMs, TRIAL_PAUSE_MIN_MS), TRIAL_PAUSE_MAX_MS);
  }
}

export interface PenaltyInputs {
  readonly loadOf: LoadOf;
  readonly penalties: () => readonly FailurePenalty[];
  readonly nowMs: () => number;
}

/** Creates a chooser whose loads include the penalties. It reads the clock only for backends that are failing. */
export function avoidingFailures(inputs: PenaltyInputs, create: (loadOf: LoadOf) => Chooser): Chooser {
  const { loadOf, nowMs } = inputs;
  const penalties = inputs.penalties();
  const chooser = create((index) => {
    const penalty = penalties[index] as FailurePenalty;
    return penalty.isActive ? loadOf(index) + penalty.load(nowMs()) : loadOf(index);
  });
  return {
    choose(keyHash, skip) {
      const index = chooser.choose(keyHash, skip);
      // A trial may hang, so the penalty resumes before its result is known.
      if (index >= 0 && penalties[index]?.isActive === true) penalties[index].postponeTrial(nowMs());
      return index;
    },
  };
}
