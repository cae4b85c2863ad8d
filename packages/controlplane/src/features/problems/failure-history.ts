/**
 * Decides from its recent traffic on one node whether a part of a site is failing. Pure: the time is a parameter.
 *
 * The numbers of requests and failures are exact. The outcomes and clients of the failures are a sample, because the
 * proxy threads report only a limited number of them.
 */
import { type OutcomeName, OUTCOMES } from '@flotilla/shared';

export const SLICE_MS = 5_000;
const WINDOW_MS = 3 * SLICE_MS;
/** A quiet site needs this long for enough requests. */
const KEPT_MS = 600_000;
const SLICES_MAX_COUNT = 48;
const CLIENTS_MAX_COUNT = 16;
const SILENCE_MIN_MS = 30_000;

/** Nearly everything fails. This needs few requests, and one client is enough. */
const TOTAL = { failuresCount: 3, ratio: 0.9, successesMaxCount: 15 };
/** A part fails. The failures of the client that has the most are not counted, because it may provoke them. */
const PARTIAL = { requestsCount: 40, failuresCount: 10, ratio: 0.1 };
/** Clients leave long polls all the time, so those that give up count only once this share of the requests fails. */
const GAVE_UP_RATIOS = { leaving: 0.25, outage: 0.75 };
/** A recovery needs as many requests as would have had this many failures, so that chance does not end a problem. */
const RECOVERY_FAILURES_COUNT = 10;

export interface FailureSample {
  readonly client: string;
  readonly outcome: OutcomeName;
  /** The failure was intended, or did the client no harm. */
  readonly isExcused: boolean;
}

export interface Failing {
  readonly sinceMs: number;
  /** The highest share of failed requests so far. */
  readonly ratio: number;
  readonly outcome: OutcomeName | null;
}

class Slice {
  readonly #gaveUpRatio: number;
  endMs = 0;
  successes = 0;
  failures = 0;
  /** The failures that may be intended, such as the responses of filters. It counts only if there are no samples. */
  doubtful = 0;
  samples = 0;
  /** These two leave out the excused samples. */
  readonly outcomes = new Map<OutcomeName, number>();
  readonly clients = new Map<string, number>();

  constructor(gaveUpRatio: number) {
    this.#gaveUpRatio = gaveUpRatio;
  }

  get requests(): number {
    return this.successes + Math.max(this.failures, this.samples);
  }

  add(other: Slice): void {
    this.successes += other.successes;
    this.failures += other.failures;
    this.doubtful += other.doubtful;
    this.samples += other.samples;
    for (const [outcome, count] of other.outcomes) increment(this.outcomes, outcome, count);
    for (const [client, count] of other.clients) increment(this.clients, client, count);
  }

  /** Estimates the failures that count: all of them, and those of all clients but the one with the most. */
  estimate(): { readonly all: number; readonly ofOthers: number; readonly ignoresGaveUp?: boolean } {
    if (this.samples === 0) return { all: Math.max(0, this.failures - this.doubtful), ofOthers: 0 };
    const scale = Math.max(1, this.failures / this.samples);
    const sampled = this.outcomes.values().reduce((sum, count) => sum + count, 0);
    const ignoresGaveUp = sampled * scale < this.#gaveUpRatio * this.requests;
    const gaveUp = ignoresGaveUp ? (this.outcomes.get('client-gave-up') ?? 0) : 0;
    const all = (sampled - gaveUp) * scale;
    const topShare = Math.max(0, ...this.clients.values()) / Math.max(1, sampled);
    return { all, ofOthers: all * (1 - topShare), ignoresGaveUp };
  }
}

function increment<K>(counts: Map<K, number>, key: K, count: number): void {
  counts.set(key, (counts.get(key) ?? 0) + count);
}

/**
 * Judges the same traffic twice. On a site whose clients always leave, an outage thus begins and ends as on any other,
 * and muting the one problem does not hide the other.
 */
export class SiteHistory {
  readonly #outage = new FailureHistory(GAVE_UP_RATIOS.outage);
  readonly #leaving = new FailureHistory(GAVE_UP_RATIOS.leaving);
  readonly #both = [this.#outage, this.#leaving];
  /** It stays while other outcomes take over, so that there is no gap before the outage is found. */
  #lastLeaving: Failing | null = null;

  get outage(): Failing | null {
    return this.#outage.failing;
  }

  get leaving(): Failing | null {
    return this.#lastLeaving;
  }

  get isCalm(): boolean {
    return this.#both.every(({ isCalm }) => isCalm);
  }

