/** The global setup of the tier. It unpacks the images once for all clusters, because that takes longer than starting one. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestProject } from 'vitest/node';
import { writePauseImage } from './files.ts';
import { buildImages } from './images.ts';
import { execute, MACHINE_COMMAND, missingForPods } from './programs.ts';

declare module 'vitest' {
  interface ProvidedContext {
    /** The /var/lib of a machine whose containerd has imported the images. */
    imageStore: string;
  }
}

let directory: string | undefined;

export async function setup(project: TestProject): Promise<void> {
  if (missingForPods() !== null) return;
  directory = await mkdtemp(join(tmpdir(), 'flotilla-images-'));
  const [images, pause] = await Promise.all([buildImages(), writePauseImage(directory)]);
  // A machine starts after the first line of its input.
  const script = `cd "$0" && { echo && docker save ${images.join(' ')}; } | "$@"`;
  await execute(['bash', '-c', script, directory, ...MACHINE_COMMAND, 'images', pause, '-']);
  project.provide('imageStore', join(directory, 'lib'));
}

export async function teardown(): Promise<void> {
  if (directory !== undefined) await rm(directory, { recursive: true, force: true });
}
