/** Finds the series that the rule objects to, and decides what its objections mean for a guard. Pure. */
import { LATEST_MS, NO_COUNTS, ratioOf, RISE_MS, sum, TREND_MIN_COUNT } from '@flotilla/shared/harm-rule';
import { describeAll, type Objection } from './evidence.ts';
import { JUDGED_SERIES_MAX_COUNT } from './limits.ts';
import { excessOf, findingIn } from './rule.ts';
import type { GuardRow } from './tables.ts';
import type { Series } from './tally.ts';

/** An outage has begun with the change if it covers this share of the requests since then. */
const FROM_START_RATIO = 0.8;

export function objectionsTo(all: readonly Series[], row: GuardRow, nowMs: number): Objection[] {
  const found = all
    .map((series) => ({ series, excess: series.total.errors > 1 ? excessOf(series.bins, series.limit) : 0 }))
    .filter(({ excess }) => excess > 0)
    .sort((a, b) => b.excess - a.excess)
    .slice(0, JUDGED_SERIES_MAX_COUNT)
    .flatMap(({ series }) => {
      const finding = findingIn(series.bins, series, nowMs);
      if (finding === undefined) return [];
      const harm = { requests: finding.total, errors: finding.bad, forMs: nowMs - finding.sinceMs };
      // There are no old servers to show that an outage which begins later has another cause, so it has to last.
      const mayPass = harm.forMs < RISE_MS && harm.requests < FROM_START_RATIO * series.total.requests;
      return { series, harm, finding: mayPass ? weakened(finding) : finding };
    });
  return describeAll(found, row);
}

/** Whether errors have begun so lately that the rule cannot yet tell them from chance. */
export function isRising({ bins, limit }: Series, nowMs: number): boolean {
  const latest = bins.filter(({ atMs }) => atMs >= nowMs - LATEST_MS).reduce(sum, NO_COUNTS);
  return latest.errors >= TREND_MIN_COUNT && ratioOf(latest) > limit;
}

/** Returns a finding that is not yet a reason for an undo. */
export const weakened = (finding: Objection['finding']): Objection['finding'] =>
  finding.strength === 'certain' ? { ...finding, strength: 'likely' } : finding;

export const withStrength = (
  all: readonly Objection[],
  ...strengths: Objection['finding']['strength'][]
): Objection[] => all.filter(({ finding }) => strengths.includes(finding.strength));

/** A single bad response, or a single burst, does not prolong a watch. */
export const doubtsAmong = (all: readonly Objection[]): Objection[] =>
  withStrength(all, 'likely', 'possible').filter(({ finding }) => finding.observations > 1);
