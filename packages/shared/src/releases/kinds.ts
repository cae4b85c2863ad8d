/**
 * The rule for kinds of requests: a kind that the previous release serves must work on the new one. It is applied to each
 * kind, such as `POST /cart`, to its families, because many pages are requested only once, and to all requests together.
 */
import { IMAGE_PATH, isFilePath, KIND_RESULTS, type KindResult } from '../contract/index.ts';
import { familiesOf } from '../evidence.ts';
import { ERRORS_MIN_COUNT, EVIDENCE_MIN_COUNT, LATEST_MS, OUTAGE_MS, RISE_MS, TREND_MIN_COUNT } from '../harm-rule.ts';

export const ALL = 'all requests';
const [IMAGES, OTHER_FILES] = ['images', 'scripts and other static files'];
/** Kinds that do not work get as much room again. */
const KINDS_MAX_COUNT = 1_000;

export type Results = Readonly<Record<KindResult, number>>;
export const resultsFrom = (count: (result: KindResult) => number): Results =>
  Object.fromEntries(KIND_RESULTS.map((result) => [result, count(result)])) as Results;
const NO_RESULTS = resultsFrom(() => 0);
const addResults = (a: Results, b: Results): Results => resultsFrom((result) => a[result] + b[result]);
export const countOf = (results: Results): number => Object.values(results).reduce((total, count) => total + count, 0);

export interface History {
  readonly total: Results;
  /** The results since the last prompt success, and the time of the first of them. */
  readonly run: Results;
  readonly sinceMs: number;
}
export type Histories = Map<string, History>;
const NO_HISTORY: History = { total: NO_RESULTS, run: NO_RESULTS, sinceMs: 0 };

export const pathOf = (kind: string): string => kind.slice(kind.indexOf(' ') + 1).replace(/\?$/, '');
export const isExact = (kind: string): boolean => pathOf(kind).startsWith('/') && !kind.includes('**');
export const hasWorked = ({ served, slow, redirected }: Results): boolean => served + slow + redirected > 0;

/** A redirect is the normal response to many requests, but not to all. */
const promptOf = (kind: string, { served, redirected }: Results): number => served + (kind === ALL ? 0 : redirected);

export function record(histories: Histories, kinds: readonly (readonly [string, Results])[], atMs: number): void {
  const added = new Map<string, Results>();
  for (const [kind, results] of kinds) {
    const files = isFilePath(pathOf(kind)) ? [IMAGE_PATH.test(pathOf(kind)) ? IMAGES : OTHER_FILES] : [];
    for (const name of new Set([ALL, ...files, ...familiesOf(kind), kind]))
      added.set(name, addResults(added.get(name) ?? NO_RESULTS, results));
  }
  for (const [kind, results] of added) {
    if (!histories.has(kind) && histories.size >= KINDS_MAX_COUNT * (hasWorked(results) ? 1 : 2)) continue;
    const before = histories.get(kind) ?? NO_HISTORY;
    const run = promptOf(kind, results) > 0 ? NO_RESULTS : addResults(before.run, results);
    const sinceMs = before.run === NO_RESULTS ? atMs : before.sinceMs;
    histories.set(kind, { total: addResults(before.total, results), run, sinceMs });
  }
}

/** `usualRatio` is assumed for a kind of which little is known. Visitors cause some results themselves, and in series. */
export const BAD_RESULTS = {
  failed: { accept: 'errors', text: 'failed', usualRatio: 0.02 },
  hung: { accept: 'hanging', text: 'hang', usualRatio: 0.02 },
  abandoned: { accept: 'abandoned', text: 'were abandoned by their clients', usualRatio: 0.25 },
  refused: { accept: '4xx', text: 'got a 4xx', usualRatio: 0.25 },
  denied: { accept: '4xx', text: 'got a 401 or 403', usualRatio: 0.25 },
  missing: { accept: '4xx', text: 'got a 404', usualRatio: 0.25 },
  redirected: { accept: 'redirects', text: 'got a redirect', usualRatio: 0.25 },
  lost: { accept: '4xx', text: 'were missing', usualRatio: 0.25 },
} as const;
type BadResult = keyof typeof BAD_RESULTS;
const RUN_RESULTS = ['failed', 'hung', 'abandoned', 'refused', 'denied', 'missing', 'redirected'] as const;

