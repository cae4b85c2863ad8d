/**
 * Runs fuzz cases until a count or a time limit is reached. Counts how often each mutation was tried, forwarded and refused, and
 * records disagreements between the proxy and the reference. Each case can be reproduced from its seed.
 */
import { startHttp2Round } from './http2-round.ts';
import { startPathRound } from './path-round.ts';
import { SeededRandom } from '../harness/random.ts';
import { startRequestRound } from './request-round.ts';
import { startResponseRound } from './response-round.ts';
import type { Outcome, Round } from './round.ts';

/** A case that takes longer than this is considered hung. */
const CASE_LIMIT_MS = 10_000;
const PROGRESS_MS = 10_000;
/** The run stops after this many disagreements, since they probably share one cause. */
const DISAGREEMENTS_MAX_COUNT = 10;

export interface MutationCounts {
  tried: number;
  forwarded: number;
  refused: number;
}

export interface Disagreement {
  readonly round: string;
  readonly seed: number;
  readonly mutations: readonly string[];
  readonly text: string;
}

export interface FuzzReport {
  readonly cases: number;
  readonly seconds: number;
  /** Counts by round and mutation. Mutations that were never tried are included with zeros. */
  readonly coverage: ReadonlyMap<string, MutationCounts>;
  readonly disagreements: readonly Disagreement[];
}

export interface FuzzOptions {
  /** The seed of the first case. It is incremented for each further case. */
  readonly seed: number;
  /** The run ends at whichever limit it reaches first. */
  readonly milliseconds?: number;
  readonly casesCount?: number;
  readonly progress?: (text: string) => void;
}

export async function fuzz({
  seed,
  milliseconds = Infinity,
  casesCount = Infinity,
  progress = () => {},
}: FuzzOptions): Promise<FuzzReport> {
  const rounds = [
    await startRequestRound(),
    await startResponseRound(),
    await startHttp2Round(),
    await startPathRound(),
  ];
  const coverage = new Map<string, MutationCounts>();
  for (const { name, mutations } of rounds)
    for (const mutation of mutations) coverage.set(`${name}: ${mutation}`, { tried: 0, forwarded: 0, refused: 0 });
  const disagreements: Disagreement[] = [];
  const startedMs = performance.now();
  let shownMs = startedMs;
  let cases = 0;
  try {
    do {
      const caseSeed = seed + cases;
      const random = new SeededRandom(caseSeed);
      const round = rounds[[0, 0, 1, 1, 2, 3][random.integer(0, 5)] ?? 0] as Round;
      const outcome = await withTimeout(round.run(random), `${round.name} case ${caseSeed}`);
      cases++;
      count(coverage, round.name, outcome);
      const { mutations, disagreement } = outcome;
      if (disagreement !== '') disagreements.push({ round: round.name, seed: caseSeed, mutations, text: disagreement });
      if (performance.now() - shownMs >= PROGRESS_MS) {
        shownMs = performance.now();
        progress(`${cases} cases, ${disagreements.length} disagreements, next seed ${seed + cases}`);
      }
    } while (
      cases < casesCount &&
      performance.now() - startedMs < milliseconds &&
      disagreements.length < DISAGREEMENTS_MAX_COUNT
    );
  } finally {
    for (const round of rounds) await round.close();
  }
  return { cases, seconds: (performance.now() - startedMs) / 1_000, coverage, disagreements };
}

function count(coverage: ReadonlyMap<string, MutationCounts>, round: string, { mutations, result }: Outcome): void {
  for (const mutation of new Set(mutations)) {
    const counts = coverage.get(`${round}: ${mutation}`);
    if (counts === undefined) throw new Error(`unknown mutation: ${mutation}`);
    counts.tried++;
    if (result === 'forwarded') counts.forwarded++;
    if (result === 'refused') counts.refused++;
  }
}

async function withTimeout(outcome: Promise<Outcome>, what: string): Promise<Outcome> {
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${what} timed out`)), CASE_LIMIT_MS);
  });
  try {
    return await Promise.race([outcome, limit]);
  } catch (error) {
    throw new Error(`${what}: ${(error as Error).message}`, { cause: error });
  } finally {
    clearTimeout(timer);
  }
}
