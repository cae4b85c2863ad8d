/** Decides whether one step of a rolling deployment stops, waits or continues. */
import * as rule from '../harm-rule.ts';
import { parseGroup, widerGroups } from '../responses/index.ts';
import { ALL } from './baseline.ts';
import { type Acceptable, BAD_RESULTS, describeFinding, type Finding } from './comparison.ts';
import { awaitsGroup } from './coverage.ts';
import type { PoolTraffic } from './pool-traffic.ts';
import { DOUBT_MAX_MS, errorLimitOf, type Strength } from './worse.ts';

/** Every server is watched this long, and one with an error a little longer. */
const WATCH_MIN_MS = 2_000;
const AFTER_ERROR_MS = 3_000;
/** How long to wait for enough requests on a quiet site, and how long before the last old server goes. */
const QUIET_MS = 5_000;
const QUIET_LAST_CHANCE_MS = 10_000;
/** If each server has had this many requests, a common group that has not reached them will arrive soon. */
const BUSY = { requestsCount: 40, lastChanceMs: 20_000 };
/** How long a step waits for a doubt if it is not the last old server that is at stake. */
const LIKELY_MS = 60_000;
const POSSIBLE_MS = rule.RISE_MS + rule.LATEST_MS;
const OLD_FAILING_RATIO = 0.1;
/** A server has stopped working if its last requests have failed, and it has served nothing since. */
const STOPPED = { errorsCount: 3, forMs: 2_000 };

/** The only server with the previous release is still in service, or is out and untouched. Null in the other steps. */
export type LastOld = 'in-service' | 'out' | null;

export interface Regression {
  /** The value of `--accept` that would allow it. */
  readonly accept: Acceptable;
  /** Accepting this path would allow it too. */
  readonly page?: string;
  readonly strength: Strength;
  /** How long a step waits for it to pass. */
  readonly waitMs: number;
  /** Whether a finding keeps a release from being called proven. A single 4xx does not. */
  readonly isDoubt: boolean;
  /** It rests on several independent bad responses. */
  readonly isRepeated?: boolean;
  /** The IDs of the backends that do worse, the latest first. */
  readonly backends: readonly string[];
  /** Most of their requests are affected. */
  readonly isOutage: boolean;
  readonly text: string;
  /** The same without paths, for the replicated log and for notifications. */
  readonly reason: string;
}

interface Inspection {
  readonly lastOld: LastOld;
  /** Only with affinity: the share of new visitors that reach the new release. */
  readonly newShare?: number | undefined;
  readonly max4xxRatio?: number | undefined;
  /** Returns the name under which the user knows a backend. */
  readonly nameOf?: (id: string) => string;
  readonly nowMs: number;
}

/** Returns the signs that the new release is worse: on any one server, or on all of them together. */
export function inspect(traffic: PoolTraffic, inspection: Inspection): Regression[] {
  const { lastOld, newShare, max4xxRatio, nameOf = (id) => id, nowMs } = inspection;
  const affinity = newShare === undefined ? undefined : { newShare, movedMs: traffic.movedMs };
  const findings = traffic.comparison.findings({ nowMs, max4xxRatio, affinity }).map((finding): Regression => {
    const { result, strength, bad, servers: backends, isOutage } = finding;
    const wording = { target: backends.toReversed().map(nameOf).join(', '), previous: 'the previous release' };
    const page = pageOf(traffic, finding);
    const isWider = page !== undefined && parseGroup(finding.group).level !== 'path';
    return {
      accept: BAD_RESULTS[result].accept,
      ...(page !== undefined && { page }),
      strength,
      waitMs: waitOf(finding, lastOld),
      isDoubt: result === 'error' || bad > 1,
      isRepeated: finding.observations > 1,
      backends,
      isOutage,
      text: describeFinding(finding, { ...wording, showsPath: true }) + (isWider ? `; most were for ${page}` : ''),
      reason: describeFinding(finding, { ...wording, showsPath: false }),
    };
  });
  return [...findings, ...findAvoided(traffic, inspection)];
}

function waitOf({ strength, result, observations, isOutage }: Finding, lastOld: LastOld): number {
  if (strength === 'certain' || strength === 'unproven') return 0;
  if (lastOld !== null) return DOUBT_MAX_MS;
  if (strength === 'likely') return LIKELY_MS;
  if (result !== 'error' && !isOutage) return 0;
  return observations > 1 ? POSSIBLE_MS : AFTER_ERROR_MS;
}

