/** The requests and errors that a watch has counted for one series, in total and over time. Pure. */
import * as rule from '@flotilla/shared/harm-rule';
import { FAILURES_MAX_COUNT } from './limits.ts';
import type { Observed } from './rule.ts';
import type { Signal } from './series.ts';
import type { Baseline } from './tables.ts';

/** Older bins are merged above this number, which bounds the memory of a long watch. */
const BINS_MAX_COUNT = 256;
const BINS_PER_AGE_COUNT = 32;

/** The label of the series that sums all routes. */
export const ALL_ROUTES_LABEL = 'the affected routes';

export interface Series extends Observed {
  readonly key: string;
  readonly signal: Signal;
  readonly label: string;
  /** The counts of the earlier runs of a repeated shift, if they were above the limit. */
  readonly earlier: rule.Counts;
  readonly limit: number;
  /** True if the stalled requests may be long polls. They can make a verdict inconclusive, but cause no undo. */
  readonly mayBePolls: boolean;
  total: rule.Counts;
  bins: rule.Bin[];
}

/** `forMs` is null for the sum of several runs of a shift. */
export type Period = rule.Counts & { readonly forMs: number | null };

export const allRunsOf = ({ earlier, total }: Series): Period => ({ ...rule.sum(earlier, total), forMs: null });

/**
 * Whether the errors of the earlier runs of a shift have continued in this one, and are enough in total. A share that has
 * fallen by half or more suggests that the pool was repaired between the runs.
 */
export const hasRecurred = ({ earlier, total, limit }: Series): boolean =>
  rule.ratioOf(earlier) > limit &&
  rule.ratioOf(total) > Math.max(limit, rule.ratioOf(earlier) / 2) &&
  earlier.errors + total.errors >= rule.ERRORS_MIN_COUNT;

/** Adds the counts of one report. If bins must be merged, older ones become wider than recent ones. */
export function append(series: Series, bin: rule.Bin): void {
  if (bin.requests === 0) return;
  series.total = rule.sum(series.total, bin);
  if (series.bins.push(bin) <= BINS_MAX_COUNT) return;
  const merged: rule.Bin[] = [];
  for (const next of series.bins.sort((a, b) => a.atMs - b.atMs)) {
    const last = merged.at(-1);
    const widthMs = Math.max(100, (bin.atMs - next.atMs) / BINS_PER_AGE_COUNT);
    if (last === undefined || next.atMs - last.atMs >= widthMs) merged.push(next);
    else merged[merged.length - 1] = { ...rule.sum(last, next), atMs: last.atMs };
  }
  series.bins = merged;
}

/** Returns the series that are above their limit, which a stopped shift keeps for its next run. */
export const failuresOf = (all: readonly Series[]): Baseline =>
  all
    .filter((series) => rule.ratioOf(allRunsOf(series)) > series.limit)
    .map(({ key, earlier, total }) => ({ series: key, ...rule.sum(earlier, total) }))
    .sort((a, b) => b.errors - a.errors)
    .slice(0, FAILURES_MAX_COUNT);
