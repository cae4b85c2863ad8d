/** Reads the free space of the data directory's file system, for metrics and for recovery from a full disk. */
import { statfs } from 'node:fs/promises';

/** Returns null if the free space cannot be determined. */
export async function freeBytesOf(directory: string): Promise<number | null> {
  try {
    const { bavail, bsize } = await statfs(directory);
    return bavail * bsize;
  } catch {
    // The directory may have been deleted, or may not exist yet.
    return null;
  }
}
