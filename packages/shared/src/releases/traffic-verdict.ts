/** Decides from real requests whether the new release serves as well as the previous one, with the rule of guards. */
import { STALLED_AFTER_MS } from '../contract/index.ts';
import * as rule from '../harm-rule.ts';
import { type Measure, MEASURES, withoutExcused } from './measures.ts';
import { addTallies, NO_TALLY, type PoolTraffic, type Renewed, type Tally, type TallyBin } from './pool-traffic.ts';

export type Signal = 'errors' | 'refusals' | 'hanging' | 'slow';

/** The values of `--accept`. Each turns off a signal, or one of the measures of a signal. */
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
const HANGING_MIN_COUNT = 3;
const HANGING_SIGN_MS = 1_000;
/** Long-lived requests gather on the servers that are in service while others restart. */
const BACKLOG_FACTOR = 2;
const OUTAGE_RATIO = 0.5;
const OLD_FAILING_RATIO = 0.1;
/** A server has stopped working if its last requests have failed, and it has served nothing since. */
const STOPPED = { errorsCount: 3, forMs: 2_000 };

export interface Finding {
  readonly signal: Signal;
  /** The value of `--accept` that would allow it. */
  readonly accept: Acceptable;
  readonly strength: keyof typeof STRENGTHS;
  /** The IDs of the backends that do worse, the latest first. */
  readonly backends: readonly string[];
  /** Most of their requests are affected. */
  readonly isOutage: boolean;
  readonly text: string;
}

export interface Inspection {
  /** The backends that the current step has deployed. */
  readonly latest: readonly string[];
  /** The connections of TCP and UDP may stay open for any time. */
  readonly isHttp: boolean;
  /** Values of `--accept`, including pages. */
  readonly accepted: readonly string[];
  /** The share of lost pages and files that the user has set as the limit. */
  readonly max4xxRatio?: number | undefined;
  /** Only one server still has the previous release. */
  readonly isBeforeLast: boolean;
  readonly nowMs: number;
}

export const totalOf = (renewed: Iterable<Renewed>): Tally =>
  [...renewed].flatMap(({ bins }) => bins).reduce<Tally>(addTallies, NO_TALLY);

/** Returns the signs that the new release is worse: on any one server, or on all of them together. */
export function inspect(traffic: PoolTraffic, inspection: Inspection): Finding[] {
  const { accepted, isHttp } = inspection;
  const ids = [...traffic.renewed.keys()].reverse();
  const groups = [...ids.map((id) => [id]), ...(ids.length > 1 ? [ids] : [])];
  const rises = MEASURES.flatMap((measure) => {
    const old = previousRelease(traffic, measure, inspection);
    return groups.flatMap((group) => findRise(traffic, group, old, inspection) ?? []);
  });
  const hanging = isHttp ? ids.flatMap((id) => findHanging(traffic, id, inspection) ?? []) : [];
  return [...findAvoided(traffic), ...rises, ...hanging].filter(
    ({ accept }) => !accepted.includes(accept) && !accepted.includes('all'),
  );
}

/**
 * Whether the previous release has begun to fail while the new one has not, as after a migration of the database. Its
 * servers are then no way back.
 */
export function hasOldFailed(traffic: PoolTraffic, nowMs: number): boolean {
  const errorsOf = ({ requests, errors }: Tally): rule.Counts => ({ requests, errors });
  const renewed = errorsOf(totalOf(traffic.renewed.values()));
  const old = recentOf(traffic.oldBins, nowMs);
  const limit = Math.max(OLD_FAILING_RATIO, rule.limitOf(renewed));
  const hasStopped = (bins: readonly TallyBin[]): boolean => {
    const served = bins.findLast(({ requests, errors }) => requests > errors);
    const since = bins.filter(({ atMs }) => atMs >= (served?.atMs ?? 0)).reduce<Tally>(addTallies, NO_TALLY);
    return since.errors >= STOPPED.errorsCount && nowMs - (served?.atMs ?? 0) >= STOPPED.forMs;
  };
  const { remainingOld } = traffic;
  const haveAllStopped = renewed.errors === 0 && remainingOld.length > 0 && remainingOld.every(hasStopped);
  return renewed.requests > 0 && (haveAllStopped || (old.errors >= rule.ERRORS_MIN_COUNT && rule.isAbove(old, limit)));
}

