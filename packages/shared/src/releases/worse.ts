/**
 * The rule for `deploy`, `shift` and guards: a release or change is worse if, in some group, a class has a clearly larger
 * share than it had before, and than the old servers have meanwhile. See README.md.
 */
import {
  EVIDENCE_MIN_COUNT,
  ERRORS_MIN_COUNT,
  LATEST_MS,
  OUTAGE_MS,
  OUTAGE_RATIO,
  RISE_MS,
  TREND_MIN_COUNT,
} from '../harm-rule.ts';
import {
  addResponses,
  noResponses,
  parseGroup,
  type ResponseClass,
  type ResponseCounts,
  twinGroup,
} from '../responses/index.ts';
import { ALL, type Baseline, UNGROUPED } from './baseline.ts';
import { chanceAbove, chanceBeyond, ratioOf, scaled, type Share } from './chance.ts';
import { leftOutOf } from './left-out.ts';
import { findRise, type Rise, samplesOf } from './rise.ts';
import type { Point, Timeline } from './timeline.ts';

/** `borrowed` stands for files that only the previous release has. */
export type BadResult = Exclude<ResponseClass, 'success'> | 'borrowed';

/** Any release may have these shares. */
const FLOORS: Readonly<Record<BadResult, number>> = {
  error: 0.02,
  hang: 0.02,
  denied: 0.05,
  refused: 0.05,
  redirect: 0.05,
  missing: 0.05,
  moved: 0.1,
  borrowed: 0.1,
};
const BAD_RESULTS = Object.keys(FLOORS) as BadResult[];
/** The floor for all errors, if hardly anything is known about the previous release. */
const UNKNOWN_FLOOR = 0.15;
const NOISE_FACTOR = 1.5;
/** The highest chances at which a rise is certain, rejects in the end, is worth a long wait, and is worth a short one. */
const CHANCES = { certain: 1e-5, likely: 1e-3, suspicious: 0.01, possible: 0.2 };
export const DOUBT_MAX_MS = 180_000;
/** How long a group in which nothing works has time to recover. */
const HOPELESS_MS = 60_000;
const HOPELESS_RATIO = 0.9;
/** By this time, most members who were logged out have come back. */
const LOGOUTS_MAX_MS = 150_000;
/** Fewer may be the members of a quiet site, each turned away once. */
const LOGOUTS_MIN_COUNT = 10;
const FADED_RATIO = 1 / 3;
const SHORT_DOUBT_MS = RISE_MS + LATEST_MS;
/** A group with this share of the requests is worth waiting for. */
const COMMON_RATIO = 0.02;

/**
 * - `certain`: reject the release.
 * - `likely`: keep watching, and reject it if the watch has to end.
 * - `possible`: keep watching, and do not call it proven if the watch has to end.
 * - `unproven`: waiting has not helped, so only report it.
 */
export type Strength = 'certain' | 'likely' | 'possible' | 'unproven';

export interface Worse extends Share {
  /** It may contain a path. */
  readonly group: string;
  readonly result: BadResult;
  readonly strength: Strength;
  readonly before: Share;
  /** How many of the bad responses are independent of each other. */
  readonly observations: number;
  /** When the rise began. */
  readonly sinceMs: number;
  /** Most of all requests are affected. */
  readonly isOutage: boolean;
  /** The real numbers. In `bad` and `total`, one client may count only once, although it has had `leftOutCount`. */
  readonly actual: Share & { readonly leftOutCount: number };
}

export interface Circumstances {
  readonly nowMs: number;
  /** The share of all requests that may get a 4xx, if the user has set one. */
  readonly max4xxRatio?: number | undefined;
  /** Replaces the floor for errors, if the caller counts something else as one. */
  readonly errorFloor?: number | undefined;
  /** Only with affinity: the share of new visitors that reach the new release, and when sessions last had to move. */
  readonly affinity?: { readonly newShare: number; readonly movedMs: number } | undefined;
}

export interface Releases {
  readonly before: Baseline;
  /** Empty if there are no old servers. */
  readonly meanwhile: Timeline;
  readonly after: Timeline;
  /** If `after` is a single server, some others with the same release. */
  readonly peers: readonly Timeline[];
}

