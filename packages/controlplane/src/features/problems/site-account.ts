/**
 * Decides from the traffic of all nodes whether a site is failing. Pure: the time is a parameter.
 *
 * | the site fails if | for |
 * |---|---|
 * | nine in ten requests fail, of several clients | three slices |
 * | one in ten fails, not counting the client with the most failures, which may provoke them | three slices |
 * | several clients find no backend in a pool, however small their share is | three slices |
 * | one client fails, and nobody else is served or has a working connection | half a minute |
 *
 * It has recovered only once a request has succeeded.
 */
import { addFailed, addTally, emptyTally, type Reason, requestsOf, SLICE_MS, type Tally, totalOf } from './tally.ts';

const WINDOW_MS = 3 * SLICE_MS;
/** A quiet site needs this long for enough requests. */
const KEPT_MS = 600_000;
const SLICES_MAX_COUNT = 48;
/** After this time without a failure, one success ends a problem. */
export const CALM_MS = 30_000;

const TOTAL = { failuresCount: 3, ratio: 0.9, answeredMaxCount: 15 };
const PARTIAL = { requestsCount: 40, failuresCount: 10, ratio: 0.1 };
/** Other visitors may just be rare, so the time is at least this multiple of their longest recent pause. */
const ALONE = { spanMs: 30_000, pausesCount: 3 };
/** Handshakes without a known fault count only in a slice in which this many fail, and no request is answered. */
const HANDSHAKES = { failuresCount: 4, clientsCount: 3 };
/** Clients leave long polls all the time, so those that give up count only once this share of the requests fails. */
const GAVE_UP_RATIOS = { leaving: 0.25, outage: 0.75 };
/** A recovery needs as many requests as would have had this many failures, so that chance does not end a problem. */
const RECOVERY_FAILURES_COUNT = 10;

export interface Failing {
  readonly sinceMs: number;
  /** The highest share of failed requests. */
  readonly ratio: number;
  readonly reason: Reason | null;
  readonly causeIds: readonly string[];
  readonly nodes: readonly string[];
}

interface Slice {
  readonly endMs: number;
  readonly tally: Tally;
}

interface Window {
  /** The oldest come first. */
  readonly slices: readonly Slice[];
  readonly sum: Tally;
}

/**
 * Judges the same traffic twice. On a site whose clients always leave, an outage thus begins and ends as on any other,
 * and muting the one problem does not hide the other.
 */
export class SiteAccount {
  /** When the latest slice with a request ended. */
  lastRequestMs = 0;
  readonly #outage = new Judge(GAVE_UP_RATIOS.outage);
  readonly #leaving = new Judge(GAVE_UP_RATIOS.leaving);
  #open = emptyTally();
  /** It stays while other outcomes take over, so that there is no gap before the outage is found. */
  #lastLeaving: Failing | null = null;

  get outage(): Failing | null {
    return this.#outage.failing;
  }

  get leaving(): Failing | null {
    return this.#lastLeaving;
  }

  get lastFailureMs(): number {
    return this.#leaving.lastFailureMs;
  }

  get isCalm(): boolean {
    return this.#outage.isCalm && this.#leaving.isCalm;
  }

