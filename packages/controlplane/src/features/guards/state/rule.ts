/**
 * Applies the rule of `flotilla deploy` to the series of a route or listener. A series has only requests and errors, but it
 * also covers what reaches no pool, TCP and UDP, and nodes of 0.9.0. Pure.
 */
import type { ResponseRow } from '@flotilla/shared';
import { type Bin, type Counts, NO_COUNTS, ratioOf, sum, TREND_MIN_COUNT } from '@flotilla/shared/harm-rule';
import { Comparison, errorLimitOf, type Finding, looksWorse } from '@flotilla/shared/releases';
import { POLL_MS } from './limits.ts';

const RECENT_MS = 1_000;
/** The only group of a series. It appears in no text. */
const GROUP = 'series';

export interface Observed {
  readonly before: Counts;
  /** The share of bad requests, from 0 to 1, that is tolerated even if there were none before. The default is 2 %. */
  readonly floor?: number | undefined;
}

const shareOf = ({ requests, errors }: Counts) => ({ bad: errors, total: requests });

const rowsOf = ({ requests, errors }: Counts): ResponseRow[] => [
  ['', GROUP, { total: requests, squares: requests, error: errors, success: Math.max(0, requests - errors) }],
];

/** Returns the highest share of errors that is tolerated. */
export const limitOf = ({ before, floor }: Observed): number => errorLimitOf(shareOf(before), floor);

/** Whether these counts are at least a doubt, whenever their errors have occurred. */
export const isAbove = (counts: Counts, { before, floor }: Observed): boolean =>
  counts.errors >= TREND_MIN_COUNT && looksWorse(shareOf(counts), shareOf(before), floor);

/** Returns by how many errors the worst period up to now exceeds the limit. The rule can find nothing unless that is positive. */
export function excessOf(bins: readonly Bin[], limit: number): number {
  let [excess, highest] = [0, 0];
  for (const { requests, errors } of bins.toSorted((a, b) => b.atMs - a.atMs))
    highest = Math.max(highest, (excess += errors - limit * requests));
  return highest;
}

/** Returns the strongest finding. Nothing is kept between calls, because a change can affect thousands of routes. */
export function findingIn(bins: readonly Bin[], { before, floor }: Observed, nowMs: number): Finding | undefined {
  const comparison = new Comparison();
  comparison.addBefore(rowsOf(before));
  const sorted = bins.toSorted((a, b) => a.atMs - b.atMs);
  const firstMs = sorted[0]?.atMs ?? nowMs;
  // The reports of several threads for the same moment are no independent observations.
  for (const group of Map.groupBy(sorted, ({ atMs }) => Math.ceil((atMs - firstMs) / POLL_MS)).values()) {
    const atMs = group.at(-1)?.atMs ?? nowMs;
    comparison.addNew([], atMs - POLL_MS);
    comparison.addNew(rowsOf(group.reduce(sum, NO_COUNTS)), atMs);
  }
  return comparison.findings({ nowMs, errorFloor: floor })[0];
}

/**
 * Sums the time before a change at `changeMs`. If errors had begun shortly before and lasted through both of the last two
 * seconds, only the worse of these counts. A shorter burst must not hide the harm of the change. `bins` are in order.
 */
export function baselineOf(bins: readonly Bin[], changeMs: number): Counts {
  const before = bins.reduce(sum, NO_COUNTS);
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
  if (![last, previous].every((part) => isAbove(part, { before }))) return before;
  return ratioOf(last) > ratioOf(previous) ? last : previous;
}
