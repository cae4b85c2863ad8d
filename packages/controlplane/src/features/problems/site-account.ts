/**
 * Decides from the traffic of all nodes whether a site is failing. Pure: the time is a parameter.
 *
 * | the site fails if | for |
 * |---|---|
 * | nine in ten requests fail, of several clients | three slices |
 * | one in ten fails, not counting the client with the most failures, which may provoke them | three slices |
 * | several clients find no backend in a pool, however small their share is | three slices |
 * | one client fails, and nobody gets what it requests or has a working connection | half a minute |
 *
 * Bots provoke errors with odd requests. So the errors of a few clients on a site that has worked count only if they
 * concern a target that has worked too. A site has recovered only once `RecoveryEvidence` shows that.
 */
import { isOutcomeName, OUTCOMES } from '@flotilla/shared';
import { RecoveryEvidence } from './recovery-evidence.ts';
import { addFailed, addTally, emptyTally, type Reason, requestsOf, SLICE_MS, type Tally, totalOf } from './tally.ts';

const WINDOW_MS = 3 * SLICE_MS;
/** A quiet site needs this long for enough requests. */
export const KEPT_MS = 600_000;
const SLICES_MAX_COUNT = 48;
/** After this time without a failure, one success ends a problem. */
export const CALM_MS = 30_000;

const TOTAL = { failuresCount: 3, ratio: 0.9, answeredMaxCount: 15 };
const PARTIAL = { requestsCount: 40, failuresCount: 10, ratio: 0.1 };
/** Other visitors may just be rare, so the time is at least this multiple of their longest recent pause. */
const ALONE = { spanMs: 30_000, pausesCount: 3, ratio: 0.6 };
/** Scanners also come to a service that was scaled to zero, but not this often. */
const STRANDED_COUNT = 6;
/** More clients than this are not all bots. */
const FEW_CLIENTS_COUNT = 4;
/**
 * Handshakes without a known fault count only if no client has accepted the same certificate and settings, and if they
 * are more frequent than those of monitors.
 */