interface Suspect extends Releases, Circumstances {
  readonly group: string;
  readonly result: BadResult;
}

const isFailure = (result: BadResult): boolean => result === 'error' || result === 'hang';
const dependsOnLogin = (result: BadResult): boolean => result === 'redirect' || result === 'denied';
const is4xx = (result: BadResult): boolean => ['denied', 'refused', 'missing', 'borrowed'].includes(result);
const shareOf = (counts: Readonly<ResponseCounts>, result: BadResult): Share => ({
  bad: counts[result],
  total: counts.total,
});
const withNoise = ({ bad, total }: Share): Share => ({ bad: Math.min(total, bad * NOISE_FACTOR), total });

/** Returns the share of errors that all requests together may have. */
export function errorLimitOf(before: Share, floor = FLOORS.error): number {
  return Math.max(floor, before.total < EVIDENCE_MIN_COUNT ? UNKNOWN_FLOOR : 0, ratioOf(withNoise(before)));
}

/** Whether a share of errors is at least a doubt, if nothing is known about its course. */
export function looksWorse(share: Share, before: Share, floor?: number): boolean {
  const beyond = before.total < EVIDENCE_MIN_COUNT ? 0 : chanceBeyond(share, withNoise(before));
  return Math.max(chanceAbove(share, errorLimitOf(before, floor)), beyond) <= CHANCES.possible;
}

/** A restart logs out the members whose sessions were in the memory of that server. */
const mayBeLogout = ({ group, result }: Suspect): boolean => dependsOnLogin(result) && parseGroup(group).hasLogin;

export function isCommon({ groups }: Baseline, group: string): boolean {
  const totalOf = (name: string): number => groups.get(name)?.total ?? 0;
  return group.startsWith('UPGRADE') || totalOf(group) >= COMMON_RATIO * totalOf(ALL);
}

export function findWorse(releases: Releases, circumstances: Circumstances): Worse[] {
  const found: Worse[] = [];
  const common = { ...releases, ...circumstances };
  for (const [group, counts] of releases.after.totals) {
    for (const result of BAD_RESULTS) {
      if (counts[result] === 0 || !countsIn(group, result)) continue;
      const worse = evaluate({ group, result, ...common });
      if (worse !== null) found.push(worse);
    }
  }
  return found;
}

/** Pages are removed and renamed on purpose, so those classes count only for a whole method. */
function countsIn(group: string, result: BadResult): boolean {
  if (group === ALL) return isFailure(result);
  const { level } = parseGroup(group);
  if (result === 'missing') return level === 'method' || level === 'scripts';
  return result === 'moved' || result === 'borrowed' ? level === 'method' : true;
}

/**
 * Returns what a group is compared with. A release that begins to set a cookie moves all visitors into the groups with a
 * login, so a group with little history borrows that of its twin. But guests may be turned away where members are not.
 */
function previousOf({ before: { groups }, group, result }: Suspect): Readonly<ResponseCounts> | undefined {
  const [own, twin] = [groups.get(group), groups.get(twinGroup(group))];
  if (group === ALL) return own ?? noResponses();
  if (dependsOnLogin(result)) return own ?? (parseGroup(group).hasLogin ? twin : undefined);
  if (twin === undefined || (own?.total ?? 0) >= EVIDENCE_MIN_COUNT) return own;
  return addResponses({ ...twin }, own ?? {});
}

