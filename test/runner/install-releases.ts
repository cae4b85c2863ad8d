/** Installs the released versions that upgrade tests run, before the tests lose access to the package registry. */
import { hasRelease, releasedCode, RELEASES } from '../harness/released-code.ts';

for (const { commit } of Object.values(RELEASES)) if (hasRelease(commit)) await releasedCode(commit);