  add(tally: Tally): void {
    addTally(this.#open, tally);
  }

  /** Continues a problem that another leader has found. */
  resume(sinceMs: number, isOutage: boolean, nowMs: number): void {
    const failing: Failing = { sinceMs, ratio: 1, reason: isOutage ? null : 'client-gave-up', causeIds: [], nodes: [] };
    this.#leaving.resume(failing, nowMs);
    if (isOutage) this.#outage.resume(failing, nowMs);
    else this.#lastLeaving = failing;
  }

  /** Must be called every `SLICE_MS`. */
  closeSlice(endMs: number): void {
    const tally = this.#open;
    this.#open = emptyTally();
    const clients = Object.entries(tally.handshakes);
    const areMany = clients.length >= HANDSHAKES.clientsCount && totalOf(tally.handshakes) >= HANDSHAKES.failuresCount;
    if (areMany && tally.answered === 0)
      for (const [client, count] of clients) addFailed(tally, client, 'handshake-failed', count);
    if (requestsOf(tally) > 0) this.lastRequestMs = endMs;
    for (const judge of [this.#outage, this.#leaving]) judge.add({ endMs, tally });
    const { failing } = this.#leaving;
    if (failing === null || failing.reason === 'client-gave-up') this.#lastLeaving = failing;
  }
}

class Judge {
  failing: Failing | null = null;
  lastFailureMs = 0;
  readonly #gaveUpRatio: number;
  /** The oldest come first. Slices without requests are omitted. */
  #slices: Slice[] = [];
  /** The ends of the recent slices in which a request was answered. */
  #answeredMs: number[] = [];
  #lastServedMs = -Infinity;
  /** When the recent requests last had enough failures for the site to count as failing. */
  #foundMs = 0;

  constructor(gaveUpRatio: number) {
    this.#gaveUpRatio = gaveUpRatio;
  }

  /** True if nothing that is left could contribute to a problem. */
  get isCalm(): boolean {
    return this.failing === null && this.#slices.every(({ tally }) => this.#failuresOf(tally).all === 0);
  }

  resume(failing: Failing, nowMs: number): void {
    this.failing = failing;
    // The failures are of unknown age, but earlier than any request that this account will see.
    this.lastFailureMs = nowMs - SLICE_MS;
  }

  add(slice: Slice): void {
    const { endMs: nowMs, tally } = slice;
    if (requestsOf(tally) > 0) this.#slices.push(slice);
    this.#slices = this.#slices.filter(({ endMs }) => nowMs - endMs < KEPT_MS).slice(-SLICES_MAX_COUNT);
    if (tally.answered > 0) this.#answeredMs = [...this.#answeredMs.filter((atMs) => nowMs - atMs < KEPT_MS), nowMs];
    if (tally.served > 0) this.#lastServedMs = nowMs;
    if (this.#failuresOf(tally).all > 0) this.lastFailureMs = nowMs;
    const found =
      this.#findTotal(nowMs) ?? this.#findPartial(nowMs) ?? this.#findStranded(nowMs) ?? this.#findAlone(slice);
    if (found !== null) this.#foundMs = nowMs;
    const known = this.failing;
    if (known === null) this.failing = found;
    else if (found?.reason !== 'no-backend' && this.#hasEnded(known, nowMs)) [this.failing, this.#slices] = [null, []];
    else if (found !== null)
      this.failing = { ...found, sinceMs: known.sinceMs, ratio: Math.max(found.ratio, known.ratio) };
    // A busy site needs no older slices.
    if (this.failing === null) this.#slices = [...this.#window(nowMs, ALONE.spanMs, PARTIAL.requestsCount).slices];
  }

  /** Estimates the failures that count: all of them, and those of all clients but the one with the most. */
  #failuresOf(tally: Tally): { readonly all: number; readonly ofOthers: number; readonly ignoresGaveUp?: boolean } {
    if (tally.samples === 0) return { all: Math.max(0, tally.failures - tally.doubtful), ofOthers: 0 };
    const scale = Math.max(1, tally.failures / tally.samples);
    const sampled = totalOf(tally.reasons);
    const ignoresGaveUp = sampled * scale < this.#gaveUpRatio * requestsOf(tally);
    const all = (sampled - (ignoresGaveUp ? (tally.reasons['client-gave-up'] ?? 0) : 0)) * scale;
    const topCount = Math.max(0, ...Object.values(tally.clients).map(Number));
    return { all, ofOthers: (all * (sampled - topCount)) / Math.max(1, sampled), ignoresGaveUp };
  }

  /** Returns the traffic of the last `spanMs`. On a quiet site, it goes further back until it has `requestsCount` requests. */
  #window(nowMs: number, spanMs: number, requestsCount = 0): Window {
    const sum = emptyTally();
    const slices: Slice[] = [];
    for (const slice of this.#slices.toReversed()) {
      if (nowMs - slice.endMs > spanMs - SLICE_MS / 2 && requestsOf(sum) >= requestsCount) break;
      addTally(sum, slice.tally);
      slices.unshift(slice);
    }
    return { slices, sum };
  }

  #isTotal(sum: Tally): boolean {
    const { all, ofOthers } = this.#failuresOf(sum);
    return all >= TOTAL.ratio * requestsOf(sum) && sum.answered <= Math.min(TOTAL.answeredMaxCount, ofOthers);
  }

  /** The share of failures, without those of a client that may provoke them. */
  #ratioOf(sum: Tally): number {
    const { all, ofOthers } = this.#failuresOf(sum);
    if (this.#isTotal(sum)) return all / Math.max(1, requestsOf(sum));
    return ofOthers / Math.max(1, requestsOf(sum) - (all - ofOthers));
  }

  #findTotal(nowMs: number): Failing | null {
    const window = this.#window(nowMs, WINDOW_MS, TOTAL.failuresCount);
    const isOfSeveral = this.#failuresOf(window.sum).ofOthers >= TOTAL.failuresCount - 1;
    return isOfSeveral && this.#isTotal(window.sum) ? this.#lasting(window, nowMs) : null;
  }

  #findPartial(nowMs: number): Failing | null {
    const window = this.#window(nowMs, WINDOW_MS, PARTIAL.requestsCount);
    const areEnough = this.#failuresOf(window.sum).ofOthers >= PARTIAL.failuresCount;
    return areEnough && this.#ratioOf(window.sum) >= PARTIAL.ratio ? this.#lasting(window, nowMs) : null;
  }

