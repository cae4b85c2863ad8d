/** Turns what the clients and the backends of one contestant have seen into figures. */
import type { Arrival } from './arrivals.ts';
import { type Journal, LINKS_PREFIX } from './backend.ts';
import { CLASSES, isPoll } from './mixed-site.ts';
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
  /** The same for each class of the mixed site. Its long polls and WebSockets count only here, because they need no worker. */
  readonly lostPercentByClass: Readonly<Record<string, number>>;
  /** Null if service was still disturbed at the end of the run. */
  readonly recoverySeconds: number | null;
  readonly sharesPercent: readonly number[];
  readonly repeatedPosts: number;
  readonly repeatedLinks: number;
}

export function scoreOf(outcomes: readonly Outcome[], journals: readonly Journal[], variant: Variant): Score {
  const lostPercentOf = (isIncluded: (arrival: Arrival) => boolean): number => {
    const counted = outcomes.filter((outcome) => outcome.counts && isIncluded(outcome));
    return (
      (100 * counted.filter(({ isOk }) => !isOk).length) / counted.filter(({ phase }) => phase === 'during').length
    );
  };
  const delivered = journals.flatMap(({ requests }) => requests);
  const repeated = (prefix: string): number => {
    const requests = delivered.filter((request) => request.startsWith(prefix));
    return requests.length - new Set(requests).size;
  };
  const classes = variant.site === 'mixed' ? Object.entries(CLASSES) : [];
  return {
    lostPercent: lostPercentOf((arrival) => !isPoll(arrival)),
    lostPercentByClass: Object.fromEntries(classes.map(([name, isIncluded]) => [name, lostPercentOf(isIncluded)])),
    recoverySeconds: recoverySeconds(outcomes, variant),
    sharesPercent: journals.map(({ requests }) => (100 * requests.length) / delivered.length),
    repeatedPosts: repeated('POST '),
    repeatedLinks: repeated(`GET ${LINKS_PREFIX}`),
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
