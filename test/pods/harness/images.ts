/** Builds the images that the pods run. Docker's cache makes a repeated build take seconds. */
import { buildImage } from '../../containers/image.ts';
import { REPOSITORY } from '../../harness/process.ts';
import { execute } from './programs.ts';

/** No registry has this name, so a kubelet can only use the imported image. */
export const IMAGE = 'localhost/flotilla:test';

export async function currentImage(): Promise<string> {
  await buildImage(IMAGE);
  return IMAGE;
}

export const imageNameOf = (commit: string): string => `localhost/flotilla:${commit.slice(0, 7)}`;

/** Builds the image of release 0.3.0 in the two steps of its documentation. The second adds nftables. */
export async function releasedImage(commit: string): Promise<string> {
  const image = imageNameOf(commit);
  const build = 'git -C "$0" archive "$1" | docker build --quiet --tag "$2" -';
  await execute(['bash', '-o', 'pipefail', '-c', build, REPOSITORY, commit, `${image}-base`]);
  const input = `FROM ${image}-base\nUSER root\nRUN apt-get update && apt-get install -y nftables\n`;
  await execute(['docker', 'build', '--quiet', '--tag', image, '-'], { input });
  return image;
}
