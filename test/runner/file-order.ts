/**
 * Starts the slow test files first, so that a run does not end with one worker busy and the others idle. vitest would
 * learn the order from an earlier run, but a fresh clone has none.
 */
import { hash } from 'node:crypto';
import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { type Cost, readCosts } from './costs.ts';
import { spreadHeavyFiles } from './heavy-files.ts';

/** A new scenario has no recorded cost yet, and probably has this one. */
const NEW_SCENARIO: Cost = { seconds: 30, cpuSeconds: 20 };
const NEGLIGIBLE: Cost = { seconds: 0, cpuSeconds: 0 };
/** A worker restarts for a file of another tier, and loads all modules again. Shorter files therefore run by tier. */
const BY_TIER_BELOW_SECONDS = 20;

export class FileOrder extends BaseSequencer {
  override sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const { root, sequence } = this.ctx.config;
    const costs = readCosts();
    const described = files.map((file) => {
      const path = relative(root, file.moduleId);
      const cost = costs.get(path) ?? (path.startsWith('test/') ? NEW_SCENARIO : NEGLIGIBLE);
      const batch = cost.seconds < BY_TIER_BELOW_SECONDS ? file.project.name : '';
      return { file, path, ...cost, tier: file.project.name, batch, lot: hash('sha256', `${sequence.seed} ${path}`) };
    });
    // A shuffled run keeps only the order of magnitude, so that the files of a worker follow each other differently.
    const magnitudeOf = (seconds: number): number => Math.floor(Math.log10(seconds + 1));
    described.sort(
      (a, b) =>
        a.batch.localeCompare(b.batch) ||
        (sequence.shuffle
          ? magnitudeOf(b.seconds) - magnitudeOf(a.seconds) || a.lot.localeCompare(b.lot)
          : b.seconds - a.seconds || a.path.localeCompare(b.path)),
    );
    return Promise.resolve(spreadHeavyFiles(described).map(({ file }) => file));
  }
}
