/**
 * Drops fields whose names have characters other than letters, digits and hyphens, as nginx does. Some servers take such
 * fields for CGI variables: Gunicorn removes the prefix in `SCRIPT_NAME` from the path, after the proxy has checked it.
 */
import type { MessageHead } from './head.ts';
import { parseFields } from './parse-fields.ts';

const UNUSUAL_LINE = /^[\da-z-]*[^\da-z:\r\n-][^\n]*\n/gim;

export const isPlainName = (name: string): boolean => /^[\da-z-]+$/i.test(name);

/** The lines must have been validated. */
export function withoutUnderscoreFields(lines: string): string {
  return lines.replace(UNUSUAL_LINE, '');
}

/** Edits the head itself, so that conditions, filters and the backend all see the same fields. */
export function dropUnderscoreFields(head: MessageHead): void {
  const { raw, fieldsStart, fieldsEnd, end } = head;
  const kept = withoutUnderscoreFields(raw.slice(fieldsStart, fieldsEnd));
  if (kept.length === fieldsEnd - fieldsStart) return;
  head.raw = '';
  head.feedText(`${raw.slice(0, fieldsStart)}${kept}\r\n`);
  head.position = fieldsStart;
  head.fieldCount = 0;
  parseFields(head, false);
  // The body still begins at the same offset of the connection's input.
  head.end = end;
}
