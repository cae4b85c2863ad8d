/** Decides from real requests whether the new release serves as well as the previous one, with the rule of guards. */
import { STALLED_AFTER_MS } from '../contract/index.ts';
import * as rule from '../harm-rule.ts';
import {
  ALL,
  BAD_RESULTS,
  type Comparison,
  type Doubt,
  findDoubts,
  isCommon,
  isExact,
  pathOf,
  servedKinds,
} from './kinds.ts';
import type { PoolTraffic } from './pool-traffic.ts';

/** The values of `--accept` that are no pages. */
export const ACCEPTABLE = ['errors', '4xx', 'redirects', 'hanging', 'abandoned', 'slow'] as const;
export type Acceptable = (typeof ACCEPTABLE)[number];

/** For each strength of a finding: how long a step waits for it to pass, and whether the deployment stops if it stays. */
const STRENGTHS = {
  certain: { waitMs: 0, stops: true },
  likely: { waitMs: 3 * rule.RISE_MS, stops: true },
  possible: { waitMs: rule.RISE_MS + rule.LATEST_MS, stops: false },
  slight: { waitMs: STALLED_AFTER_MS, stops: false },
} as const;

/** Every server is watched this long, so that requests that hang can show. */
const WATCH_MIN_MS = 2_000;
/** How long to wait for enough requests on a quiet site, and how long before the last old server goes. */
const QUIET_MS = 5_000;
const QUIET_LAST_CHANCE_MS = 10_000;
const NAMED_MAX_COUNT = 5;
const OLD_FAILING_RATIO = 0.1;
/** A server has stopped working if its last requests have failed, and it has served nothing since. */
const STOPPED = { errorsCount: 3, forMs: 2_000 };

export interface Regression {
  /** The value of `--accept` that would allow it. */
  readonly accept: Acceptable;
  /** Accepting this path would allow it too. */
  readonly page?: string;
  readonly strength: keyof typeof STRENGTHS;
  /** The IDs of the backends that do worse, the latest first. */
  readonly backends: readonly string[];
  /** Most of their requests are affected. */
  readonly isOutage: boolean;
  readonly text: string;
}

export interface Inspection extends Pick<Comparison, 'newShare'> {
  /** The share of lost pages and files that the user has set as the limit. */
  readonly max4xxRatio?: number | undefined;
  /** Only one server still has the previous release. */
  readonly isBeforeLast: boolean;
  readonly nowMs: number;
}

/** Returns the signs that the new release is worse: on any one server, or on all of them together. */
export function inspect(traffic: PoolTraffic, inspection: Inspection): Regression[] {
  const ids = [...traffic.renewed.keys()].reverse();
  const groups = [...ids.map((id) => [id]), ...(ids.length > 1 ? [ids] : [])];
  const rises = groups.flatMap((group) => findRise(traffic, group, inspection) ?? []);
  const { accepted } = traffic;
  return [...findByKind(traffic, ids, inspection), ...findAvoided(traffic), ...rises].filter(
    ({ accept }) => !accepted.includes(accept) && !accepted.includes('all'),
  );
}

function findByKind(traffic: PoolTraffic, ids: readonly string[], inspection: Inspection): Regression[] {
  const isSampled = traffic.oldTotal.requests < rule.EVIDENCE_MIN_COUNT && traffic.earlierTotal.requests > 0;
  const sampledErrorRatio = isSampled ? rule.ratioOf(traffic.earlierTotal) : undefined;
  const comparison = { ...inspection, ...traffic.histories, sampledErrorRatio };
  const having = (kind: string): string[] => ids.filter((id) => traffic.renewed.get(id)?.kinds.has(kind));
  const doubts = [
    ...findDoubts(comparison).map((doubt) => ({ ...doubt, backends: having(doubt.kind) })),
    ...[...traffic.renewed].flatMap(([id, { kinds }]) =>
      findDoubts(comparison, kinds).map((doubt) => ({ ...doubt, backends: [id] })),
    ),
  ];
  return narrowest(doubts).flatMap((doubt) => {
    const { kind, result, strength, backends } = doubt;
    if (strength === null || (strength === 'possible' && kind !== ALL && !inspection.isBeforeLast)) return [];
    const accept = doubt.isSlow && traffic.accepted.includes('slow') ? 'slow' : BAD_RESULTS[result].accept;
    const text = describeDoubt(doubt, backends.toReversed().join(', '));
    return { accept, ...(isExact(kind) && { page: pathOf(kind) }), strength, backends, isOutage: kind === ALL, text };
  });
}

