/** Writes the evidence of a verdict. The texts are stored in the replicated state. Pure. */
import { type HarmKind, STALLED_AFTER_MS } from '@flotilla/shared';
import type { Finding } from '@flotilla/shared/releases';
import { EVIDENCE_MAX_COUNT } from './limits.ts';
import type { StepVerdict } from './commands.ts';
import type { GuardRow } from './tables.ts';
import { ALL_ROUTES_LABEL, type Period, type Series } from './tally.ts';

const EVIDENCE_MAX_CHARS = 500;

export interface Harm {
  readonly kind: HarmKind;
  readonly text: string;
}

/** A finding of the rule, with its cause and its description. */
export interface Objection extends Harm {
  readonly finding: Finding;
}

export const verdict = (result: StepVerdict['result'], evidence: readonly string[]): StepVerdict => ({
  result,
  evidence: evidence.slice(0, EVIDENCE_MAX_COUNT).map((text) => text.slice(0, EVIDENCE_MAX_CHARS).toWellFormed()),
});

/** Lists the series with the most errors first. A total that only repeats one route is left out. */
export function describeAll<T extends { series: Series; harm: Period }>(
  found: readonly T[],
  row: GuardRow,
): (T & Harm)[] {
  const isTotal = ({ label }: Series): boolean => label === ALL_ROUTES_LABEL;
  return found
    .filter(
      ({ series }) => !isTotal(series) || found.filter((other) => other.series.signal === series.signal).length !== 2,
    )
    .sort((a, b) => b.harm.errors - a.harm.errors)
    .map((each) => ({ ...each, kind: each.series.signal, text: describe(each.series, each.harm, row) }));
}

export function describe(
  { signal, label, before, limit }: Series,
  { requests, errors, forMs }: Period,
  { settings }: GuardRow,
): string {
  const what = {
    errors: 'requests failed',
    stalled: `requests had no response after ${STALLED_AFTER_MS / 1_000} s`,
    latency: `requests took over ${settings.maxLatencyMs} ms`,
    '4xx': 'requests got a 4xx',
    'no-route': 'requests found no route',
    connections: 'connections or TLS handshakes failed',
  }[signal];
  const percent = (ratio: number): string => `${Number((100 * ratio).toFixed(1))} %`;
  const earlier =
    before.requests === 0 ? 'none before' : `${percent(before.errors / before.requests)} of ${before.requests} before`;
  const period = forMs === null ? 'this and earlier runs' : `${Math.round(forMs / 1_000)} s`;
  return `${label}: ${errors} of ${requests} ${what} in ${period} (${percent(errors / requests)}; ${earlier}; limit ${percent(limit)})`;
}