/** Without traffic, an avoidance can only be left over from an earlier release, and no trial would end it. */
function findAvoided(traffic: PoolTraffic): Finding[] {
  return (traffic.hasTraffic ? traffic.newAvoidances : []).map(({ backend, reason, isHarm, text }) => ({
    signal: reason,
    accept: reason,
    strength: isHarm ? 'certain' : 'possible',
    backends: [backend],
    isOutage: false,
    text,
  }));
}

interface PreviousRelease {
  readonly measure: Measure;
  /** All that is known of the previous release. */
  readonly total: Tally;
  readonly usual: rule.Counts;
  readonly bins: readonly rule.Bin[];
  /** From before the deployment. It may be long ago, so it counts only on a quiet site. */
  readonly earlier: rule.Counts;
}

function previousRelease(traffic: PoolTraffic, measure: Measure, inspection: Inspection): PreviousRelease {
  const { oldTotal, earlierTotal, oldBins } = traffic;
  const usual = measure.countsOf(oldTotal, inspection);
  const earlier =
    usual.requests < rule.EVIDENCE_MIN_COUNT ? measure.countsOf(earlierTotal, inspection) : rule.NO_COUNTS;
  const bins = oldBins.map((bin) => ({ ...measure.countsOf(bin, inspection), atMs: bin.atMs }));
  return { measure, total: addTallies(oldTotal, earlierTotal), usual, earlier, bins };
}

/** The baseline is worse than usual if the old servers have failed more since `startMs`, or in their last requests. */
function baselineOf({ usual, earlier, bins }: PreviousRelease, startMs: number): rule.Counts {
  const meanwhile = bins.filter(({ atMs }) => atMs > startMs).reduce(rule.sum, rule.NO_COUNTS);
  return [meanwhile, recentOf(bins, Infinity), earlier]
    .filter((counts) => rule.isAbove(counts, rule.limitOf(usual)))
    .reduce((a, b) => (rule.limitOf(b) > rule.limitOf(a) ? b : a), usual);
}

