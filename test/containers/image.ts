/** Builds the image of the repository for test files that may run at the same time. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { REPOSITORY } from '../harness/process.ts';

/** Each file needs its own tag. Builds wait for each other, so that all but the first come from the cache. */
export async function buildImage(tag: string): Promise<void> {
  const lock = join(REPOSITORY, 'Dockerfile');
  await promisify(execFile)('flock', [lock, 'docker', 'build', '--quiet', '--tag', tag, REPOSITORY]);
}
