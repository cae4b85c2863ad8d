/** Builds the images that the pods run. Docker's cache makes a repeated build take seconds. */
import { buildImage } from '../../containers/image.ts';
import { REPOSITORY } from '../../harness/process.ts';
import { hasRelease, RELEASES } from '../../harness/released-code.ts';
import { execute } from './programs.ts';

/** No registry has this name, so a kubelet can only use the imported image. */
export const IMAGE = 'localhost/flotilla:test';
export const OLD_COMMIT = RELEASES['0.3.0'].commit;
export const OLD_IMAGE = 'localhost/flotilla:0.3.0';
/** The last release whose chart has no TLS. */
export const PLAINTEXT_COMMIT = RELEASES['0.9.0'].commit;
export const PLAINTEXT_IMAGE = 'localhost/flotilla:0.9.0';

async function buildRelease(commit: string, tag: string): Promise<void> {
  const build = 'git -C "$0" archive "$1" | docker build --quiet --tag "$2" -';
  await execute(['bash', '-o', 'pipefail', '-c', build, REPOSITORY, commit, tag]);
}

/** Builds the image of release 0.3.0 in the two steps of its documentation. The second adds nftables. */
async function buildOldImage(): Promise<void> {
  await buildRelease(OLD_COMMIT, `${OLD_IMAGE}-base`);
  const input = `FROM ${OLD_IMAGE}-base\nUSER root\nRUN apt-get update && apt-get install -y nftables\n`;
  await execute(['docker', 'build', '--quiet', '--tag', OLD_IMAGE, '-'], { input });
}

/** Returns the names of the images. The old ones need the Git history. */
export async function buildImages(): Promise<string[]> {
  const builds = new Map([[IMAGE, buildImage(IMAGE)]]);
  if (hasRelease(OLD_COMMIT)) builds.set(OLD_IMAGE, buildOldImage());
  if (hasRelease(PLAINTEXT_COMMIT)) builds.set(PLAINTEXT_IMAGE, buildRelease(PLAINTEXT_COMMIT, PLAINTEXT_IMAGE));
  await Promise.all(builds.values());
  return [...builds.keys()];
}