function evaluate(suspect: Suspect): Worse | null {
  const { group, result, after, max4xxRatio, nowMs } = suspect;
  const previous = previousOf(suspect);
  if (previous === undefined) return null;
  const before = shareOf(previous, result);
  const isUnknown = group === ALL && result === 'error' && before.total < EVIDENCE_MIN_COUNT;
  const ownFloor = result === 'missing' ? max4xxRatio : result === 'error' ? suspect.errorFloor : undefined;
  const floor = ownFloor ?? FLOORS[result];
  const limit = isUnknown ? errorLimitOf(before, floor) : Math.max(floor, ratioOf(withNoise(before)));

  const leftOut = leftOutOf(suspect);
  const rise = findRise(samplesOf(pointsOf(suspect), result, leftOut), limit, nowMs);
  if (rise === null || ratioOf(rise.latest) <= limit || isExplained(suspect, rise)) return null;
  if (mayBeLogout(suspect) && isFading(rise)) return null;

  // If the bad responses come in bursts, those of the previous release would have come in bursts too.
  const factor = rise.observations / rise.bad;
  const seen = scaled(rise, factor);
  const neverWorks = result === 'error' && previous.success + previous.redirect > 0 && hasOnly(suspect);
  // On a quiet site, a single failure may be all that the others show of an outage. A single 4xx explains nothing.
  const shared = sharedByOthers(suspect, rise, leftOut).filter(({ bad }) => bad > (isFailure(result) ? 0 : 1));
  const usual = ratioOf(withNoise(shareOf(suspect.before.groups.get(ALL) ?? previous, result)));
  const references = isUnknown || neverWorks ? shared : [before, ...shared];
  const chance =
    rise.chanceFactor *
    Math.max(
      chanceAbove(seen, isFailure(result) ? Math.max(limit, usual) : limit),
      ...references.map((reference) => chanceBeyond(seen, scaled(withNoise(reference), factor))),
    );
  // A burst of errors proves nothing, but it is worth waiting to see whether it recurs.
  const isBurst = group === ALL && result === 'error' && rise.bad >= TREND_MIN_COUNT && nowMs - rise.lastMs < RISE_MS;
  if (chance > CHANCES.possible && !(isBurst && looksHigher(rise, [before, ...shared], limit))) return null;

  const all = after.sum(ALL, -Infinity, leftOut);
  const isOutage = rise.bad > OUTAGE_RATIO * all.total && (result === 'error' || all.success === 0);
  const strength = strengthOf(suspect, rise, { chance, limit, neverWorks, isOutage });
  const { bad, total, observations, firstMs: sinceMs } = rise;
  const real = leftOut === null ? { bad, total } : shareOf(after.sum(group, rise.startMs), result);
  const leftOutCount = leftOut === null ? 0 : real.bad - after.sum(group, rise.startMs, leftOut)[result];
  const actual = { ...real, leftOutCount };
  return { group, result, strength, bad, total, before, observations, sinceMs, isOutage, actual };
}

function looksHigher(share: Share, references: readonly Share[], limit: number): boolean {
  const chances = references.flatMap((other) => (other.total > 0 ? chanceBeyond(share, withNoise(other)) : []));
  return Math.max(chanceAbove(share, limit), ...chances) <= CHANCES.possible;
}

/** When sessions have to move, logouts begin again. Of the time before, only a last bad response remains as a doubt. */
function pointsOf(suspect: Suspect): readonly Point[] {
  const { after, group, result, affinity } = suspect;
  const points = after.groups.get(group) ?? [];
  if (affinity === undefined || !mayBeLogout(suspect)) return points;
  const { movedMs } = affinity;
  const since = points.filter(({ atMs }) => atMs > movedMs);
  if (!points[points.length - since.length - 1]?.counts[result]) return since;
  const counts = { ...noResponses(), total: 1, squares: 1, [result]: 1 };
  return [{ atMs: movedMs, burstsCount: 1, counts, byClient: new Map() }, ...since];
}

function hasOnly({ after, group, result }: Suspect): boolean {
  const counts = after.sum(group);
  return counts[result] >= counts.total && counts.success === 0;
}

/** Returns the shares of other servers during a rise, or just before they left. */
function sharedByOthers(suspect: Suspect, { firstMs, lastMs, observations }: Rise, leftOut: string | null): Share[] {
  const { meanwhile, peers, group, result } = suspect;
  return [meanwhile, ...peers].flatMap((others) =>
    (isFailure(result) ? [group, ALL] : [group]).map((name) => {
      const leftMs = others.groups.get(name)?.at(-1)?.atMs ?? firstMs;
      // With few observations, the same cause may have reached the others a little earlier or later.
      const marginMs = observations < ERRORS_MIN_COUNT ? LATEST_MS : 0;
      const sinceMs = Math.min(firstMs - marginMs, leftMs - LATEST_MS);
      return shareOf(others.sum(name, sinceMs, leftOut, lastMs + marginMs), result);
    }),
  );
}