/** The assumed ratio weighs as much as this many requests. */
const ASSUMED_COUNT = 2;
/** The highest probabilities that the previous release would have had the same run of bad results. */
const CHANCES = { certain: 1e-6, likely: 0.01, possible: 0.2 };
/** People remove pages and files on purpose, so a 404 counts only above these shares of all requests, or of such files. */
const MISSING_RATIO = 0.1;
const LOST_RATIO = 0.5;
/** A kind with this share of the requests is worth waiting for. */
const COMMON_RATIO = 0.02;

export interface Doubt {
  readonly kind: string;
  readonly result: BadResult;
  readonly count: number;
  /** How often the previous release has served the kind. */
  readonly servedCount: number;
  /** Responses have arrived, but late. */
  readonly isSlow: boolean;
  /** Null if the doubt is only reported. */
  readonly strength: keyof typeof CHANCES | null;
}

export interface AllHistories {
  readonly old: Histories;
  /** The results of the previous release since the first sample, without what the nodes had counted before. */
  readonly meanwhile: Histories;
  /** Of all servers with the new release. */
  readonly renewed: Histories;
}

export interface Comparison extends AllHistories {
  /** Set if only samples of the previous release are known, which miss its rare kinds: its share of errors. */
  readonly sampledErrorRatio?: number | undefined;
  readonly max4xxRatio?: number | undefined;
  /** The share of new visitors that reach the new release; half by default. With 1, it has all sessions too. */
  readonly newShare?: number | undefined;
  readonly nowMs: number;
}

const totalIn = (histories: Histories, kind: string): Results => histories.get(kind)?.total ?? NO_RESULTS;

export const isCommon = (old: Histories, kind: string): boolean =>
  kind.startsWith('UPGRADE ') || countOf(totalIn(old, kind)) >= COMMON_RATIO * countOf(totalIn(old, ALL));

/** Returns the kinds that have never worked on the new release, or with `own`, that have stopped working on one server. */
export function findDoubts(comparison: Comparison, own?: Histories): Doubt[] {
  return [...(own ?? comparison.renewed)].flatMap(([kind, history]) => {
    if (kind === IMAGES || kind === OTHER_FILES) return own ? [] : lostFiles(comparison, kind, history);
    const isFirst = promptOf(kind, totalIn(comparison.renewed, kind)) === 0;
    if (isFirst !== (own === undefined)) return [];
    // A kind that has been served late has not only failed. The most frequent result that says something is reported.
    const { run } = history;
    const results = run.slow > 0 ? (['hung'] as const) : RUN_RESULTS.toSorted((a, b) => run[b] - run[a]);
    return results.flatMap((result) => doubtAbout(comparison, { kind, result, isFirst, ...history }) ?? []).slice(0, 1);
  });
}

type Suspect = History & Pick<Doubt, 'kind' | 'result'> & { readonly isFirst: boolean };