const HANDSHAKES = { failuresCount: 6, slicesCount: 6 };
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
  /** The numbers of failed handshakes without a known fault in the latest slices. */
  #handshakesCounts: number[] = [];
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
    return this.#outage.isCalm && this.#leaving.isCalm && this.#handshakesCounts.every((count) => count === 0);
  }

  get failedTargets(): number[] {
    return this.#leaving.failedTargets;
  }

  add(tally: Tally): void {
    addTally(this.#open, tally);
  }

  /** Continues a problem that another leader has found. */
  resume(known: { sinceMs: number; isOutage: boolean; lastFailureMs: number; failedTargets: readonly number[] }): void {
    const { sinceMs, isOutage, lastFailureMs, failedTargets } = known;
    const failing: Failing = { sinceMs, ratio: 1, reason: isOutage ? null : 'client-gave-up', causeIds: [], nodes: [] };
    for (const judge of isOutage ? [this.#leaving, this.#outage] : [this.#leaving])
      judge.resume(failing, lastFailureMs, failedTargets);
    if (!isOutage) this.#lastLeaving = failing;
  }

  /** Must be called every `SLICE_MS`. */
  closeSlice(endMs: number): void {
    const tally = this.#open;
    this.#open = emptyTally();
    const isUntried = tally.failedOffers.some((offer) => !tally.acceptedOffers.includes(offer));
    this.#handshakesCounts = [...this.#handshakesCounts, isUntried ? totalOf(tally.handshakes) : 0].slice(
      -HANDSHAKES.slicesCount,
    );
    if (isUntried && this.#handshakesCounts.reduce((sum, count) => sum + count) >= HANDSHAKES.failuresCount)
      for (const [client, count] of Object.entries(tally.handshakes))
        addFailed(tally, client, 'handshake-failed', count);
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
  /** The ends of the recent slices that contradict the failures of a single client. */
  #contradictedMs: number[] = [];
  #evidence = new RecoveryEvidence();
  /** When the evidence of a recovery was last seen. */
  #recoveredMs = -Infinity;
  /** When the recent requests last had enough failures for the site to count as failing. */
  #foundMs = 0;

  constructor(gaveUpRatio: number) {
    this.#gaveUpRatio = gaveUpRatio;
  }

  /** True if nothing that is left could contribute to a problem. */
  get isCalm(): boolean {
    return this.failing === null && this.#slices.every(({ tally }) => this.#failuresOf(tally).all === 0);
  }

  get failedTargets(): number[] {
    return this.failing === null ? (this.#slices.at(-1)?.tally.failedTargets ?? []) : [...this.#evidence.failed];
  }

  resume(failing: Failing, lastFailureMs: number, failedTargets: readonly number[]): void {
    this.failing = failing;
    this.lastFailureMs = lastFailureMs;
    this.#evidence.noteFailing({ failedTargets: [...failedTargets], servedTargets: [] });
  }

  add(slice: Slice): void {
    const { endMs: nowMs, tally } = slice;
    if (requestsOf(tally) > 0) this.#slices.push(slice);
    this.#slices = this.#slices.filter(({ endMs }) => nowMs - endMs < KEPT_MS).slice(-SLICES_MAX_COUNT);
    if (this.#failuresOf(tally).all > 0) this.lastFailureMs = nowMs;
    const recent = this.#window(nowMs, ALONE.spanMs, TOTAL.failuresCount);
    if (contradicts(tally, recent.sum))
      this.#contradictedMs = [...this.#contradictedMs.filter((atMs) => nowMs - atMs < KEPT_MS), nowMs];
    const found =
      this.#findTotal(nowMs) ?? this.#findPartial(nowMs) ?? this.#findStranded(nowMs) ?? this.#findAlone(slice, recent);
    const known = this.failing;
    if (found !== null) {
      this.#foundMs = nowMs;
      // An older slice may have successes from before the failures began.
      this.#evidence.noteFailing({ ...this.#window(nowMs, 2 * SLICE_MS).sum, failedTargets: recent.sum.failedTargets });
      this.failing = { ...found, sinceMs: (known ?? found).sinceMs, ratio: Math.max(found.ratio, known?.ratio ?? 0) };
    } else if (known !== null) {
      if (this.#evidence.isShownBy(tally)) this.#recoveredMs = nowMs;
      if (this.#hasEnded(known, nowMs))
        [this.failing, this.#slices, this.#evidence] = [null, [], new RecoveryEvidence()];
    }
    // A busy site needs no older slices.
    if (this.failing === null) this.#slices = [...this.#window(nowMs, ALONE.spanMs, PARTIAL.requestsCount).slices];
  }

  /** Estimates the unintended failures from their sample: in total, and without the client that has the most failures. */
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
    const { strandedClients, reasons } = window.sum;
    const count = (reasons['no-backend'] ?? 0) + (reasons['upstream-connect-failure'] ?? 0);
    if (strandedClients.length < 2 || count < STRANDED_COUNT) return null;
    const found = this.#lasting(window, nowMs, WINDOW_MS, (tally) => tally.strandedClients.length > 0);
    return found && { ...found, reason: 'no-backend' };
  }

  #findAlone({ endMs: nowMs, tally }: Slice, window: Window): Failing | null {
    const { sum } = window;
    if (this.#failuresOf(sum).all < Math.max(TOTAL.failuresCount, ALONE.ratio * requestsOf(sum))) return null;
    if (contradicts(sum, sum) || tally.openClients.some((client) => !(client in sum.clients))) return null;
    const times = this.#contradictedMs;
    const pauseMs = Math.max(0, ...times.slice(1).map((atMs, at) => atMs - (times[at] ?? atMs)));
    if (nowMs - (times.at(-1) ?? -Infinity) < ALONE.pausesCount * pauseMs) return null;
    const found = this.#lasting(window, nowMs, ALONE.spanMs);
    return found && { ...found, ratio: this.#failuresOf(sum).all / requestsOf(sum) };
  }

  /** Returns null for a burst that is over, that has not yet lasted for `spanMs`, or that bots may have provoked. */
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
    if (mayBeProvoked(sum, reason)) return null;
    const { causeIds, nodes } = sum;
    return { sinceMs: first.endMs - SLICE_MS, ratio: this.#ratioOf(sum), reason, causeIds, nodes };
  }

  #hasEnded({ ratio, reason }: Failing, nowMs: number): boolean {
    if (this.#recoveredMs <= this.#foundMs) return false;
    // Just below their limit, clients that give up do not count at all, so a small dip looks like a full recovery.
    if (reason === 'client-gave-up' && nowMs - this.#foundMs < CALM_MS) return false;
    // Failures of a quiet site are far apart, so several of them must be overdue.
    const badMs = this.#slices.filter(({ tally }) => this.#failuresOf(tally).all > 0).map(({ endMs }) => endMs);
    const gapMs = (this.lastFailureMs - (badMs[0] ?? this.lastFailureMs)) / Math.max(1, badMs.length - 1);
    const isCalm = nowMs - this.lastFailureMs >= Math.max(CALM_MS, 5 * gapMs);
    if (isCalm && this.#recoveredMs > this.lastFailureMs) return true;
    const neededCount = RECOVERY_FAILURES_COUNT / ratio;
    const { sum } = this.#window(nowMs, 2 * SLICE_MS, neededCount);
    const isLow = this.#ratioOf(sum) < Math.min(ratio / 4, 0.8 * PARTIAL.ratio);
    return requestsOf(sum) >= neededCount && isLow;
  }
}

function mayBeProvoked({ hasWorked, wasServed, failedTargets, clients }: Tally, reason: Reason | null): boolean {
  // No request can cause a failure that occurs before a backend has read it.
  const hasReachedBackend =
    reason !== null && isOutcomeName(reason) && ['head', 'body', 'done'].includes(OUTCOMES[reason].phase);
  const isOdd = failedTargets.length > 0 && wasServed && !hasWorked;
  return hasReachedBackend && isOdd && Object.keys(clients).length <= FEW_CLIENTS_COUNT;
}

/** Whether traffic shows that the site works although a single client fails. Successes elsewhere do not excuse a target that has worked. */
function contradicts({ answered, servedTargets }: Tally, { hasWorked, failedTargets }: Tally): boolean {
  return hasWorked ? servedTargets.some((target) => failedTargets.includes(target)) : answered > 0;
}
