/** Runs the rule of guards on the generated counts of one route, whose errors come at random and in bursts. */
import { BASELINE_MS, POLL_MS } from '@flotilla/controlplane/state';
import { baselineOf, type Bin, findHarm, isRising, limitOf, RISE_MS } from '@flotilla/shared/harm-rule';
import type { SeededRandom } from '../../test/harness/random.ts';

export const GUARD_MS = 60_000;

export const BURSTS = [
  { name: '20 % for 1 s every 30 s', ratio: 0.2, forMs: 1_000, everyMs: 30_000 },
  { name: '100 % for 0.5 s every 2 min', ratio: 1, forMs: 500, everyMs: 120_000 },
  { name: '100 % for 1 s every 5 min', ratio: 1, forMs: 1_000, everyMs: 300_000 },
] as const;

interface Model {
  readonly bursts: (typeof BURSTS)[number];
  /** Requests arrive at equal intervals. */
  readonly perSecond: number;
  /** The error ratios outside of bursts, before and after the change. */
  readonly background: number;
  readonly after: number;
}

/** Returns a function that generates consecutive bins. The change is at time 0, and is independent of the bursts. */
function generator({ bursts, perSecond, background, after }: Model, random: SeededRandom): () => Bin {
  const exponential = (mean: number): number => -mean * Math.log(1 - random.next());
  const requests = (perSecond * POLL_MS) / 1_000;
  let atMs = -BASELINE_MS;
  let isBurst = random.chance(bursts.forMs / bursts.everyMs);
  const phaseMs = (): number => exponential(isBurst ? bursts.forMs : bursts.everyMs - bursts.forMs);
  let switchMs = atMs + phaseMs();
  /** Draws the distances between errors, which is faster than a draw for each request. */
  const errorsOf = (count: number, ratio: number): number => {
    const mean = -1 / Math.log1p(-ratio);
    let errors = 0;
    for (let at = Math.floor(exponential(mean)); at < count; at += 1 + Math.floor(exponential(mean))) errors++;
    return errors;
  };
  return () => {
    let errors = 0;
    for (let done = 0; done < requests; ) {
      const until = Math.min(requests, Math.ceil(((switchMs - atMs) / POLL_MS) * requests));
      errors += errorsOf(until - done, isBurst ? bursts.ratio : atMs < 0 ? background : after);
      done = until;
      if (done === requests) break;
      isBurst = !isBurst;
      switchMs += phaseMs();
    }
    atMs += POLL_MS;
    return { atMs, requests, errors };
  };
}

/** Returns the time after which the change is undone, or null if it stays. */
export function simulateGuard(model: Model, random: SeededRandom): number | null {
  const next = generator(model, random);
  const before: Bin[] = [];
  while (before.length < BASELINE_MS / POLL_MS) before.push(next());
  const limit = limitOf(baselineOf(before, before.at(-1)?.atMs ?? 0));
  const bins: Bin[] = [];
  /** The errors in the first 0, 1, 2… bins. */
  const sums = [0];
  const isAboveFor = (forMs: number): boolean => {
    const count = Math.min(bins.length, forMs / POLL_MS);
    const errors = (sums[bins.length] ?? 0) - (sums[bins.length - count] ?? 0);
    return errors > limit * count * (bins[0]?.requests ?? 0);
  };
  for (let nowMs = POLL_MS; nowMs <= GUARD_MS + RISE_MS; nowMs += POLL_MS) {
    const bin = next();
    sums.push((sums[bins.length] ?? 0) + bin.errors);
    bins.push(bin);
    const observation = { bins, limit, share: 1, startMs: 0, nowMs };
    // Harm needs a total above the limit in one of these periods. Checking that first saves most of the time.
    const mayBeHarm = isAboveFor(nowMs) || isAboveFor(RISE_MS) || isAboveFor(RISE_MS + POLL_MS);
    if (mayBeHarm && findHarm(observation) !== null) return nowMs;
    if (nowMs >= GUARD_MS && !isRising(observation)) break;
  }
  return null;
}