/** Returns the path that has most of the bad responses of a finding. One with an ID stands for many pages. */
function pageOf({ comparison: { after } }: PoolTraffic, { group, result, bad, sinceMs }: Finding): string | undefined {
  const narrowest = parseGroup(group).level === 'path' ? [group] : [...after.groups.keys()];
  const main = narrowest.find(
    (each) =>
      parseGroup(each).level === 'path' &&
      [each, ...widerGroups(each), ALL].includes(group) &&
      after.sum(each, sinceMs)[result] > bad / 2,
  );
  return main === undefined ? undefined : parseGroup(main).path;
}

/** Without traffic, an avoidance can only be left over from an earlier release, and no trial would end it. */
function findAvoided(traffic: PoolTraffic, { lastOld, nameOf = (id) => id }: Inspection): Regression[] {
  const { accepted, hasTraffic, newAvoidances } = traffic;
  return (hasTraffic && !accepted.includes('all') ? newAvoidances : [])
    .filter(({ reason }) => !accepted.includes(reason))
    .map(({ backend, reason, isHarm, text: withId }) => {
      const text = nameOf(backend) + withId.slice(backend.length);
      const waitMs = lastOld !== null && reason === 'errors' ? LIKELY_MS : POSSIBLE_MS;
      const verdict = isHarm
        ? ({ strength: 'certain', waitMs: 0 } as const)
        : ({ strength: 'possible', waitMs } as const);
      return { accept: reason, ...verdict, isDoubt: true, backends: [backend], isOutage: false, text, reason: text };
    });
}

/** Whether a server has had enough requests. Before the last old server goes, each common group must have had one. */
export function hasEnough(traffic: PoolTraffic, id: string, lastOld: LastOld): boolean {
  const requestsCount = traffic.renewed.get(id)?.total.requests ?? 0;
  return requestsCount >= rule.EVIDENCE_MIN_COUNT && (lastOld === null || !awaitsGroup(traffic.comparison));
}

interface Evidence {
  /** Each server of the step has had enough requests in each pool with traffic. */
  readonly isEnough: boolean;
  /** The fewest that one of them has had. */
  readonly requestsCount: number;
  readonly lastOld: LastOld;
  readonly waitedMs: number;
}

/** Returns the findings that stop the deployment, or else whether it may continue. */
export function decide<F extends Pick<Regression, 'strength' | 'waitMs'>>(
  findings: readonly F[],
  { isEnough, requestsCount, lastOld, waitedMs }: Evidence,
): F[] | 'wait' | 'continue' {
  const due = findings.filter(({ waitMs }) => waitedMs >= waitMs);
  const stopping = due.filter(({ strength }) => strength === 'certain' || strength === 'likely');
  if (stopping.length > 0) return stopping;
  if (due.length < findings.length || waitedMs < WATCH_MIN_MS) return 'wait';
  if (isEnough) return 'continue';
  const lastChanceMs = requestsCount >= BUSY.requestsCount ? BUSY.lastChanceMs : QUIET_LAST_CHANCE_MS;
  return waitedMs < (lastOld === 'out' ? lastChanceMs : QUIET_MS) ? 'wait' : 'continue';
}

/**
 * Whether the previous release has begun to fail while the new one has not, as after a migration of the database. Its
 * servers are then no way back.
 */
export function hasOldFailed(traffic: PoolTraffic, nowMs: number): boolean {
  const { newTotal: renewed, oldBins, hasOldServers } = traffic;
  const old = recentOf(oldBins, nowMs);
  const limit = Math.max(OLD_FAILING_RATIO, errorLimitOf({ bad: renewed.errors, total: renewed.requests }));
  const servedMs = oldBins.findLast(({ requests, errors }) => requests > errors)?.atMs ?? 0;
  const since = oldBins.filter(({ atMs }) => atMs >= servedMs).reduce(rule.sum, rule.NO_COUNTS);
  const hasStopped = since.errors >= STOPPED.errorsCount && nowMs - servedMs >= STOPPED.forMs;
  const haveAllStopped = renewed.errors === 0 && hasOldServers && hasStopped;
  return renewed.requests > 0 && (haveAllStopped || (old.errors >= rule.ERRORS_MIN_COUNT && rule.ratioOf(old) > limit));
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
