/**
 * Starts the slow test files first, so that a run does not end with one worker busy and the others idle. vitest would
 * learn the order from an earlier run, but a fresh clone has none, so the folder stands in for the duration.
 */
import { hash } from 'node:crypto';
import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

const SLOWEST_FIRST = [/^test\/(long|manual|packaging|smoke|tasks)\//, /^test\//, /\.integration\.test\.ts$/, /./];

export class FileOrder extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const { root, sequence } = this.ctx.config;
    const pathOf = ({ moduleId }: TestSpecification): string => relative(root, moduleId);
    const rankOf = (file: TestSpecification): number => SLOWEST_FIRST.findIndex((folder) => folder.test(pathOf(file)));
    const lotOf = (file: TestSpecification): string => hash('sha256', `${sequence.seed} ${pathOf(file)}`);
    const ordered = sequence.shuffle
      ? files.toSorted((a, b) => lotOf(a).localeCompare(lotOf(b)))
      : await super.sort(files);
    return ordered.toSorted((a, b) => rankOf(a) - rankOf(b));
  }
}
