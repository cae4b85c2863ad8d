/**
 * The rule that decides whether errors have risen since a change. Harm begins and stays, whereas the bursts of a healthy
 * system end. So the time is split into ten parts, and nearly all of them must be above the limit, including the last.
 *
 * A backend that nodes avoid gets too few requests to raise the errors, so the duration of its avoidance counts instead.
 */
import type { ClusterCondition } from './api/index.ts';

export interface Counts {
  readonly requests: number;
  readonly errors: number;
}

/** The counts of a short period that ended at `atMs`. */
export interface Bin extends Counts {
  readonly atMs: number;
}

const PARTS_COUNT = 10;
/** With at least this many parts that have traffic, one may be below the limit. */
const TOLERANT_PARTS_COUNT = 8;
export const ERRORS_MIN_COUNT = 8;
/** Fewer errors than this are no sign of a trend. */
export const TREND_MIN_COUNT = 3;
/** A verdict of `healthy` needs this many requests. */
export const EVIDENCE_MIN_COUNT = 20;
/** An outage, in which this share of the requests fails from the start, is harm after a short time. */
export const OUTAGE_RATIO = 0.5;
export const OUTAGE_MS = 2_200;
/** Any other rise must last this long. */
export const RISE_MS = 20_000;
const RECENT_MS = 1_000;
/** `isRising` looks at this much time. */
export const LATEST_MS = 5_000;
const MARGIN_MIN_RATIO = 0.01;

export const NO_COUNTS: Counts = { requests: 0, errors: 0 };

export const sum = (a: Counts, b: Counts): Counts => ({
  requests: a.requests + b.requests,
  errors: a.errors + b.errors,
});
export const ratioOf = ({ requests, errors }: Counts): number => (requests === 0 ? 0 : errors / requests);

/**
 * Returns the highest error ratio that is not a rise: the earlier ratio, plus three standard deviations, plus half of
 * that or one percentage point. It is 15 % if there were no requests. `share` is the part of the requests that the change
 * affects.
 */
export function limitOf(before: Counts, share = 1): number {
  const upper = Math.min(1, ratioOf(before) + (3 * Math.sqrt(before.errors) + 3) / (before.requests + 30));
  return upper + share * Math.min(Math.max(MARGIN_MIN_RATIO, upper / 2), (1 - upper) / 2);
}

export const isAbove = (counts: Counts, limit: number): boolean =>
  counts.errors >= TREND_MIN_COUNT && ratioOf(counts) > limit;

/**
 * Sums the time before a change at `changeMs`. If errors had begun shortly before and lasted through both of the last two
 * seconds, only the worse of these counts. A shorter burst must not hide the harm of the change. `bins` are in order.
 */
export function baselineOf(bins: readonly Bin[], changeMs: number): Counts {
  const all = bins.reduce(sum, NO_COUNTS);
  let at = bins.length - 1;
  const takeSince = (fromMs: number): Counts => {
    let part = NO_COUNTS;
    for (let bin = bins[at]; bin !== undefined; bin = bins[--at]) {
      if (bin.atMs <= fromMs && part.requests >= TREND_MIN_COUNT) break;
      part = sum(part, bin);
    }
    return part;
  };
  const [last, previous] = [takeSince(changeMs - RECENT_MS), takeSince(changeMs - 2 * RECENT_MS)];
  if (![last, previous].every((part) => isAbove(part, limitOf(all)))) return all;
  return ratioOf(last) > ratioOf(previous) ? last : previous;
}

export interface Observation {
  /** In order. */
  readonly bins: readonly Bin[];
  readonly limit: number;
  readonly share: number;
  readonly startMs: number;
  readonly nowMs: number;
}

