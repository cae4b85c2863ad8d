/**
 * Decides whether a backend does clearly worse than its peers, from the outcomes of their last attempts.
 *
 * The test asks how unlikely the backend's bad attempts would be if it were as good as the others. A busy pool runs the
 * test more often, so it needs stronger evidence to make false alarms equally rare.
 */

/** One bit for each of the last `count` attempts, the newest lowest, that is set if it was bad. */
export interface History {
  readonly bits: number;
  readonly count: number;
}

/** `badCount` of the backend's last `count` attempts were bad, but only `peersRatio` of those of its peers. */
export interface Evidence {
  readonly badCount: number;
  readonly count: number;
  readonly peersRatio: number;
}

/** What is normal in the pool, over more attempts than the histories have. */
export interface Background {
  readonly badRatio: number;
  readonly attemptsPerMs: number;
}

export const HISTORY_MAX_COUNT = 30;
const RECENT_COUNT = 8;
/** How many recent attempts are compared. A few reveal a total failure early, and many an intermittent one. */
const WINDOW_COUNTS = [4, RECENT_COUNT, 16, HISTORY_MAX_COUNT];
const BAD_MIN_COUNT = 3;
/** A backend is worse only if its share of bad attempts is this many times that of its peers. */
const WORSE_RATIO = 2;
/** The test is as strict as one false alarm in this time requires, but at least as strict as one in a thousand tests. */
const FALSE_ALARM_MS = 600_000;
const TESTS_MIN_COUNT = 1_000;

/** The number of set bits below the lowest clear one. */
export const trailingOnes = (bits: number): number => (bits === -1 ? 32 : 31 - Math.clz32(~bits & (bits + 1)));

export function badCountOf({ bits }: History, windowCount = HISTORY_MAX_COUNT): number {
  let count = 0;
  for (let rest = bits & (2 ** windowCount - 1); rest !== 0; rest &= rest - 1) count++;
  return count;
}

/** Whether a comparison could find anything, which spares most failures the reading of other histories. */
export const isDoubtful = (own: History): boolean => badCountOf(own) >= BAD_MIN_COUNT;

/** `priorCount` adds imaginary attempts, half of them bad, so that a short flawless history is no proof. */
function ratioOf(histories: readonly History[], windowCount: number, priorCount = 0): number {
  let [badCount, count] = [priorCount / 2, priorCount];
  for (const history of histories) {
    badCount += badCountOf(history, windowCount);
    count += Math.min(history.count, windowCount);
  }
  return count === 0 ? 0 : badCount / count;
}

export const recentRatio = (histories: readonly History[]): number => ratioOf(histories, RECENT_COUNT);

/** Whether the requests of a backend would fare clearly better at peers where `peersRatio` of the attempts are bad. */
export function isWorthLeaving(own: History, peersRatio: number): boolean {
  return Math.max(recentRatio([own]), ratioOf([own], HISTORY_MAX_COUNT)) > WORSE_RATIO * peersRatio;
}

export function compareWithPeers(own: History, peers: readonly History[], background: Background): Evidence | null {
  const threshold = Math.log(Math.max(TESTS_MIN_COUNT, background.attemptsPerMs * FALSE_ALARM_MS));
  const usualRatio = Math.max(background.badRatio, ratioOf(peers, HISTORY_MAX_COUNT, 1));
  for (const windowCount of WINDOW_COUNTS) {
    const count = Math.min(own.count, windowCount);
    const badCount = badCountOf(own, count);
    // The same window of the peers shows a failure that has just begun everywhere.
    const peersRatio = ratioOf(peers, windowCount);
    const expected = Math.max(usualRatio, peersRatio);
    if (badCount < BAD_MIN_COUNT || badCount / count <= WORSE_RATIO * expected) continue;
    if (count * divergence(badCount / count, expected) >= threshold) return { badCount, count, peersRatio };
  }
  return null;
}

/** The Kullback-Leibler divergence. By the Chernoff bound, n attempts are this bad with a chance below exp(-n × it). */
function divergence(seen: number, expected: number): number {
  const bad = seen * Math.log(seen / expected);
  return seen >= 1 ? bad : bad + (1 - seen) * Math.log((1 - seen) / (1 - expected));
}
