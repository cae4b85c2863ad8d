/**
 * One file of the journal, with a line of JSON for each entry. It is bounded in size and age. No method throws: the
 * journal is a convenience, and a node must work without it.
 */
import { mkdir, open, rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isObject, type JournalEntry } from '@flotilla/shared';

export const KEPT_MS = 7 * 86_400_000;
export const FILE_MAX_BYTES = 1_048_576;
/** Shortening a file rewrites it, so each time has to make room for many entries. */
const SHORTENED_BYTES = FILE_MAX_BYTES * 0.75;
/** Entries wait in memory while the disk is full or slow. */
export const PENDING_MAX_COUNT = 500;

export interface Contents {
  readonly entries: readonly JournalEntry[];
  /** Entries up to this time have been dropped, or 0 if none has. */
  readonly droppedUntilMs: number;
}

/** The time at which an entry was last of current interest. */
export const lastMsOf = ({ time, endedAt = time }: JournalEntry): number => Date.parse(endedAt);

const lineOf = (value: object): string => `${JSON.stringify(value)}\n`;
const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

/** The caller must not let calls of `flush`, `shorten` and `load` overlap. */
export class JournalFile {
  readonly #path: string;
  readonly #onError: (error: unknown) => void;
  #pending: JournalEntry[] = [];
  /** The part of `droppedUntilMs` that is not on disk. */
  #droppedUntilMs = 0;

  constructor(path: string, onError: (error: unknown) => void) {
    this.#path = path;
    this.#onError = onError;
  }

  /** The entries that have not been written. */
  get unwritten(): Contents {
    return { entries: [...this.#pending], droppedUntilMs: this.#droppedUntilMs };
  }

  add(entry: JournalEntry): void {
    const dropped = this.#pending.push(entry) > PENDING_MAX_COUNT ? this.#pending.shift() : undefined;
    if (dropped !== undefined) this.#droppedUntilMs = Math.max(this.#droppedUntilMs, lastMsOf(dropped));
  }

  /** After an error, the entries stay in memory for the next call. Readers remove the duplicates that this can cause. */
  async flush(nowMs: number): Promise<void> {
    const { entries, droppedUntilMs } = this.unwritten;
    if (entries.length === 0) return;
    // The first line break ends a line that a crash or a full disk has torn.
    const text = `\n${[...(droppedUntilMs > 0 ? [{ droppedUntilMs }] : []), ...entries].map(lineOf).join('')}`;
    try {
      if (!(await this.#append(text))) await this.#rewrite(await this.#read(), entries, nowMs);
      const written = new Set(entries);
      this.#pending = this.#pending.filter((entry) => !written.has(entry));
      if (this.#droppedUntilMs === droppedUntilMs) this.#droppedUntilMs = 0;
    } catch (error) {
      this.#onError(error);
    }
  }

  /** Deletes the entries that are older than a week. */
  async shorten(nowMs: number): Promise<void> {
    try {
      const contents = await this.#read();
      if (contents.entries.some((entry) => lastMsOf(entry) < nowMs - KEPT_MS)) await this.#rewrite(contents, [], nowMs);
    } catch (error) {
      this.#onError(error);
    }
  }

  async load(nowMs: number): Promise<Contents> {
    const stored = await this.#read().catch((error: unknown) => {
      this.#onError(error);
      return { entries: [], droppedUntilMs: nowMs };
    });
    return {
      entries: [...stored.entries, ...this.#pending],
      droppedUntilMs: Math.max(stored.droppedUntilMs, this.#droppedUntilMs),
    };
  }

  /** Returns false if the file has no room for the text. */
  async #append(text: string): Promise<boolean> {
    // This is not recursive, so that a data directory that has been moved away does not come back.
    await mkdir(dirname(this.#path), { mode: 0o700 }).catch((error: unknown) => {
      if (codeOf(error) !== 'EEXIST') throw error;
    });
    await using file = await open(this.#path, 'a', 0o600);
    if ((await file.stat()).size + Buffer.byteLength(text) > FILE_MAX_BYTES) return false;
    await file.appendFile(text);
    return true;
  }

  async #read(): Promise<Contents> {
    try {
      await using file = await open(this.#path, 'r');
      const size = Math.min((await file.stat()).size, FILE_MAX_BYTES);
      const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(size), 0, size, 0);
      return parse(buffer.toString('utf8', 0, bytesRead));
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return { entries: [], droppedUntilMs: 0 };
      throw error;
    }
  }

  /** Replaces the file with its newest entries. */
  async #rewrite(stored: Contents, added: readonly JournalEntry[], nowMs: number): Promise<void> {
    let droppedUntilMs = Math.max(stored.droppedUntilMs, this.#droppedUntilMs);
    let bytes = 0;
    const lines: string[] = [];
    for (const entry of [...stored.entries, ...added].reverse()) {
      const line = lineOf(entry);
      bytes += Buffer.byteLength(line);
      if (bytes <= SHORTENED_BYTES && lastMsOf(entry) >= nowMs - KEPT_MS) lines.push(line);
      else droppedUntilMs = Math.max(droppedUntilMs, lastMsOf(entry));
    }
    const staged = `${this.#path}.new`;
    try {
      await writeFile(staged, lineOf({ droppedUntilMs }) + lines.reverse().join(''), { mode: 0o600, flush: true });
      await rename(staged, this.#path);
    } finally {
      await rm(staged, { force: true });
    }
  }
}

function parse(text: string): Contents {
  const entries: JournalEntry[] = [];
  let droppedUntilMs = 0;
  for (const line of text.split('\n')) {
    const value = parseLine(line);
    if (!isObject(value)) continue;
    if (typeof value['droppedUntilMs'] === 'number') droppedUntilMs = Math.max(droppedUntilMs, value['droppedUntilMs']);
    else if (isEntry(value)) entries.push(value);
  }
  return { entries, droppedUntilMs };
}

function parseLine(line: string): unknown {
  try {
    return line.startsWith('{') ? JSON.parse(line) : null;
  } catch {
    // A crash or a full disk has torn the line.
    return null;
  }
}

const TEXT_FIELDS = ['id', 'time', 'kind', 'code', 'severity', 'subject', 'summary'];

function isEntry(value: Readonly<Record<string, unknown>>): value is JournalEntry {
  if (!TEXT_FIELDS.every((name) => typeof value[name] === 'string')) return false;
  const { time, endedAt = time } = value as JournalEntry;
  return !Number.isNaN(Date.parse(time) + Date.parse(endedAt));
}
