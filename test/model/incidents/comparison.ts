/** Plays an incident with an adaptive and with a plain pool, and finds the innocent clients that do worse with the first. */
import type { Incident } from './incidents.ts';
import { type Result, simulate, type Tally } from './simulation.ts';
import type { Site } from './site.ts';

/** A class does noticeably worse if it loses this part of its requests more, or if they take this much longer on average. */
const LOST_RATIO = 0.03;
const DELAY_RATIO = 1.25;
const DELAY_MS = 150;
/** Any change of the order changes which requests are lost, so this many standard deviations count as chance. */
const CHANCE_COUNT = 2;
/** By chance, a few more requests of a rare class may wait through the whole incident. */
const CHANCE_MS = 60_000;

export interface Comparison {
  readonly adaptive: readonly Result[];
  readonly plain: readonly Result[];
  /** One line for each class that does noticeably worse. */
  readonly harms: readonly string[];
}

export const meanLostPercent = (results: readonly Result[]): number =>
  results.reduce((sum, { lostPercent }) => sum + lostPercent, 0) / results.length;

function totalOf(results: readonly Result[], name: string): Tally {
  const sum = (field: keyof Tally): number =>
    results.reduce((all, { tallies }) => all + (tallies[name]?.[field] ?? 0), 0);
  return { count: sum('count'), lostCount: sum('lostCount'), delayMs: sum('delayMs') };
}

export function compare(site: Site, incident: Incident, seeds: readonly number[]): Comparison {
  const adaptive = seeds.map((seed) => simulate(site, incident, seed));
  const plain = seeds.map((seed) => simulate({ ...site, pool: { ...site.pool, adaptive: false } }, incident, seed));
  const harms = Object.keys(plain[0]?.tallies ?? {}).flatMap((name) => {
    const [own, other] = [totalOf(adaptive, name), totalOf(plain, name)];
    const chanceCount = CHANCE_COUNT * Math.sqrt(own.lostCount + other.lostCount);
    if (own.lostCount - other.lostCount > LOST_RATIO * own.count + chanceCount)
      return `${name}: ${own.lostCount} of ${own.count} lost, but ${other.lostCount} with a plain pool`;
    const allowedMs = other.delayMs * DELAY_RATIO + DELAY_MS * own.count + chanceCount * site.timeoutMs + CHANCE_MS;
    const meanOf = ({ delayMs, count }: Tally): number => Math.round(delayMs / count);
    return own.delayMs > allowedMs
      ? `${name}: delayed by ${meanOf(own)} ms, but by ${meanOf(other)} ms with a plain pool`
      : [];
  });
  return { adaptive, plain, harms };
}
