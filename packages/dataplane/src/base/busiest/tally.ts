/** The sums for one client or path, and a bounded table of them. */
import { type OutcomeName, TopCounts } from '@flotilla/shared';

/** A rate covers the current step and the previous one. */
const RATE_STEP_MS = 5_000;
const ratePeriodMs = (nowMs: number): number => RATE_STEP_MS + (nowMs % RATE_STEP_MS);

/** A recorded request or connection. */
export interface Sample {
  readonly nowMs: number;
  /** The number of requests or connections that it stands for. */
  readonly weight: number;
  readonly waitMs: number;
  readonly isSlow: boolean;
  readonly isRefused: boolean;
  readonly failure: OutcomeName | null;
  /** The key of its host and path, or null if it has none. */
  readonly pathKey: string | null;
}

/**
 * Unlike `+`, `join` copies its parts. They can be slices of a request head, and V8 keeps the whole head in memory for as
 * long as a slice exists.
 */
export const keyOf = (host: string, name: string): string => [host, name].join(' ');

export function partsOf(key: string): [host: string, name: string] {
  const space = key.indexOf(' ');
  return [key.slice(0, space), key.slice(space + 1)];
}

export class Tally {
  readonly key: string;
  count = 0;
  failedCount = 0;
  refusedCount = 0;
  slowCount = 0;
  totalMs = 0;
  maxMs = 0;
  lastFailure: OutcomeName | null = null;
  lastPathKey: string | null = null;
  #step = 0;
  #stepCount = 0;
  #previousStepCount = 0;
  #stepWaitMs = 0;
  #previousStepWaitMs = 0;

  constructor(key: string) {
    this.key = key;
  }

  add({ nowMs, weight, waitMs, isSlow, isRefused, failure, pathKey }: Sample): void {
    this.#advance(nowMs);
    this.#stepCount += weight;
    this.#stepWaitMs += waitMs * weight;
    this.count += weight;
    if (failure !== null) this.failedCount += weight;
    if (isRefused) this.refusedCount += weight;
    if (isSlow) this.slowCount += weight;
    this.totalMs += waitMs * weight;
    this.maxMs = Math.max(this.maxMs, waitMs);
    this.lastFailure = failure ?? this.lastFailure;
    this.lastPathKey = pathKey ?? this.lastPathKey;
  }

  perSecond(nowMs: number): number {
    this.#advance(nowMs);
    return ((this.#previousStepCount + this.#stepCount) * 1_000) / ratePeriodMs(nowMs);
  }

  /** The mean number of requests that waited at a time. The whole wait of a request counts when it ends. */
  waitingCount(nowMs: number): number {
    this.#advance(nowMs);
    return (this.#previousStepWaitMs + this.#stepWaitMs) / ratePeriodMs(nowMs);
  }

  #advance(nowMs: number): void {
    const step = Math.floor(nowMs / RATE_STEP_MS);
    if (step === this.#step) return;
    this.#previousStepCount = step === this.#step + 1 ? this.#stepCount : 0;
    this.#previousStepWaitMs = step === this.#step + 1 ? this.#stepWaitMs : 0;
    this.#stepCount = this.#stepWaitMs = 0;
    this.#step = step;
  }
}

export type TableName = 'totals' | 'clients' | 'connections' | 'usualPaths' | 'slowPaths' | 'failedPaths';

/** The most frequent keys of all hosts or of one group. Slow and failed paths are apart, so that no flood evicts them. */
export class Tables {
  /** True if a count may differ from the truth. */
  isEstimate = false;
  readonly #tables = new Map<TableName, TopCounts<Tally>>();
  #capacity: number;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  add(name: TableName, key: string, sample: Sample): void {
    const table = this.#tables.getOrInsertComputed(name, () => new TopCounts());
    table.add(key, sample.weight, () => new Tally(key)).add(sample);
    if (sample.weight > 1) this.isEstimate = true;
    this.#trim(table);
  }

  shrink(capacity: number): void {
    this.#capacity = capacity;
    for (const table of this.#tables.values()) this.#trim(table);
  }

  tallies(name: TableName): Tally[] {
    return (this.#tables.get(name)?.entries() ?? []).map(({ item }) => item);
  }

  #trim(table: TopCounts<Tally>): void {
    table.trim(this.#capacity);
    if (table.error > 0) this.isEstimate = true;
  }
}
