/**
 * Shrinks a failing plan to fewer faults, less time and fewer clients, as long as it violates the same property. The
 * smaller plan keeps its seed, so it is just as reproducible.
 */
import type { Plan } from '../plan/plan.ts';

/** Runs a plan. Resolves with the name of the violated property, or null. */
export type Evaluate = (plan: Plan) => Promise<string | null>;

export interface ShrinkResult {
  readonly plan: Plan;
  /** The number of simulations that shrinking needed. */
  readonly runs: number;
}

export async function shrink(plan: Plan, checker: string, evaluate: Evaluate, maxRuns: number): Promise<ShrinkResult> {
  let best = plan;
  let runs = 0;
  const keepIf = async (candidate: Plan): Promise<boolean> => {
    if (runs >= maxRuns) return false;
    runs += 1;
    if ((await evaluate(candidate)) !== checker) return false;
    best = candidate;
    return true;
  };
  const lastMs = best.faults.at(-1)?.atMs ?? 0;
  if (lastMs + 1000 < best.timeMs) await keepIf({ ...best, timeMs: lastMs + 1000 });
  // Delta debugging: try removing half of the faults, then ever smaller groups, down to single faults.
  for (let size = Math.ceil(best.faults.length / 2); size >= 1 && runs < maxRuns; size = Math.floor(size / 2)) {
    for (let from = 0; from < best.faults.length; ) {
      const faults = [...best.faults.slice(0, from), ...best.faults.slice(from + size)];
      if (!(await keepIf({ ...best, faults }))) from += size;
      if (runs >= maxRuns) break;
    }
  }
  for (const clients of [1, 3]) {
    if (clients >= best.workload.clients) break;
    if (await keepIf({ ...best, workload: { ...best.workload, clients } })) break;
  }
  return { plan: best, runs };
}
