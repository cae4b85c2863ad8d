/**
 * Finds the engine's socket from inside a container. A socket that is mounted as a file stays the deleted one after the
 * engine has created it again, which happens if the engine restarts with `live-restore`.
 */
import { existsSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';

/**
 * Where a container can mount the directory of the socket. That cannot be the only mount, because Docker Desktop provides
 * the socket only as a file.
 */
export const ENGINE_DIRECTORY = '/run/engine';

/** Only a mount keeps a file visible that has no link left. */
export function isDeletedMount(path: string): boolean {
  return existsSync(path) && statSync(path, { throwIfNoEntry: false })?.nlink === 0;
}

export function currentSocket(path: string): string {
  return isDeletedMount(path) && existsSync(ENGINE_DIRECTORY) ? join(ENGINE_DIRECTORY, basename(path)) : path;
}
