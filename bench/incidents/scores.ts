/** Turns what the clients and the backends of one contestant have seen into figures. */
import type { Arrival } from './arrivals.ts';
import type { Journal } from './backend.ts';
import type { Variant } from './variants.ts';

/** Service is disturbed if this many of `WINDOW_COUNT` consecutive requests are abnormal. Fewer occur by chance. */
const ABNORMAL_COUNT = 5;
const WINDOW_COUNT = 20;

export interface Outcome extends Arrival {
  readonly isOk: boolean;
  /** The response time without the service time. */
  readonly waitedMs: number;
}

export interface Score {
  /** The requests lost during and after the incident, per 100 sent during it. A slow recovery takes it above 100. */
  readonly lostPercent: number;
  /** Null if service was still disturbed at the end of the run. */
  readonly recoverySeconds: number | null;
  readonly sharesPercent: readonly number[];
  readonly repeatedPosts: number;
}

export function scoreOf(outcomes: readonly Outcome[], journals: readonly Journal[], variant: Variant): Score {
  const counted = outcomes.filter(({ counts }) => counts);
  const sentCount = counted.filter(({ phase }) => phase === 'during').length;
  const delivered = journals.flatMap(({ requests }) => requests);
  const posts = delivered.filter((request) => request.startsWith('POST '));
  return {
    lostPercent: (100 * counted.filter(({ isOk }) => !isOk).length) / sentCount,
    recoverySeconds: recoverySeconds(outcomes, variant),
    sharesPercent: journals.map(({ requests }) => (100 * requests.length) / delivered.length),
    repeatedPosts: posts.length - new Set(posts).size,
  };
}

/** A request is abnormal if it is lost, or waits longer than two service times and than any before the incident. */
function recoverySeconds(outcomes: readonly Outcome[], variant: Variant): number | null {
  const normalMs = outcomes
    .filter(({ counts, phase }) => !counts && phase === 'before')
    .reduce((most, { waitedMs }) => Math.max(most, waitedMs), 2 * variant.serviceMs);
  const isAbnormal = ({ isOk, waitedMs }: Outcome): boolean => !isOk || waitedMs > normalMs;
  const index = outcomes.findLastIndex(
    (outcome, at) =>
      isAbnormal(outcome) &&
      outcomes.slice(Math.max(0, at + 1 - WINDOW_COUNT), at + 1).filter(isAbnormal).length >= ABNORMAL_COUNT,
  );
  const last = outcomes[index];
  if (last?.phase !== 'after') return 0;
  if (index >= outcomes.length - WINDOW_COUNT) return null;
  return last.atMs / 1_000 - variant.beforeSeconds - variant.seconds;
}
