/**
 * Checks the files of a LevelDB database that this process has open. LevelDB keeps working with files that were deleted
 * or truncated, and has no call that verifies them, so this reads the list of needed files from its manifest.
 */
import { closeSync, existsSync, openSync, readdirSync, readFileSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** Manifests and logs consist of blocks of records. A header has a checksum, a length and a type. */
const BLOCK_BYTES = 32_768;
const HEADER_BYTES = 7;
const RECORD = { full: 1, last: 4 };
/** The fields of a manifest's record, from LevelDB's version_edit.cc. */
const TAG = { log: 2, deletedTable: 6, newTable: 7 };
/** The values that follow each tag: `n` is a number, and `s` a string that starts with its length. */
const LAYOUTS: Record<number, string> = { 1: 's', 2: 'n', 3: 'n', 4: 'n', 5: 'ns', 6: 'nn', 7: 'nnnss', 9: 'n' };

/** Returns which file is missing or damaged, or null. Throws if the manifest cannot be read. */
export function databaseError(directory: string): string | null {
  const name = readFileSync(join(directory, 'CURRENT'), 'latin1');
  if (!/^MANIFEST-\d+\n$/.test(name)) return `${join(directory, 'CURRENT')} is damaged`;
  const path = join(directory, name.trim());
  for (;;) {
    const manifest = readFileSync(path);
    const needed = neededFiles(manifest);
    const error = needed === null ? `${path} is damaged` : filesError(directory, needed);
    // A compaction deletes files, but only after it has appended that to the manifest.
    if (error === null || statSync(path).size === manifest.length) return error;
  }
}

interface NeededFiles {
  readonly log: number;
  /** The size of each table, by its number. */
  readonly tables: ReadonlyMap<number, number>;
}

function filesError(directory: string, { log, tables }: NeededFiles): string | null {
  const pathOf = (number: number, type: string) => join(directory, `${String(number).padStart(6, '0')}.${type}`);
  for (const [number, bytes] of tables) {
    const path = pathOf(number, 'ldb');
    const size = statSync(path, { throwIfNoEntry: false })?.size;
    if (size !== bytes) return `${path} is ${size === undefined ? 'missing' : 'damaged'}`;
  }
  const path = pathOf(log, 'log');
  try {
    return isLogIntact(path) ? null : `${path} is damaged`;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return `${path} is missing`;
  }
}

/** Detects what log rotation does: it truncates a file, or replaces it with an empty one. */
function isLogIntact(path: string): boolean {
  const file = openSync(path, 'r');
  try {
    const header = Buffer.alloc(HEADER_BYTES);
    if (statSync(path).size === 0 && isUnwritten(path)) return true;
    // Writes to a truncated file leave zeros before them.
    readSync(file, header);
    return header.some((byte) => byte !== 0);
  } finally {
    closeSync(file);
  }
}

/** Whether this process has the file open for writing at its start. That is assumed on systems without /proc. */
function isUnwritten(path: string): boolean {
  if (!existsSync('/proc/self/fdinfo')) return true;
  const { dev, ino } = statSync(path);
  return readdirSync('/proc/self/fd').some((fd) => {
    const open = statSync(`/proc/self/fd/${fd}`, { throwIfNoEntry: false });
    if (open?.ino !== ino || open.dev !== dev) return false;
    return /^pos:\s+0\nflags:\s+\d*[12]\n/.test(readFileSync(`/proc/self/fdinfo/${fd}`, 'latin1'));
  });
}

/** Returns null if the manifest is malformed. */
function neededFiles(manifest: Buffer): NeededFiles | null {
  let log: number | null = null;
  const tables = new Map<number, number>();
  for (const record of recordsOf(manifest)) {
    let at = 0;
    const read = (kind: string): number => {
      let value = 0;
      for (let scale = 1, byte = 128; byte >= 128; scale *= 128) {
        byte = record[at++] ?? 0;
        value += (byte % 128) * scale;
      }
      if (kind === 's') at += value;
      return value;
    };
    while (at < record.length) {
      const tag = read('n');
      const layout = LAYOUTS[tag];
      if (layout === undefined) return null;
      const [first = 0, table = 0, bytes = 0] = layout.split('').map(read);
      if (tag === TAG.log) log = first;
      if (tag === TAG.deletedTable) tables.delete(table);
      if (tag === TAG.newTable) tables.set(table, bytes);
    }
  }
  return log === null ? null : { log, tables };
}

/** Omits an incomplete last record, which is still being written. */
function* recordsOf(file: Buffer): Generator<Buffer> {
  const parts: Buffer[] = [];
  for (let start = 0; start < file.length; start += BLOCK_BYTES) {
    let rest = file.subarray(start, start + BLOCK_BYTES);
    while (rest.length >= HEADER_BYTES) {
      const [end, type] = [HEADER_BYTES + rest.readUInt16LE(4), rest[6]];
      if (end > rest.length || type === 0) return;
      parts.push(rest.subarray(HEADER_BYTES, end));
      if (type === RECORD.full || type === RECORD.last) yield Buffer.concat(parts.splice(0));
      rest = rest.subarray(end);
    }
  }
}
