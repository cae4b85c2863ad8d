/** Manages the node's PID file. It remains after SIGKILL, so readers must check that the process exists. */
import { chmodSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

export function writePidFile(path: string): void {
  mkdirSync(dirname(path), { recursive: true });
  const fresh = `${path}.new-${process.pid}`;
  writeFileSync(fresh, `${process.pid}\n`);
  // Override the node's private umask, so that monitoring tools of any user can read the file.
  chmodSync(fresh, 0o644);
  renameSync(fresh, path);
}

/** Removes the file unless another process has written it since. */
export function removePidFile(path: string): void {
  if (readPidFile(path) === process.pid) rmSync(path, { force: true });
}

/** Returns the PID, or null if the file is missing or invalid. */
export function readPidFile(path: string): number | null {
  try {
    const pid = Number(readFileSync(path, 'utf8').trim());
    return Number.isInteger(pid) && pid > 0 ? pid : null;
  } catch {
    return null;
  }
}
