/** What is normal for the requests of a pool on one proxy thread: their latency, their rate and their share of bad ones. */
import type { AvoidReason } from '@flotilla/shared';
import type { Background } from './peer-comparison.ts';

/** A response is late if it takes this many times as long as this part of the responses do, and at least the minimum. */
const LATE_RATIO = 3;
const QUANTILE = 0.75;
const LATE_MIN_MS = 250;
/** Latencies below the second bucket all give the minimum. The last bucket begins at about an hour. */
const FIRST_BUCKET_MS = LATE_MIN_MS / LATE_RATIO;
const BUCKETS_PER_DOUBLING_COUNT = 3;
const BUCKETS_COUNT = 48;
const SAMPLES_MIN_COUNT = 4;
const SAMPLES_SURE_COUNT = 16;
/** All counts are halved at this number, so that they describe the last few hundred requests. */
const SAMPLES_MAX_COUNT = 512;

/** The weight of one response in the recent latency, and how many times that latency it counts as at most. */
const RECENT_WEIGHT_RATIO = 0.2;
const RECENT_STEP_RATIO = 4;

/** A surge is a second with this many times the usual requests, plus this many standard deviations and a margin. */
const SECOND_MS = 1_000;
const SURGE_RATIO = 1.5;
const SURGE_DEVIATIONS_COUNT = 3;
const SURGE_MARGIN_COUNT = 3;
const RATE_WEIGHT_RATIO = 0.25;

export class PoolProfile {
  /** When requests last arrived much faster than usual. */
  surgeMs = -Infinity;
  /** The latency of the last few responses. A single slow one changes it little. */
  recentMs = 0;
  readonly #buckets = new Float32Array(BUCKETS_COUNT);
  #timedCount = 0;
  #attemptsCount = 0;
  readonly #badCounts = { errors: 0, slow: 0 };
  #sinceMs: number;
  #secondEndMs = 0;
  #secondCount = 0;
  #usualCount = 0;
  #surgeCount = 0;

  constructor(nowMs: number) {
    this.#sinceMs = nowMs;
  }

  noteAttempt(nowMs: number): void {
    if (nowMs >= this.#secondEndMs) this.#endSecond(nowMs);
    if (++this.#secondCount > this.#surgeCount) this.surgeMs = nowMs;
    if (++this.#attemptsCount < SAMPLES_MAX_COUNT) return;
    this.#attemptsCount /= 2;
    this.#badCounts.errors /= 2;
    this.#badCounts.slow /= 2;
    this.#sinceMs = (this.#sinceMs + nowMs) / 2;
    if (this.#timedCount < SAMPLES_MAX_COUNT / 2) return;
    this.#timedCount /= 2;
    for (let bucket = 0; bucket < BUCKETS_COUNT; bucket++)
      this.#buckets[bucket] = (this.#buckets[bucket] as number) / 2;
  }

  /** The rate of the last few seconds. */
  get attemptsPerMs(): number {
    return this.#usualCount / SECOND_MS;
  }

  #endSecond(nowMs: number): void {
    const idleSecondsCount = Math.floor((nowMs - this.#secondEndMs) / SECOND_MS);
    this.#usualCount += (this.#secondCount - this.#usualCount) * RATE_WEIGHT_RATIO;
    this.#usualCount *= (1 - RATE_WEIGHT_RATIO) ** idleSecondsCount;
    const deviationCount = Math.sqrt(this.#usualCount);
    this.#surgeCount = this.#usualCount * SURGE_RATIO + deviationCount * SURGE_DEVIATIONS_COUNT + SURGE_MARGIN_COUNT;
    this.#secondCount = 0;
    this.#secondEndMs = nowMs + SECOND_MS;
  }

  noteLatency(latencyMs: number): void {
    const doublings = latencyMs <= FIRST_BUCKET_MS ? 0 : Math.log2(latencyMs / FIRST_BUCKET_MS);
    const bucket = Math.min(Math.ceil(doublings * BUCKETS_PER_DOUBLING_COUNT), BUCKETS_COUNT - 1);
    this.#buckets[bucket] = (this.#buckets[bucket] as number) + 1;
    this.#timedCount++;
    const countedMs = Math.min(latencyMs, Math.max(this.recentMs, FIRST_BUCKET_MS) * RECENT_STEP_RATIO);
    this.recentMs += (Math.max(1, countedMs) - this.recentMs) * RECENT_WEIGHT_RATIO;
  }

  noteBad(reason: AvoidReason): void {
    this.#badCounts[reason]++;
  }

  /** Returns Infinity until some responses have arrived. */
  lateAfterMs(): number {
    if (this.#timedCount < SAMPLES_MIN_COUNT) return Infinity;
    let bucket = 0;
    for (let count = this.#buckets[0] as number; count < this.#timedCount * QUANTILE && bucket < BUCKETS_COUNT - 1; )
      count += this.#buckets[++bucket] as number;
    // The first responses are few, and the fast ones among them.
    const margin = this.#timedCount < SAMPLES_SURE_COUNT ? 2 : 1;
    return margin * LATE_MIN_MS * 2 ** (bucket / BUCKETS_PER_DOUBLING_COUNT);
  }

  /** `ownBadCount` is the part of the bad attempts that the backend in question may have caused. */
  background(reason: AvoidReason, ownBadCount: number, nowMs: number): Background {
    return {
      badRatio: Math.max(0, this.#badCounts[reason] - ownBadCount) / Math.max(1, this.#attemptsCount),
      attemptsPerMs: this.#attemptsCount / Math.max(1, nowMs - this.#sinceMs),
    };
  }
}
