/**
 * Installs the released versions that upgrade tests run, before the tests lose access to the package registry. Also
 * bundles them, because a release takes four seconds to start from its sources.
 */
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { hasRelease, releasedCode, RELEASES } from '../harness/released-code.ts';

const BUNDLE = fileURLToPath(new URL('../../scripts/bundle.mjs', import.meta.url));

for (const { commit } of Object.values(RELEASES)) {
  if (hasRelease(commit)) execFileSync(process.execPath, [BUNDLE, await releasedCode(commit)], { stdio: 'inherit' });
}
