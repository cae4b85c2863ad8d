/** Finds the period in which one class of one group has risen, and measures its latest part. */
import { LATEST_MS } from '../harm-rule.ts';
import type { ResponseCounts } from '../responses/index.ts';
import { ratioOf, scaled, type Share, surpriseAbove } from './chance.ts';
import { type Point, without } from './timeline.ts';

/** A period that was picked from many is less surprising than the whole watch. */
const PICKED_FACTOR = 20;
/** The latest part has enough requests to expect this many bad ones, so that their absence means something. */
const LATEST_EXPECTED_COUNT = 8;
const LATEST_RATIO = 1 / 3;

type Counted = keyof ResponseCounts;

export interface Sample extends Share {
  readonly atMs: number;
  /** How many of the bad responses are independent of each other. */
  readonly observations: number;
}

export interface Rise extends Share {
  readonly observations: number;
  /** The time of the period's first sample. */
  readonly startMs: number;
  /** The times of the first and the last bad response. */
  readonly firstMs: number;
  readonly lastMs: number;
  /** Chances must be multiplied by this. */
  readonly chanceFactor: number;
  /** The last third of the time. `latest` reaches further back if that has too few requests. */
  readonly recent: Share;
  readonly latest: Share;
  readonly earlier: Share;
}

/** The client that is left out keeps one bad response, which can raise a doubt but never decide it. */
export function samplesOf(points: readonly Point[], result: Counted, leftOut: string | null): Sample[] {
  const first = points.find(({ byClient }) => leftOut !== null && (byClient.get(leftOut)?.[result] ?? 0) > 0);
  return points.map((point) => {
    const counts = without(point, leftOut);
    const kept = point === first ? 1 : 0;
    const bad = counts[result] + kept;
    const sampled = counts.squares > 0 ? (bad * counts.total) / counts.squares : bad;
    return { atMs: point.atMs, bad, total: counts.total + kept, observations: Math.min(sampled, point.burstsCount) };
  });
}

/** Returns the period up to now whose share is least likely under `limit`, or null if no period exceeds it. */
export function findRise(samples: readonly Sample[], limit: number, nowMs: number): Rise | null {
  const sum = { bad: 0, total: 0, observations: 0 };
  let best = { ...sum, at: -1, surprise: 0 };
  for (let at = samples.length - 1, sample = samples[at]; sample !== undefined; sample = samples[--at]) {
    sum.bad += sample.bad;
    sum.total += sample.total;
    sum.observations += sample.observations;
    if (sum.bad === 0 || (sample.bad === 0 && at > 0)) continue;
    const penalty = at > 0 ? Math.log(PICKED_FACTOR) : 0;
    const surprise = surpriseAbove(scaled(sum, sum.observations / sum.bad), limit) - penalty;
    if (surprise > best.surprise) best = { ...sum, at, surprise };
  }
  if (best.at < 0) return null;
  const period = samples.slice(best.at);
  const bad = period.filter((sample) => sample.bad > 0);
  const [firstMs, lastMs] = [bad[0]?.atMs ?? nowMs, bad.at(-1)?.atMs ?? nowMs];
  const sinceMs = nowMs - Math.max(LATEST_MS, (nowMs - firstMs) * LATEST_RATIO);
  // The share between the first and the last bad response. The first has only marked the beginning.
  const during = period.filter(({ atMs }) => atMs > firstMs && atMs <= lastMs);
  const latest = latestOf(period, sinceMs, LATEST_EXPECTED_COUNT / ratioOf(latestOf(during, -Infinity, 0)));
  const earlier = { bad: best.bad - latest.bad, total: best.total - latest.total };
  const chanceFactor = best.at > 0 ? PICKED_FACTOR : 1;
  const startMs = period[0]?.atMs ?? firstMs;
  return { ...best, startMs, firstMs, lastMs, chanceFactor, latest, earlier, recent: latestOf(period, sinceMs, 0) };
}

/** Sums the samples since some time, and earlier ones until there are enough requests. */
function latestOf(samples: readonly Sample[], sinceMs: number, minCount: number): Share {
  const latest = { bad: 0, total: 0 };
  for (const { atMs, bad, total } of samples.toReversed()) {
    if (atMs <= sinceMs && latest.total >= minCount) break;
    latest.bad += bad;
    latest.total += total;
  }
  return latest;
}
