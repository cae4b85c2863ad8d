/** Builds the images that the pods run. Docker's cache makes a repeated build take seconds. */
import { buildImage } from '../../containers/image.ts';

/** No registry has this name, so a kubelet can only use the imported image. */
export const IMAGE = 'localhost/flotilla:test';

export async function currentImage(): Promise<string> {
  await buildImage(IMAGE);
  return IMAGE;
}