  addCounts(requests: number, failures: number, doubtful = 0): void {
    for (const history of this.#both) history.addCounts(requests, failures, doubtful);
  }

  addSample(sample: FailureSample): void {
    for (const history of this.#both) history.addSample(sample);
  }

  /** Must be called every `SLICE_MS`. */
  closeSlice(nowMs: number): void {
    for (const history of this.#both) history.closeSlice(nowMs);
    const { failing } = this.#leaving;
    if (failing === null || failing.outcome === 'client-gave-up') this.#lastLeaving = failing;
  }
}

class FailureHistory {
  readonly #gaveUpRatio: number;
  #open: Slice;
  /** The oldest come first. Slices without requests are omitted. */
  #slices: Slice[] = [];
  #failing: Failing | null = null;
  /** When the recent requests last had enough failures for the site to count as failing. */
  #foundMs = 0;

  constructor(gaveUpRatio: number) {
    this.#gaveUpRatio = gaveUpRatio;
    this.#open = new Slice(gaveUpRatio);
  }

  get failing(): Failing | null {
    return this.#failing;
  }

  /** True if nothing that is left could contribute to a problem. */
  get isCalm(): boolean {
    return this.#failing === null && this.#slices.every((slice) => slice.estimate().all === 0);
  }

  addCounts(requests: number, failures: number, doubtful: number): void {
    this.#open.successes += Math.max(0, requests - failures);
    this.#open.failures += failures;
    this.#open.doubtful += doubtful;
  }

  addSample({ client, outcome, isExcused }: FailureSample): void {
    const { outcomes, clients } = this.#open;
    this.#open.samples++;
    if (isExcused || ['none', 'client'].includes(OUTCOMES[outcome].fault)) return;
    increment(outcomes, outcome, 1);
    // A client with most of the failures is among the first.
    if (clients.has(client) || clients.size < CLIENTS_MAX_COUNT) increment(clients, client, 1);
  }

  closeSlice(nowMs: number): void {
    this.#open.endMs = nowMs;
    if (this.#open.requests > 0) this.#slices.push(this.#open);
    this.#open = new Slice(this.#gaveUpRatio);
    this.#slices = this.#slices.filter(({ endMs }) => nowMs - endMs < KEPT_MS).slice(-SLICES_MAX_COUNT);
    const found = this.#findFailing(nowMs);
    if (found !== null) this.#foundMs = nowMs;
    const known = this.#failing;
    if (known === null) this.#failing = found;
    else if (this.#hasEnded(known, nowMs)) [this.#failing, this.#slices] = [null, []];
    else if (found !== null)
      this.#failing = { ...found, sinceMs: known.sinceMs, ratio: Math.max(found.ratio, known.ratio) };
    // A busy site needs no older slices.
    if (this.#failing === null) this.#slices = this.#window(nowMs, WINDOW_MS, PARTIAL.requestsCount).slices;
  }

  /** Returns the traffic of the last `spanMs`. On a quiet site, it goes further back until it has `requestsCount` requests. */
  #window(nowMs: number, spanMs: number, requestsCount: number): { slices: Slice[]; sum: Slice } {
    const sum = new Slice(this.#gaveUpRatio);
    const slices: Slice[] = [];
    for (const slice of this.#slices.toReversed()) {
      if (nowMs - slice.endMs > spanMs - SLICE_MS / 2 && sum.requests >= requestsCount) break;
      sum.add(slice);
      slices.unshift(slice);
    }
    return { slices, sum };
  }

  #findFailing(nowMs: number): Failing | null {
    const total = this.#window(nowMs, WINDOW_MS, TOTAL.failuresCount);
    if (isTotal(total.sum) && total.sum.estimate().all >= TOTAL.failuresCount) {
      const found = lasting(total, nowMs);
      if (found !== null) return found;
    }
    const partial = this.#window(nowMs, WINDOW_MS, PARTIAL.requestsCount);
    const isPartial = partial.sum.estimate().ofOthers >= PARTIAL.failuresCount && ratioOf(partial.sum) >= PARTIAL.ratio;
    return isPartial ? lasting(partial, nowMs) : null;
  }

  #hasEnded({ ratio, outcome }: Failing, nowMs: number): boolean {
    // Just below their limit, clients that give up do not count at all, so a small dip looks like a full recovery.
    if (outcome === 'client-gave-up' && nowMs - this.#foundMs < SILENCE_MIN_MS) return false;
    const badMs = this.#slices.filter((slice) => slice.estimate().all > 0).map(({ endMs }) => endMs);
    const [firstMs = 0, lastMs = 0] = [badMs[0], badMs.at(-1)];
    // Without requests, nothing shows a recovery. The problem then ends once several failures are overdue.
    const gapMs = (lastMs - firstMs) / Math.max(1, badMs.length - 1);
    if (nowMs - lastMs >= Math.max(SILENCE_MIN_MS, 5 * gapMs)) return true;
    const neededCount = RECOVERY_FAILURES_COUNT / ratio;
    const { sum } = this.#window(nowMs, 2 * SLICE_MS, neededCount);
    return sum.requests >= neededCount && ratioOf(sum) < Math.min(ratio / 4, 0.8 * PARTIAL.ratio);
  }
}

function isTotal(sum: Slice): boolean {
  return sum.estimate().all >= TOTAL.ratio * sum.requests && sum.successes <= TOTAL.successesMaxCount;
}

/** The share of failures, without those of a client that may provoke them. */
function ratioOf(sum: Slice): number {
  const { all, ofOthers } = sum.estimate();
  if (isTotal(sum)) return all / sum.requests;
  return ofOthers / Math.max(1, sum.requests - (all - ofOthers));
}

/** Returns null for a burst that is over, or that fell into two consecutive slices by chance. */
function lasting({ slices, sum }: { slices: readonly Slice[]; sum: Slice }, nowMs: number): Failing | null {
  const bad = slices.filter((slice) => slice.estimate().all >= (PARTIAL.ratio / 2) * slice.requests);
  const [first, last] = [bad[0], bad.at(-1)];
  if (first === undefined || last?.endMs !== nowMs || nowMs - first.endMs < 1.5 * SLICE_MS) return null;
  const { ignoresGaveUp = false } = sum.estimate();
  const counted = [...sum.outcomes].filter(([name]) => !ignoresGaveUp || name !== 'client-gave-up');
  const [outcome = null] = counted.sort(([, a], [, b]) => b - a).map(([name]) => name);
  return { sinceMs: first.endMs - SLICE_MS, ratio: ratioOf(sum), outcome };
}
