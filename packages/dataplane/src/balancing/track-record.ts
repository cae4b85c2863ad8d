/**
 * How a backend has served the recent requests of this node. All proxy threads share it.
 *
 * Load-aware algorithms count consecutive failures as extra load, because a backend that fails quickly looks idle and
 * fast. Adaptive pools keep their own values in the same record.
 *
 * Times are passed by the clock of the calling thread.
 */
import { CONDITION, CONDITION_LENGTH, type ConditionTable, sharedClockMs } from '@flotilla/shared';

const GROWTH_FACTOR = 4;
/** Gives a load of four million, which is still an exact integer if multiplied by a weight. */
const PENALTY_MAX_COUNT = 12;
const FAILURES_MASK = 2 ** PENALTY_MAX_COUNT - 1;
const TRIAL_PAUSE_MIN_MS = 1_000;
const TRIAL_PAUSE_MAX_MS = 10_000;
/** The backend of a one-way protocol never responds, so failures must also expire without a success. */
const FAILURES_EXPIRY_MS = 120_000;

/** The table is null until the control thread has sent it, and is replaced if that thread restarts. */
export interface ConditionSource {
  readonly table: ConditionTable | null;
}

const UNSHARED: ConditionSource = { table: null };

/** The number of set bits below the lowest clear one. */
export const trailingOnes = (bits: number): number => 31 - Math.clz32(~bits & (bits + 1));

export class TrackRecord {
  #source: ConditionSource;
  readonly #slot: number;
  readonly #owner: number;
  #table: ConditionTable | null = null;
  #values: Float64Array | null = null;

  constructor(source: ConditionSource | undefined, slot: number, owner: number) {
    this.#source = source ?? UNSHARED;
    this.#slot = slot;
    this.#owner = owner;
  }

  /** Stops sharing, because the slot may now describe another server. */
  retire(): void {
    this.#source = UNSHARED;
  }

  /** The backend's statistics, indexed by `CONDITION`. Do not keep the array: a restart of the control thread replaces it. */
  get values(): Float64Array {
    const values = this.#values;
    const isCurrent = this.#source.table === this.#table && values !== null && values[CONDITION.owner] === this.#owner;
    return isCurrent ? values : this.#claim();
  }

  get(field: number): number {
    return this.values[field] as number;
  }

  /** An unchanged value is not written, so that other threads keep it in their caches. */
  set(field: number, value: number): void {
    const { values } = this;
    if (values[field] !== value) values[field] = value;
  }

  reset(): void {
    this.values.fill(0, CONDITION.owner + 1);
  }

  responded(): void {
    this.set(CONDITION.failures, (this.get(CONDITION.failures) << 1) & FAILURES_MASK);
  }

  /** `hadResponded` takes back the last success, for a response that broke off. */
  failed(nowMs: number, hadResponded = false): void {
    this.#expire(nowMs);
    const before = this.get(CONDITION.failures);
    const bits = (hadResponded && (before & 1) === 0 ? before : before << 1) | 1;
    this.set(CONDITION.failures, bits & FAILURES_MASK);
    this.set(CONDITION.lastFailureMs, sharedClockMs(nowMs));
    if ((bits & 2) === 0) this.set(CONDITION.firstFailureMs, sharedClockMs(nowMs));
    this.postponeTrial(nowMs);
  }

  /** A single failure has no effect. An avoided backend has no penalty, which would keep its trials from it. */
  get hasPenalty(): boolean {
    const { values } = this;
    return ((values[CONDITION.failures] as number) & 3) === 3 && values[CONDITION.avoided] === 0;
  }

  /** Returns 0 if a trial request is due. */
  penaltyLoad(nowMs: number): number {
    if (sharedClockMs(nowMs) >= this.get(CONDITION.penaltyUntilMs)) return 0;
    return GROWTH_FACTOR ** (trailingOnes(this.get(CONDITION.failures)) - 1);
  }

  /** The pause is as long as the backend has been failing, which makes it an exponential backoff. */
  postponeTrial(nowMs: number): void {
    this.#expire(nowMs);
    const failingMs = this.get(CONDITION.lastFailureMs) - this.get(CONDITION.firstFailureMs);
    const pauseMs = Math.min(Math.max(failingMs, TRIAL_PAUSE_MIN_MS), TRIAL_PAUSE_MAX_MS);
    this.set(CONDITION.penaltyUntilMs, sharedClockMs(nowMs) + pauseMs);
  }

  #expire(nowMs: number): void {
    if (sharedClockMs(nowMs) - this.get(CONDITION.lastFailureMs) > FAILURES_EXPIRY_MS) this.set(CONDITION.failures, 0);
  }

  #claim(): Float64Array {
    const table = (this.#table = this.#source.table);
    const start = this.#slot * CONDITION_LENGTH;
    const values = table?.values.subarray(start, start + CONDITION_LENGTH) ?? new Float64Array(CONDITION_LENGTH);
    if (values[CONDITION.owner] !== this.#owner) values.fill(0)[CONDITION.owner] = this.#owner;
    return (this.#values = values);
  }
}
