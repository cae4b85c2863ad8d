/**
 * The comment at the top of a saved configuration that records its revision, so that `apply` can detect later changes.
 * It includes the revision's timestamp, because revision numbers are not unique across clusters.
 */
import { readFileSync, statSync } from 'node:fs';
import { errorText } from '@flotilla/shared';
import { replaceUserFile } from '../files.ts';

export interface Origin {
  readonly revision: number;
  /** When the revision was created, in milliseconds since the Unix epoch. */
  readonly at: number;
}

/** No saved file has revision 0, so none is mistaken for a later version of a file without a comment. */
export const NO_ORIGIN: Origin = { revision: 0, at: 0 };

export const isSameOrigin = (a: Origin, b: Origin): boolean => a.revision === b.revision && a.at === b.at;

const LINE = /^# revision (\d{1,16}) of (\d{4}-\d\d-\d\dT[\d:.]+Z)[^\r\n]*/m;
/** Matches the comments and blank lines at the start of a file. */
const HEAD = /^(?:[ \t]*(?:#[^\n]*)?\r?\n)*/;

export function revisionLine({ revision, at }: Origin): string {
  return `# revision ${revision} of ${new Date(at).toISOString()}: apply uses this line to detect later changes`;
}

/** Returns null if the file has no revision comment. */
export function originOf(text: string): Origin | null {
  const [, revision, time] = LINE.exec(HEAD.exec(text)?.[0] ?? '') ?? [];
  const at = Date.parse(time ?? '');
  return Number.isNaN(at) ? null : { revision: Number(revision), at };
}

/**
 * Rewrites the revision comment after a successful apply, provided that the file has not changed in the meantime.
 * Returns an error message, or null on success.
 */
export function renewOrigin(file: string, applied: string, origin: Origin): string | null {
  try {
    const stats = statSync(file);
    // Opening a named pipe again would wait forever for a writer.
    if (!stats.isFile()) return 'it is not a regular file';
    const bytes = readFileSync(file);
    const text = bytes.toString('utf8');
    if (text.replace(/^\uFEFF/, '') !== applied) return 'the file has changed in the meantime, or is not UTF-8';
    replaceUserFile(file, text.replace(LINE, revisionLine(origin)), stats.mode & 0o777);
    return null;
  } catch (error) {
    return errorText(error);
  }
}
