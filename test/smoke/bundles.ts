/** Lets smoke tests run the same bundles as `./flotilla`. The other unit tests run the sources. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { IS_RELEASE_RUN } from '@flotilla/shared/testing';
import { REPOSITORY } from '../harness/process.ts';

const LOADER = new URL('../../.tools/use-bundles.mjs', import.meta.url);

/** Applies to the processes that the current test file starts afterwards. */
export async function useBundles(): Promise<void> {
  // A release run covers the sources, and the loader needs the pinned Node.js.
  if (IS_RELEASE_RUN || process.env['FLOTILLA_NODEJS'] !== undefined) return;
  await promisify(execFile)(process.execPath, ['scripts/bundle.mjs'], { cwd: REPOSITORY });
  process.env['NODE_OPTIONS'] = `${process.env['NODE_OPTIONS'] ?? ''} --import=${LOADER.href}`;
}
