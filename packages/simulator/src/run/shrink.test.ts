/** Tests the shrinker with a stub evaluation that fails only for known faults. */
import { expect, it } from 'vitest';
import { planOf } from '../plan/plan.ts';
import type { Plan } from '../plan/plan.ts';
import { shrink } from './shrink.ts';

function planWithFaults(): Plan {
  for (let seed = 1; ; seed += 1) {
    const plan = planOf(seed);
    if (plan.faults.length >= 20 && plan.workload.clients > 1) return plan;
  }
}

it('shrinks a plan to the faults that cause the failure', async () => {
  const plan = planWithFaults();
  const needed = [plan.faults[3], plan.faults[11]];
  const evaluate = (candidate: Plan): Promise<string | null> =>
    Promise.resolve(needed.every((fault) => candidate.faults.includes(fault!)) ? 'election safety' : null);
  const { plan: small, runs } = await shrink(plan, 'election safety', evaluate, 500);
  expect(small.faults).toEqual(needed);
  expect(small.workload.clients).toBe(1);
  expect(runs).toBeLessThan(200);
});

it('rejects smaller plans that violate a different property', async () => {
  const plan = planWithFaults();
  const evaluate = (candidate: Plan): Promise<string | null> =>
    Promise.resolve(candidate.faults.length === plan.faults.length ? 'election safety' : 'liveness');
  const { plan: small } = await shrink(plan, 'election safety', evaluate, 100);
  expect(small.faults).toHaveLength(plan.faults.length);
});
