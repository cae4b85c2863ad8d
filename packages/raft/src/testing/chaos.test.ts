/** Runs many chaos seeds. Safety is checked after every step, and the cluster must converge at the end. */
import { describe, expect, it } from 'vitest';
import { seeds } from '@flotilla/shared/testing';
import { Chaos } from './chaos.ts';

const SEEDS = seeds({ few: 50, many: 400 });
const STEP_COUNT = 2500;

function runSeeds(membership: boolean, pacing = false): Record<string, number> {
  const total: Record<string, number> = {};
  for (const seed of SEEDS) {
    const chaos = new Chaos({ seed, stepCount: STEP_COUNT, membership, pacing });
    try {
      chaos.run();
    } catch (error) {
      throw new Error(`seed ${seed}: ${error instanceof Error ? error.message : 'failed'}`, { cause: error });
    }
    for (const [name, count] of Object.entries(chaos.cluster.checks.counts)) total[name] = (total[name] ?? 0) + count;
  }
  return total;
}

describe('a cluster of cores under chaos', () => {
  it('stays safe and converges under random faults with a fixed membership', () => {
    const counts = runSeeds(false);
    expect(counts['elections']).toBeGreaterThan(SEEDS.length);
    for (const name of ['committed', 'truncations', 'installs', 'reads', 'restarts']) {
      expect(counts[name], name).toBeGreaterThan(10);
    }
  });

  it.each([false, true])('stays safe and converges under faults with membership changes (pacing: %s)', (pacing) => {
    const counts = runSeeds(true, pacing);
    for (const name of ['committed', 'truncations', 'installs', 'reads', 'restarts', 'confChanges']) {
      expect(counts[name], name).toBeGreaterThan(10);
    }
  });
});