function findRise(
  traffic: PoolTraffic,
  ids: readonly string[],
  release: PreviousRelease,
  inspection: Inspection,
): Finding | null {
  const { latest, isBeforeLast, nowMs } = inspection;
  const { measure } = release;
  const { signal, accept } = measure;
  const group = ids.flatMap((id) => traffic.renewed.get(id) ?? []);
  const tally = totalOf(group);
  const total = measure.countsOf(withoutExcused(tally), inspection);
  if (total.errors < measure.minCount) return null;
  const toBin = (bin: TallyBin): rule.Bin => ({ ...measure.countsOf(withoutExcused(bin), inspection), atMs: bin.atMs });
  const bins = group.flatMap((renewed) => renewed.bins.map(toBin)).sort((a, b) => a.atMs - b.atMs);
  if (measure.applies?.({ now: tally, bins, previous: release.total }, inspection) === false) return null;
  const startMs = Math.min(...group.map(({ sinceMs }) => sinceMs));
  const old = baselineOf(release, startMs);
  const limit = Math.max(measure.minLimit(inspection), rule.limitOf(old));
  // The pause until the next trial of an avoided server does not show that its errors have lasted.
  const isAvoided = traffic.newAvoidances.some(({ backend }) => ids.includes(backend));
  const seenMs = isAvoided ? (bins.at(-1)?.atMs ?? nowMs) : nowMs;
  const harm = rule.findHarm({ bins, limit, share: 1, startMs, nowMs: seenMs });
  const recent = recentOf(bins, nowMs);
  const strengthOf = (): Finding['strength'] | null => {
    if (harm !== null) return 'certain';
    if (!rule.isAbove(recent, limit)) {
      // If only one request in ten fails, a few clean seconds do not show that the errors have ended.
      const hasEnded = bins.every(({ errors, atMs }) => errors === 0 || atMs <= nowMs - rule.RISE_MS);
      if (isBeforeLast && signal === 'errors' && !hasEnded && rule.isAbove(total, limit)) return 'slight';
      return rule.ratioOf(recent) > limit && ids.some((id) => latest.includes(id)) ? 'slight' : null;
    }
    return rule.isAbove(total, limit) ? 'likely' : 'possible';
  };
  const strength = strengthOf();
  if (strength === null) return null;
  const isOwnAbove = (id: string): boolean => {
    const own = traffic.renewed.get(id)?.bins.map(toBin) ?? [];
    return rule.ratioOf(recentOf(own, nowMs)) > limit;
  };
  const above = ids.filter(isOwnAbove);
  const shown = harm ?? (strength === 'possible' ? recent : total);
  const previous = old.requests === 0 ? 'had no requests' : `had ${old.errors} of ${old.requests}`;
  return {
    signal,
    accept,
    strength,
    backends: above.length > 0 ? above : ids,
    isOutage: rule.ratioOf(shown) > OUTAGE_RATIO,
    text: `${shown.errors} of ${shown.requests} ${measure.subject} to ${ids.toReversed().join(', ')} ${measure.text}; the previous release ${previous}`,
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

/**
 * A request that hangs has no outcome yet, so the open requests are compared. Only a server of the current step is
 * suspected of stuck ones, because all tunnels of a server look stuck in a pause of its other traffic.
 */
function findHanging(traffic: PoolTraffic, id: string, { latest, nowMs }: Inspection): Finding | null {
  const usual = traffic.oldBacklog;
  const ageMs = nowMs - (traffic.renewed.get(id)?.sinceMs ?? nowMs);
  const excess = (kind: 'standing' | 'stuck', forMs: number): number =>
    ageMs < forMs || (kind === 'stuck' && !latest.includes(id))
      ? 0
      : traffic.backlog(id, forMs)[kind] - BACKLOG_FACTOR * usual[kind];
  const isOutage = excess('stuck', STALLED_AFTER_MS) >= HANGING_MIN_COUNT;
  const isCertain = isOutage || excess('standing', rule.RISE_MS) >= HANGING_MIN_COUNT;
  const excessCount = Math.max(excess('stuck', HANGING_SIGN_MS), excess('standing', HANGING_SIGN_MS));
  if (!isCertain && excessCount < (latest.includes(id) ? 1 : HANGING_MIN_COUNT)) return null;
  const doubt = excessCount >= HANGING_MIN_COUNT ? 'possible' : 'slight';
  const { standing } = traffic.backlog(id, HANGING_SIGN_MS);
  return {
    signal: 'hanging',
    accept: 'hanging',
    strength: isCertain ? 'certain' : doubt,
    backends: [id],
    isOutage,
    text: `requests to ${id} hang: ${standing} open; the previous release had up to ${usual.standing}`,
  };
}

/** The only server with the previous release is still in service, or is out and untouched. Null in the other steps. */
export type LastOld = 'in-service' | 'out' | null;

export interface Evidence {
  /** Each server of the step has had enough requests in each pool with traffic. */
  readonly isEnough: boolean;
  readonly hasTraffic: boolean;
  readonly lastOld: LastOld;
  readonly waitedMs: number;
}

/** Returns the findings that stop the deployment, or else whether it may continue. */
export function decide<F extends Pick<Finding, 'strength'> & { readonly signal: string }>(
  findings: readonly F[],
  { isEnough, hasTraffic, lastOld, waitedMs }: Evidence,
): F[] | 'wait' | 'continue' {
  const due = findings.filter(({ strength }) => waitedMs >= STRENGTHS[strength].waitMs);
  const stopping = due.filter(({ strength }) => STRENGTHS[strength].stops);
  if (stopping.length > 0) return stopping;
  if (due.length < findings.length || waitedMs < WATCH_MIN_MS) return 'wait';
  // A few errors prove nothing yet, but after the last old server, there is no way back.
  const hasErrors = findings.some(({ signal }) => signal === 'errors');
  if (lastOld !== null && hasErrors && waitedMs < STRENGTHS.likely.waitMs) return 'wait';
  if (isEnough || !hasTraffic) return 'continue';
  return waitedMs < (lastOld === 'out' ? QUIET_LAST_CHANCE_MS : QUIET_MS) ? 'wait' : 'continue';
}