/** A family adds nothing to one of its kinds, unless it is stronger evidence. */
const narrowest = <D extends Doubt>(doubts: readonly D[]): D[] =>
  doubts.filter(
    ({ kind, result, strength }) =>
      isExact(kind) ||
      (kind === ALL && strength === 'certain') ||
      !doubts.some((other) => isExact(other.kind) && other.result === result && other.strength === strength),
  );

function describeDoubt({ kind, result, count, servedCount }: Doubt, target: string): string {
  const requests = `${count === 1 ? 'the only request' : `${count} requests`} to ${target} ${BAD_RESULTS[result].text}`;
  return `${kind}: ${count === 1 ? requests.replace(/ hang$/, ' hangs').replace(' were ', ' was ') : requests}; the previous release served ${servedCount}`;
}

function named(kinds: readonly string[]): string {
  const more = kinds.length > NAMED_MAX_COUNT ? ` and ${kinds.length - NAMED_MAX_COUNT} more` : '';
  return kinds.slice(0, NAMED_MAX_COUNT).join(', ') + more;
}

/** Whether a common kind of request, which the previous release has served repeatedly, has not reached the new one. */
export function awaitsKind({ histories: { old, renewed } }: PoolTraffic): boolean {
  const isRepeated = (kind: string): boolean => (old.get(kind)?.total.served ?? 0) > 1;
  return servedKinds(old).some((kind) => !renewed.has(kind) && isRepeated(kind) && isCommon(old, kind));
}

/** Names the kinds that have worked on both releases, and describes those of which that is not known. */
export function describeKinds({ histories }: PoolTraffic, nowMs: number): { compared: string; unproven: string[] } {
  const doubts = narrowest(findDoubts({ ...histories, nowMs })).filter(({ kind }) => kind !== ALL);
  const { compared = [], untried = [] } = Object.groupBy(servedKinds(histories.old), (kind) =>
    histories.renewed.has(kind) ? (doubts.some((doubt) => doubt.kind === kind) ? 'doubtful' : 'compared') : 'untried',
  );
  const frequent = doubts.toSorted((a, b) => b.count - a.count).slice(0, NAMED_MAX_COUNT);
  const unproven = [
    ...frequent.map((doubt) => describeDoubt(doubt, 'the new release')),
    ...(untried.length > 0 ? [`nobody has requested ${named(untried)} from the new release`] : []),
  ];
  return { compared: named(compared), unproven };
}

/**
 * Whether the previous release has begun to fail while the new one has not, as after a migration of the database. Its
 * servers are then no way back.
 */
export function hasOldFailed(traffic: PoolTraffic, nowMs: number): boolean {
  const { newTotal: renewed, oldBins, hasOldServers } = traffic;
  const old = recentOf(oldBins, nowMs);
  const limit = Math.max(OLD_FAILING_RATIO, rule.limitOf(renewed));
  const servedMs = oldBins.findLast(({ requests, errors }) => requests > errors)?.atMs ?? 0;
  const since = oldBins.filter(({ atMs }) => atMs >= servedMs).reduce(rule.sum, rule.NO_COUNTS);
  const hasStopped = since.errors >= STOPPED.errorsCount && nowMs - servedMs >= STOPPED.forMs;
  const haveAllStopped = renewed.errors === 0 && hasOldServers && hasStopped;
  return renewed.requests > 0 && (haveAllStopped || (old.errors >= rule.ERRORS_MIN_COUNT && rule.isAbove(old, limit)));
}

/** Without traffic, an avoidance can only be left over from an earlier release, and no trial would end it. */
function findAvoided(traffic: PoolTraffic): Regression[] {
  return (traffic.hasTraffic ? traffic.newAvoidances : []).map(({ backend, reason, isHarm, text }) => ({
    accept: reason,
    strength: isHarm ? 'certain' : 'possible',
    backends: [backend],
    isOutage: false,
    text,
  }));
}

/**
 * The baseline is worse than usual if the old servers have failed more since `startMs`, or in their last requests. The
 * counts from before the deployment may be old, so they matter only on a quiet site.
 */
function baselineOf({ oldTotal: usual, oldBins, earlierTotal }: PoolTraffic, startMs: number): rule.Counts {
  const meanwhile = oldBins.filter(({ atMs }) => atMs > startMs).reduce(rule.sum, rule.NO_COUNTS);
  return [meanwhile, recentOf(oldBins, Infinity), ...(usual.requests < rule.EVIDENCE_MIN_COUNT ? [earlierTotal] : [])]
    .filter((counts) => rule.isAbove(counts, rule.limitOf(usual)))
    .reduce((a, b) => (rule.limitOf(b) > rule.limitOf(a) ? b : a), usual);
}

