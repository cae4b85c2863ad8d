/**
 * The code of an earlier release, from this repository's own history, as a clone that can run: what upgrades start from. Its
 * dependencies are those of its own lockfile, out of the store that this clone was set up from; only what is not there any
 * more is fetched.
 */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { REPOSITORY } from './process.ts';

const run = promisify(execFile);
const RELEASES = join(REPOSITORY, '.tools/releases');
/** What a node needs of a clone. */
const PARTS = [
  'package.json',
  'pnpm-lock.yaml',
  'pnpm-workspace.yaml',
  'packages',
  'test/package.json',
  'bench/package.json',
];
const INSTALL = ['install', '--prod', '--frozen-lockfile', '--prefer-offline', '--filter', '@flotilla/cli...'];

/** The first release. What it stored, and what programs use of it, holds for every later one. */
export const FIRST_RELEASE = '43d2a31cdb72cc55f149d9c9b573f464fb11c7df';

/**
 * Whether the history has the commit. Where it does not, one line says what is left out and how to get it; for .ci/run, which must
 * have it, that is a failure.
 */
export function hasRelease(commit: string): boolean {
  const git = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: REPOSITORY });
  if (git.status === 0) return true;
  const why = git.error === undefined ? 'the history of this clone does not go back to it' : 'there is no git here';
  const remedy = git.error === undefined ? `; it comes by: git fetch --depth=1 origin ${commit}` : '';
  const fault = `upgrades from release ${commit.slice(0, 7)} are not tested: ${why}${remedy}`;
  if (process.env.FLOTILLA_NEEDS_HISTORY) throw new Error(fault);
  console.log(fault);
  return false;
}

/** The release as a clone that is set up once and stays: nobody may change it. */
export async function releasedCode(commit: string): Promise<string> {
  const directory = join(RELEASES, commit.slice(0, 7));
  if (existsSync(directory)) return directory;
  mkdirSync(RELEASES, { recursive: true });
  const scratch = mkdtempSync(join(RELEASES, 'new-'));
  try {
    const archive = join(scratch, 'code.tar');
    await run('git', ['archive', '--output', archive, commit, ...PARTS], { cwd: REPOSITORY });
    await run('tar', ['xf', archive, '-C', scratch]);
    await run(join(REPOSITORY, 'scripts/with-node'), ['pnpm', ...INSTALL], { cwd: scratch });
    renameSync(scratch, directory);
  } catch (error) {
    // Another run may have been faster.
    if (existsSync(directory)) return directory;
    const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
    const advice = 'where packages are missing, run this test once with a network';
    throw new Error(`release ${commit.slice(0, 7)} could not be set up; ${advice}\n${stdout}${stderr}`, {
      cause: error,
    });
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
  return directory;
}

/**
 * Puts the present code in the place of what a clone has, as its owner does before a restart in place. In other processes: it takes
 * seconds, in which the clients of a test have to go on.
 */
export async function replaceWithPresent(clone: string): Promise<void> {
  await run('rm', ['-rf', 'packages', 'node_modules'], { cwd: clone });
  await run('cp', ['-RP', join(REPOSITORY, 'packages'), clone]);
  symlinkSync(join(REPOSITORY, 'node_modules'), join(clone, 'node_modules'));
}