function isExplained(suspect: Suspect, rise: Rise): boolean {
  const { group, result, after, meanwhile, affinity, max4xxRatio } = suspect;
  if (max4xxRatio !== undefined && is4xx(result) && rise.bad <= max4xxRatio * after.sum(ALL, rise.firstMs).total)
    return true;
  // Outcomes do not tell a removed page from a refusal, or an impatient client from a request that hangs.
  if (group === UNGROUPED && result !== 'error') return after.sum(group).success > 0;
  // Each sound release lacks the hashed files of the other. A real loss goes one way.
  if (result === 'borrowed') return meanwhile.sum(ALL).borrowed > 0;
  if (affinity === undefined || affinity.newShare >= 1 || !mayBeLogout(suspect)) return false;
  // Members stay on the old servers, so the new ones may get only visitors who have some cookie but no session. Then the
  // shares cannot be compared, but the numbers can.
  const expected = (meanwhile.sum(group, rise.firstMs)[result] * affinity.newShare) / (1 - affinity.newShare);
  return rise.bad < EVIDENCE_MIN_COUNT + 2 * expected;
}

interface Measures {
  readonly chance: number;
  readonly limit: number;
  /** The group has worked before, and has had nothing but errors since. */
  readonly neverWorks: boolean;
  readonly isOutage: boolean;
}

function strengthOf(suspect: Suspect, rise: Rise, measures: Measures): Strength {
  const { chance, neverWorks, isOutage } = measures;
  const { nowMs, group, result, before } = suspect;
  const [ageMs, lastedMs] = [nowMs - rise.firstMs, rise.lastMs - rise.firstMs];
  const isSteady = ratioOf(rise.latest) > ratioOf(rise) / 2;
  if (chance <= CHANCES.likely && rise.observations > 1 && isSteady) {
    if (mayBeLogout(suspect)) return strengthOfLogout(rise, measures, ageMs);
    const isCertain =
      (isOutage && lastedMs >= OUTAGE_MS && rise.bad >= ERRORS_MIN_COUNT) ||
      (chance <= CHANCES.certain && lastedMs >= RISE_MS) ||
      ageMs >= (neverWorks ? HOPELESS_MS : DOUBT_MAX_MS);
    return isCertain ? 'certain' : 'likely';
  }
  if (ageMs >= DOUBT_MAX_MS) return 'unproven';
  if (chance <= CHANCES.suspicious && rise.observations > 1) return 'possible';
  if (result !== 'error' && !isCommon(before, group)) return 'unproven';
  return nowMs - rise.lastMs < (hasOnly(suspect) ? HOPELESS_MS : SHORT_DOUBT_MS) ? 'possible' : 'unproven';
}

/** Members who were logged out log in again, so their share is soon well below all requests, and then keeps falling. */
function strengthOfLogout(rise: Rise, { chance, limit }: Measures, ageMs: number): Strength {
  const lastedMs = rise.lastMs - rise.firstMs;
  if (rise.observations < LOGOUTS_MIN_COUNT) return ageMs < DOUBT_MAX_MS ? 'possible' : 'unproven';
  const isHopeless = ratioOf(rise.latest) >= HOPELESS_RATIO;
  if (isHopeless && chance <= CHANCES.certain && lastedMs >= HOPELESS_MS) return 'certain';
  const isStillThere = chanceAbove(scaled(rise.recent, rise.observations / rise.bad), limit) <= CHANCES.likely;
  const isLikely = isHopeless ? lastedMs >= RISE_MS : isStillThere && ageMs >= LOGOUTS_MAX_MS;
  if (ageMs < DOUBT_MAX_MS) return isLikely ? 'likely' : 'possible';
  return isLikely ? 'certain' : 'unproven';
}

function isFading({ earlier, latest }: Rise): boolean {
  const hasFallenFar = ratioOf(latest) < FADED_RATIO * ratioOf(earlier);
  return chanceBeyond(earlier, latest) <= (hasFallenFar ? CHANCES.possible : CHANCES.likely);
}