  #findStranded(nowMs: number): Failing | null {
    const window = this.#window(nowMs, ALONE.spanMs);
    if (window.sum.strandedClients.length < 2) return null;
    const found = this.#lasting(window, nowMs, WINDOW_MS, ({ strandedClients }) => strandedClients.length > 0);
    return found && { ...found, reason: 'no-backend' };
  }

  #findAlone({ endMs: nowMs, tally }: Slice): Failing | null {
    const window = this.#window(nowMs, ALONE.spanMs, TOTAL.failuresCount);
    const { sum } = window;
    if (sum.answered > 0 || this.#failuresOf(sum).all < Math.max(TOTAL.failuresCount, TOTAL.ratio * requestsOf(sum)))
      return null;
    if (tally.openClients.some((client) => !(client in sum.clients))) return null;
    const times = this.#answeredMs;
    const pauseMs = Math.max(0, ...times.slice(1).map((atMs, at) => atMs - (times[at] ?? atMs)));
    if (nowMs - (times.at(-1) ?? -Infinity) < ALONE.pausesCount * pauseMs) return null;
    return this.#lasting(window, nowMs, ALONE.spanMs);
  }

  /** Returns null for a burst that is over, or that has not yet lasted for `spanMs`. */
  #lasting(
    { slices, sum }: Window,
    nowMs: number,
    spanMs = WINDOW_MS,
    isBad = (tally: Tally) => this.#failuresOf(tally).all >= (PARTIAL.ratio / 2) * requestsOf(tally),
  ): Failing | null {
    const bad = slices.filter(({ tally }) => isBad(tally));
    const [first, last] = [bad[0], bad.at(-1)];
    if (first === undefined || last?.endMs !== nowMs || nowMs - first.endMs < spanMs - 1.5 * SLICE_MS) return null;
    const { ignoresGaveUp = false } = this.#failuresOf(sum);
    const counted = Object.entries(sum.reasons).filter(([name]) => !ignoresGaveUp || name !== 'client-gave-up');
    const [reason = null] = counted.sort(([, a], [, b]) => b - a).map(([name]) => name as Reason);
    const { causeIds, nodes } = sum;
    return { sinceMs: first.endMs - SLICE_MS, ratio: this.#ratioOf(sum), reason, causeIds, nodes };
  }

  #hasEnded({ ratio, reason }: Failing, nowMs: number): boolean {
    if (this.#lastServedMs < this.#foundMs) return false;
    // Just below their limit, clients that give up do not count at all, so a small dip looks like a full recovery.
    if (reason === 'client-gave-up' && nowMs - this.#foundMs < CALM_MS) return false;
    // Failures of a quiet site are far apart, so several of them must be overdue.
    const badMs = this.#slices.filter(({ tally }) => this.#failuresOf(tally).all > 0).map(({ endMs }) => endMs);
    const gapMs = (this.lastFailureMs - (badMs[0] ?? this.lastFailureMs)) / Math.max(1, badMs.length - 1);
    const isCalm = nowMs - this.lastFailureMs >= Math.max(CALM_MS, 5 * gapMs);
    if (isCalm && this.#lastServedMs > this.lastFailureMs) return true;
    const neededCount = RECOVERY_FAILURES_COUNT / ratio;
    const { sum } = this.#window(nowMs, 2 * SLICE_MS, neededCount);
    const isLow = this.#ratioOf(sum) < Math.min(ratio / 4, 0.8 * PARTIAL.ratio);
    return sum.served > 0 && requestsOf(sum) >= neededCount && isLow;
  }
}
