/** Decides from real requests whether the new release serves as well as the previous one, with the rule of guards. */
import { STALLED_AFTER_MS } from '@flotilla/shared';
import * as rule from '@flotilla/shared/harm-rule';
import { addTallies, NO_TALLY, type PoolTraffic, type Renewed, type Tally, type TallyBin } from './pool-traffic.ts';

export const SIGNALS = ['errors', '4xx', 'redirects', 'hanging', 'abandoned', 'slow'] as const;
export type Signal = (typeof SIGNALS)[number];
type Counted = Exclude<Signal, 'hanging' | 'slow'>;

/**
 * A server that has just returned gets new visitors, who see more redirects and 4xx than established sessions do. So these
 * signals count only if they are most of the responses, and numerous. So do abandoned requests: some visitors always
 * leave, but a backend that hangs for clients with a short timeout shows in no other way.
 */
const COUNTED: Readonly<Record<Counted, { minLimit: number; minCount: number; text: string }>> = {
  errors: { minLimit: 0, minCount: 1, text: 'failed' },
  '4xx': { minLimit: 0.5, minCount: rule.EVIDENCE_MIN_COUNT, text: 'got a 4xx' },
  redirects: { minLimit: 0.9, minCount: rule.EVIDENCE_MIN_COUNT, text: 'got a redirect' },
  abandoned: { minLimit: 0.5, minCount: rule.ERRORS_MIN_COUNT, text: 'were abandoned by their clients' },
};

/** For each strength of a finding: how long a step waits for it to pass, and whether the deployment stops if it stays. */
const STRENGTHS = {
  certain: { waitMs: 0, stops: true },
  strong: { waitMs: rule.RISE_MS, stops: true },
  likely: { waitMs: 3 * rule.RISE_MS, stops: true },
  avoided: { waitMs: 2 * rule.RISE_MS, stops: false },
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

export interface Finding {
  readonly signal: Signal;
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
  readonly accepted: readonly string[];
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
  const signals = SIGNALS.filter((signal) => !accepted.includes(signal) && !accepted.includes('all'));
  const counted = signals.flatMap((signal) => {
    if (signal === 'slow') return [];
    if (signal === 'hanging') return isHttp ? ids.flatMap((id) => findHanging(traffic, id, inspection) ?? []) : [];
    const groups = [...ids.map((id) => [id]), ...(ids.length > 1 ? [ids] : [])];
    const old = previousRelease(traffic, signal);
    return groups.flatMap((group) => findRise(traffic, group, old, inspection) ?? []);
  });
  return [...findAvoided(traffic).filter(({ signal }) => signals.includes(signal)), ...counted];
}

/** Without traffic, an avoidance can only be left over from an earlier release, and no trial would end it. */
function findAvoided(traffic: PoolTraffic): Finding[] {
  return (traffic.hasTraffic ? traffic.newAvoidances : []).map(({ backend, reason, isHarm, text }) => ({
    signal: reason,
    strength: isHarm ? 'certain' : 'avoided',
    backends: [backend],
    isOutage: false,
    text,
  }));
}

interface PreviousRelease {
  readonly signal: Counted;
  readonly usual: rule.Counts;
  readonly bins: readonly rule.Bin[];
  /** From before the deployment. It may be long ago, so it counts only on a quiet site. */
  readonly earlier: rule.Counts;
}

/** Clients end every event stream, so those that a drain has closed must not lower the usual share of abandoned ones. */
const countsOf = (tally: Tally, signal: Counted): rule.Counts => ({
  requests: tally.requests + (signal === 'abandoned' ? tally.abandoned - tally.closed : 0),
  errors: tally[signal],
});
const binOf = (bin: TallyBin, signal: Counted): rule.Bin => ({ ...countsOf(bin, signal), atMs: bin.atMs });

function previousRelease(traffic: PoolTraffic, signal: Counted): PreviousRelease {
  const usual = countsOf(traffic.oldTotal, signal);
  const earlier = usual.requests < rule.EVIDENCE_MIN_COUNT ? countsOf(traffic.earlierTotal, signal) : rule.NO_COUNTS;
  return { signal, usual, earlier, bins: traffic.oldBins.map((bin) => binOf(bin, signal)) };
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
  { latest, isBeforeLast, nowMs }: Inspection,
): Finding | null {
  const { signal } = release;
  const group = ids.flatMap((id) => traffic.renewed.get(id) ?? []);
  const total = countsOf(totalOf(group), signal);
  if (total.errors < COUNTED[signal].minCount) return null;
  const toBin = (bin: TallyBin): rule.Bin => binOf(bin, signal);
  const bins = group.flatMap((renewed) => renewed.bins.map(toBin)).sort((a, b) => a.atMs - b.atMs);
  const startMs = Math.min(...group.map(({ sinceMs }) => sinceMs));
  const old = baselineOf(release, startMs);
  const limit = Math.max(COUNTED[signal].minLimit, rule.limitOf(old));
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
    if (!rule.isAbove(total, limit)) return 'possible';
    return total.errors >= rule.ERRORS_MIN_COUNT ? 'strong' : 'likely';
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
    strength,
    backends: above.length > 0 ? above : ids,
    isOutage: rule.ratioOf(shown) > OUTAGE_RATIO,
    text: `${shown.errors} of ${shown.requests} requests to ${ids.toReversed().join(', ')} ${COUNTED[signal].text}; the previous release ${previous}`,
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
