/**
 * Installs the released versions that the tests need, before the tests lose access to the package registry. Also
 * bundles them, because a release takes four seconds to start from its sources.
 */
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../harness/process.ts';
import { hasRelease, PREVIOUS_RELEASE, releasedCode, RELEASES } from '../harness/released-code.ts';

const BUNDLE = join(REPOSITORY, 'scripts/bundle.mjs');

const sources = globSync('test/**/*.ts', { cwd: REPOSITORY, exclude: ['**/node_modules'] })
  .map((path) => readFileSync(join(REPOSITORY, path), 'utf8'))
  .filter((source) => source.includes('releasedCode('));
const isNamedByTest = (version: string): boolean => sources.some((source) => source.includes(`RELEASES['${version}']`));

for (const release of Object.values(RELEASES)) {
  const isNeeded = release === PREVIOUS_RELEASE || isNamedByTest(release.version);
  if (isNeeded && hasRelease(release.commit))
    execFileSync(process.execPath, [BUNDLE, await releasedCode(release.commit)], { stdio: 'inherit' });
}
