/** Builds the images that the pods run. Docker's cache makes a repeated build take seconds. */
import { buildImage } from '../../containers/image.ts';
import { REPOSITORY } from '../../harness/process.ts';
import { hasRelease, PREVIOUS_RELEASE, RELEASES } from '../../harness/released-code.ts';
import { execute } from './programs.ts';

/** No registry has this name, so a kubelet can only use the imported image. */
export const IMAGE = 'localhost/flotilla:test';
export const OLD_COMMIT = PREVIOUS_RELEASE.commit;
export const OLD_IMAGE = `localhost/flotilla:${PREVIOUS_RELEASE.version}`;
/** The last release whose chart has no TLS. */
export const PLAINTEXT_COMMIT = RELEASES['0.9.0'].commit;
export const PLAINTEXT_IMAGE = 'localhost/flotilla:0.9.0';

async function buildRelease(commit: string, tag: string): Promise<void> {
  const build = 'git -C "$0" archive "$1" | docker build --quiet --tag "$2" -';
  await execute(['bash', '-o', 'pipefail', '-c', build, REPOSITORY, commit, tag]);
}

/** Returns the names of the images. The old ones need the Git history. */
export async function buildImages(): Promise<string[]> {
  const builds = new Map([[IMAGE, buildImage(IMAGE)]]);
  for (const [image, commit] of Object.entries({ [OLD_IMAGE]: OLD_COMMIT, [PLAINTEXT_IMAGE]: PLAINTEXT_COMMIT }))
    if (hasRelease(commit)) builds.set(image, buildRelease(commit, image));
  await Promise.all(builds.values());
  return [...builds.keys()];
}
