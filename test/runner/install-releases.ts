/**
 * Installs the released versions that this run needs, before the tests lose access to the package registry. Also
 * bundles them, because a release takes four seconds to start from its sources.
 */
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CHOSEN_RELEASES } from '../harness/chosen-releases.ts';
import { REPOSITORY } from '../harness/process.ts';
import { hasRelease, releasedCode, RELEASES } from '../harness/released-code.ts';

const BUNDLE = join(REPOSITORY, 'scripts/bundle.mjs');
/** Each round of a shuffled run has its own seed, and without a seed, vitest draws one later. */
const isChoiceUnknown = process.env['FLOTILLA_TEST_SHUFFLE'] === '1' || !process.env['FLOTILLA_TEST_SEED'];

/** Their manuals run in every integration run. */
const LAST_TWO = Object.values(RELEASES).slice(-2);

const sources = globSync('test/**/*.ts', { cwd: REPOSITORY, exclude: ['**/node_modules'] })
  .map((path) => readFileSync(join(REPOSITORY, path), 'utf8'))
  .filter((source) => source.includes('releasedCode('));
const isNamedByTest = (version: string): boolean => sources.some((source) => source.includes(`RELEASES['${version}']`));

for (const release of Object.values(RELEASES)) {
  const isNeeded =
    isChoiceUnknown ||
    LAST_TWO.includes(release) ||
    CHOSEN_RELEASES.includes(release) ||
    isNamedByTest(release.version);
  if (isNeeded && hasRelease(release.commit))
    execFileSync(process.execPath, [BUNDLE, await releasedCode(release.commit)], { stdio: 'inherit' });
}