function doubtAbout(comparison: Comparison, { kind, result, isFirst, run, sinceMs }: Suspect): Doubt | null {
  const { old, renewed, sampledErrorRatio = 1, max4xxRatio, nowMs } = comparison;
  const [count, before] = [run[result], old.get(kind) ?? NO_HISTORY];
  const { served, bad } = split(before.total, result, run.slow > 0);
  const requestsCount = countOf(totalIn(renewed, ALL));
  if (isFirst && result === 'failed' && count > 0 && isExact(kind) && !old.has(kind)) {
    const isNew = count >= TREND_MIN_COUNT && count > 2 * sampledErrorRatio * requestsCount;
    return { kind, result, count, servedCount: 0, isSlow: false, strength: isNew ? 'likely' : null };
  }
  // A failure that both releases share, as that of a database, says nothing about either.
  if (served === 0 || before.run[result] >= Math.min(count, TREND_MIN_COUNT)) return null;
  const site = split(totalIn(old, ALL), result, false);
  const assumed = ASSUMED_COUNT * Math.max(BAD_RESULTS[result].usualRatio, site.bad / (site.bad + site.served));
  let chance = 1;
  for (let at = 0; at < count && chance > CHANCES.certain; at++)
    chance *= (bad + assumed + at) / (served + bad + ASSUMED_COUNT + at);
  const isSure = chance <= CHANCES.certain && count >= TREND_MIN_COUNT;
  const isOwnFault = result === 'failed' || result === 'hung';
  if (isFirst ? chance > CHANCES.possible : !isSure || nowMs - sinceMs < LATEST_MS || !(isOwnFault || kind === ALL))
    return null;
  // No site removes all its forms or WebSockets on purpose.
  const isRemoval = result === 'missing' && !/^(POST|PUT|PATCH|DELETE|UPGRADE) \*\*$/.test(kind);
  const minRatio = BAD_RESULTS[result].accept === '4xx' ? (max4xxRatio ?? (isRemoval ? MISSING_RATIO : 0)) : 0;
  const isNarrow = isOwnFault ? pathOf(kind).startsWith('/') : isExact(kind) && !isRemoval;
  const minCount = kind === ALL ? EVIDENCE_MIN_COUNT : isNarrow ? 1 : ERRORS_MIN_COUNT;
  const mayBeAnonymous = result === 'denied' && count < anonymousLimit(comparison, kind);
  const strengthOf = (): Doubt['strength'] => {
    if (count <= minRatio * requestsCount) return null;
    if (count < minCount || (mayBeAnonymous && comparison.newShare !== 1))
      return count >= TREND_MIN_COUNT && (kind === ALL || !isRemoval) ? 'possible' : null;
    if (isSure && !mayBeAnonymous && nowMs - sinceMs >= (kind === ALL && isFirst ? OUTAGE_MS : RISE_MS))
      return 'certain';
    if (count > 1 && chance <= CHANCES.likely) return 'likely';
    return result === 'failed' || isCommon(old, kind) ? 'possible' : null;
  };
  return { kind, result, count, servedCount: served, isSlow: run.slow > 0, strength: strengthOf() };
}

/**
 * Affinity keeps logged-in users on the previous release, so the new one may get only anonymous visitors. Fewer denials than
 * this can be theirs. They stop a release only if it has had all users for a while, and has still served none.
 */
function anonymousLimit({ meanwhile, newShare = 0.5 }: Comparison, kind: string): number {
  return EVIDENCE_MIN_COUNT + 2 * totalIn(meanwhile, kind).denied * (newShare < 1 ? newShare / (1 - newShare) : 1);
}

/** If the new release does respond in the end, only a kind that was prompt can be said to hang. */
function split(total: Results, result: BadResult, isLate: boolean): Record<'served' | 'bad', number> {
  const slow = isLate ? 0 : Math.max(0, total.slow - (result === 'hung' ? total.hung : 0));
  const redirected = result === 'redirected' ? 0 : total.redirected;
  return { served: total.served + slow + redirected, bad: total[result] + (isLate ? total.slow : 0) };
}

/** A sound release lacks the hashed files of the previous one, but then that lacks some too. A real loss goes one way. */
function lostFiles({ old, renewed, max4xxRatio, nowMs }: Comparison, kind: string, { total }: History): Doubt[] {
  const before = totalIn(old, kind);
  const isLost = total.lost >= EVIDENCE_MIN_COUNT && total.lost > (max4xxRatio ?? LOST_RATIO) * countOf(total);
  // The burst of requests from a single old page comes before the new release has served any page.
  const hasPages = promptOf(ALL, totalIn(renewed, ALL)) - total.served >= ERRORS_MIN_COUNT;
  if (!isLost || !hasPages || before.lost > 0) return [];
  const strength = nowMs - (renewed.get(kind)?.sinceMs ?? nowMs) >= RISE_MS ? 'certain' : 'likely';
  return [{ kind, result: 'lost', count: total.lost, servedCount: before.served, isSlow: false, strength }];
}

export const filesCountOf = (histories: Histories): number =>
  totalIn(histories, IMAGES).served + totalIn(histories, OTHER_FILES).served;

/** Returns the kinds, other than files, that the previous release has served, the most frequent first. */
export const servedKinds = (old: Histories): string[] =>
  [...old]
    .filter(([kind, { total }]) => isExact(kind) && !isFilePath(pathOf(kind)) && hasWorked(total))
    .sort(([, a], [, b]) => countOf(b.total) - countOf(a.total))
    .map(([kind]) => kind);