/** A release may also fail only some requests of each kind, which the rule of guards finds. */
function findRise(traffic: PoolTraffic, ids: readonly string[], inspection: Inspection): Regression | null {
  const { isBeforeLast, nowMs } = inspection;
  const group = ids.flatMap((id) => traffic.renewed.get(id) ?? []);
  const bins = group.flatMap((renewed) => renewed.bins).sort((a, b) => a.atMs - b.atMs);
  const total = bins.reduce(rule.sum, rule.NO_COUNTS);
  if (total.errors === 0) return null;
  const startMs = Math.min(...group.map(({ sinceMs }) => sinceMs));
  const old = baselineOf(traffic, startMs);
  const limit = rule.limitOf(old);
  // The pause until the next trial of an avoided server does not show that its errors have lasted.
  const isAvoided = traffic.newAvoidances.some(({ backend }) => ids.includes(backend));
  const seenMs = isAvoided ? (bins.at(-1)?.atMs ?? nowMs) : nowMs;
  const harm = rule.findHarm({ bins, limit, share: 1, startMs, nowMs: seenMs });
  const recent = recentOf(bins, nowMs);
  const strengthOf = (): Regression['strength'] | null => {
    if (harm !== null) return 'certain';
    if (!rule.isAbove(recent, limit)) {
      // If only one request in ten fails, a few clean seconds do not show that the errors have ended.
      const hasEnded = bins.every(({ errors, atMs }) => errors === 0 || atMs <= nowMs - rule.RISE_MS);
      if (isBeforeLast && !hasEnded && rule.isAbove(total, limit)) return 'slight';
      return rule.ratioOf(recent) > limit ? 'slight' : null;
    }
    return rule.isAbove(total, limit) ? 'likely' : 'possible';
  };
  const strength = strengthOf();
  if (strength === null) return null;
  const above = ids.filter((id) => rule.ratioOf(recentOf(traffic.renewed.get(id)?.bins ?? [], nowMs)) > limit);
  const shown = harm ?? (strength === 'possible' ? recent : total);
  const previous = old.requests === 0 ? 'had no requests' : `had ${old.errors} of ${old.requests}`;
  return {
    accept: 'errors',
    strength,
    backends: above.length > 0 ? above : ids,
    isOutage: rule.ratioOf(shown) > rule.OUTAGE_RATIO,
    text: `${shown.errors} of ${shown.requests} requests to ${ids.toReversed().join(', ')} failed; the previous release ${previous}`,
  };
}

/** Sums the last seconds, and earlier bins until there are enough requests. */
function recentOf(bins: readonly rule.Bin[], nowMs: number): rule.Counts {
  let recent = rule.NO_COUNTS;
  for (const bin of bins.toReversed()) {
    if (bin.atMs <= nowMs - rule.LATEST_MS && recent.requests >= rule.EVIDENCE_MIN_COUNT) break;
    recent = rule.sum(recent, bin);
  }
  return recent;
}

/** The only server with the previous release is still in service, or is out and untouched. Null in the other steps. */
export type LastOld = 'in-service' | 'out' | null;

export interface Evidence {
  /** Each server of the step has had enough requests in each pool with traffic. */
  readonly isEnough: boolean;
  readonly lastOld: LastOld;
  readonly waitedMs: number;
}

/** Returns the findings that stop the deployment, or else whether it may continue. */
export function decide<F extends Pick<Regression, 'strength'> & { readonly accept: string }>(
  findings: readonly F[],
  { isEnough, lastOld, waitedMs }: Evidence,
): F[] | 'wait' | 'continue' {
  const due = findings.filter(({ strength }) => waitedMs >= STRENGTHS[strength].waitMs);
  const stopping = due.filter(({ strength }) => STRENGTHS[strength].stops);
  if (stopping.length > 0) return stopping;
  if (due.length < findings.length || waitedMs < WATCH_MIN_MS) return 'wait';
  // A few errors prove nothing yet, but after the last old server, there is no way back.
  const hasErrors = findings.some(({ accept }) => accept === 'errors');
  if (lastOld !== null && hasErrors && waitedMs < STRENGTHS.likely.waitMs) return 'wait';
  if (isEnough) return 'continue';
  return waitedMs < (lastOld === 'out' ? QUIET_LAST_CHANCE_MS : QUIET_MS) ? 'wait' : 'continue';
}