/** Returns the counts and the length of the period that shows harm, or null if there is none. */
export function findHarm({
  bins,
  limit,
  share,
  startMs,
  nowMs,
}: Observation): (Counts & { readonly forMs: number }) | null {
  const elapsedMs = nowMs - startMs;
  const periods = [
    { minMs: OUTAGE_MS, forMs: elapsedMs, above: Math.max(limit, OUTAGE_RATIO * share) },
    { minMs: RISE_MS, forMs: elapsedMs, above: limit },
    { minMs: RISE_MS, forMs: RISE_MS, above: limit },
  ];
  for (const { minMs, forMs, above } of periods) {
    const parts = elapsedMs < minMs ? [] : partsOf(bins, nowMs - forMs, forMs);
    const total = parts.reduce(sum, NO_COUNTS);
    const below = parts.filter((part) => ratioOf(part) <= above);
    const isSteady = below.length <= (parts.length >= TOLERANT_PARTS_COUNT ? 1 : 0) && below[0] !== parts.at(-1);
    if (isSteady && total.errors >= ERRORS_MIN_COUNT && ratioOf(total) > above) return { ...total, forMs };
  }
  return null;
}

/**
 * Whether the errors of the earlier runs of a shift have continued in this one, and are enough in total. A share that has
 * fallen by half or more suggests that the pool was repaired between the runs.
 */
export const hasRecurred = (earlier: Counts, now: Counts, limit: number): boolean =>
  ratioOf(earlier) > limit &&
  ratioOf(now) > Math.max(limit, ratioOf(earlier) / 2) &&
  earlier.errors + now.errors >= ERRORS_MIN_COUNT;

/** Whether the latest traffic is above the limit, so that it is too early to call the change healthy. */
export function isRising({ bins, limit, nowMs }: Observation): boolean {
  return isAbove(partsOf(bins, nowMs - LATEST_MS, LATEST_MS).reduce(sum, NO_COUNTS), limit);
}

/** Returns the parts of a period that have requests. */
function partsOf(bins: readonly Bin[], fromMs: number, forMs: number): Counts[] {
  const parts = new Array<Counts>(PARTS_COUNT).fill(NO_COUNTS);
  for (const bin of bins) {
    const at = Math.min(PARTS_COUNT - 1, Math.floor(((bin.atMs - fromMs) / forMs) * PARTS_COUNT));
    if (at >= 0) parts[at] = sum(parts[at] ?? NO_COUNTS, bin);
  }
  return parts.filter(({ requests }) => requests > 0);
}

type NodeConditions = ClusterCondition['nodes'];

export interface Avoidance {
  readonly backend: string;
  readonly reason: NonNullable<NodeConditions[number]['avoided']>;
  /** False while it may still end by itself, as after a start with cold caches. */
  readonly isHarm: boolean;
  readonly text: string;
}

const AVOIDED_BECAUSE = { errors: 'it fails more requests', slow: 'it responds more slowly' } as const;

/** Tracks since when backends are avoided. A recovery that lasts less than `LATEST_MS` does not count. */
export class Avoidances {
  readonly #periods = new Map<string, { readonly sinceMs: number; lastMs: number }>();
  #current: Avoidance[] = [];

  /** The avoidances in the latest sample. */
  get current(): readonly Avoidance[] {
    return this.#current;
  }

  /** Takes what the nodes report now, by backend. */
  add(conditions: ReadonlyMap<string, NodeConditions>, nowMs: number): void {
    this.#current = [...conditions].flatMap(([backend, nodes]) =>
      [...Map.groupBy(nodes, ({ avoided }) => avoided)].flatMap(([reason, group]) => {
        if (reason === null) return [];
        const period = this.#periods.getOrInsert(backend, { sinceMs: nowMs, lastMs: nowMs });
        period.lastMs = nowMs;
        const forMs = nowMs - period.sinceMs;
        // With few requests, a backend stays avoided long after it has recovered, so a late trial must have been bad too.
        const isStillBad = group.some(({ badAgoMs }) => badAgoMs !== null && forMs - badAgoMs >= RISE_MS / 2);
        const nodesText = group.length === 1 ? group[0]?.node : `${group.length} nodes`;
        const text = `${backend} has been avoided by ${nodesText} for ${Math.round(forMs / 1_000)} s, because ${AVOIDED_BECAUSE[reason]} than its peers`;
        return { backend, reason, isHarm: forMs >= RISE_MS && isStillBad, text };
      }),
    );
    for (const [backend, { lastMs }] of this.#periods) if (nowMs - lastMs >= LATEST_MS) this.#periods.delete(backend);
  }
}
