/**
 * Lets root work on a stopped node's files as their owner. LevelDB creates new files whenever it is opened, even for
 * reading, and the node could not open files that belong to root.
 */
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorText } from '@flotilla/shared';

const ROOT = 0;

/**
 * If this process is root, runs `run` as the directory's owner. The switch affects the whole process, so nothing else
 * may run.
 */
export async function asOwnerOf<T>(directory: string, run: () => Promise<T>): Promise<T> {
  const owner = process.geteuid?.() === ROOT ? await ownerOf(directory) : null;
  if (owner === null || owner.uid === ROOT) return run();
  const group = process.getegid?.() ?? ROOT;
  process.setegid?.(owner.gid);
  process.seteuid?.(owner.uid);
  try {
    return await run();
  } catch (error) {
    if (!/EACCES|EPERM|permission denied/i.test(errorText(error))) throw error;
    const remedy = `give them to its owner: chown -R ${owner.uid}:${owner.gid} ${directory}`;
    throw new Error(`${errorText(error)}. Files in ${directory} may belong to another user; ${remedy}`, {
      cause: error,
    });
  } finally {
    process.seteuid?.(ROOT);
    process.setegid?.(group);
  }
}

/** Returns the owner of the directory, or of its nearest existing ancestor. */
async function ownerOf(directory: string): Promise<{ readonly uid: number; readonly gid: number } | null> {
  const found = await stat(directory).catch(() => null);
  const above = dirname(directory);
  return found ?? (above === directory ? null : ownerOf(above));
}
