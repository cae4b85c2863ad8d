/** Replaces the files of this node's credentials, atomically and durably. */
import { randomBytes } from 'node:crypto';
import { constants } from 'node:fs';
import { access, open, readdir, readFile, realpath, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorText } from '@flotilla/shared';
import type { CredentialSource } from '../../ports.ts';

const PRIVATE_MODE = 0o600;
const TEMPORARY_NAME = /^(.+)\.[0-9a-f]{8}\.new$/;

/** Returns why this process cannot replace the credential, or null if it can. */
export async function readOnlyReason({ location, files }: CredentialSource): Promise<string | null> {
  if (files.length === 0) return `${location} is not managed by the node`;
  try {
    for (const file of files) {
      const directory = dirname(await realpath(file));
      await access(directory, constants.W_OK);
      const [{ uid, dev }, parent] = await Promise.all([stat(file), stat(directory)]);
      if (dev !== parent.dev && (await isMountPoint(file))) return `${file} is a mount point`;
      if (![0, uid].includes(process.getuid?.() ?? 0)) return `${file} belongs to another user`;
    }
    return null;
  } catch (error) {
    return errorText(error);
  }
}

async function isMountPoint(file: string): Promise<boolean> {
  return (await readFile('/proc/self/mountinfo', 'utf8')).includes(` ${await realpath(file)} `);
}

/** Removes the temporary files of a killed `replaceFile`, which hold credentials that no rotation would retire. */
export async function removeLeftovers(file: string): Promise<void> {
  const path = await realpath(file).catch(() => file);
  for (const name of await readdir(dirname(path)))
    if (TEMPORARY_NAME.exec(name)?.[1] === basename(path)) await rm(join(dirname(path), name), { force: true });
}

/** Keeps the owner and the permissions of an existing file, and writes through a symbolic link. */
export async function replaceFile(file: string, text: string): Promise<void> {
  const before = await stat(file).catch(() => null);
  const path = before === null ? file : await realpath(file);
  // Several nodes on one machine may share the file.
  const temporary = `${path}.${randomBytes(4).toString('hex')}.new`;
  try {
    await using handle = await open(temporary, 'wx', PRIVATE_MODE);
    await handle.writeFile(text);
    // Only root can assign a group that is not its own. The file then stays private.
    if (before !== null)
      await handle.chown(before.uid, before.gid).then(
        () => handle.chmod(before.mode),
        () => handle.chmod(before.mode & ~constants.S_IRWXG),
      );
    await handle.sync();
    await rename(temporary, path);
  } catch (error) {
    // Another node that shares the file has just started, and removed the temporary file as a leftover.
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (code !== 'ENOENT' || syscall !== 'rename') throw error;
    await replaceFile(file, text);
  } finally {
    await rm(temporary, { force: true });
  }
  await using directory = await open(dirname(path));
  await directory.sync();
}
