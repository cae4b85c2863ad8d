/**
 * Converts the fields of an HTTP/2 response to an HTTP/1.1 head in `headText`, or returns false if they are invalid.
 * Fields are validated as for requests, and the HTTP/1.1 parser performs the remaining checks.
 */
import { headText } from './head-text.ts';
import { writeField } from './request-fields.ts';
import { acceptValue } from './websocket-key.ts';

export function writeResponse(fields: readonly string[], isEmpty: boolean): boolean {
  const status = statusOf(fields);
  if (status === '') return false;
  headText.clear();
  headText.append('HTTP/1.1 ');
  headText.append(status);
  headText.append(' \r\n');
  // An empty response needs `content-length: 0`, unless its status never has a body.
  return writeLines(fields, isEmpty && status >= '200' && status !== '204' && status !== '304');
}

/** Converts the 200 response to an extended CONNECT into the 101 that an HTTP/1.1 client expects (RFC 8441 §5). */
export function writeSwitching(fields: readonly string[], key: string): boolean {
  headText.clear();
  headText.append('HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n');
  headText.append(`sec-websocket-accept: ${acceptValue(key)}\r\n`);
  return writeLines(fields, false);
}

function writeLines(fields: readonly string[], needsLength: boolean): boolean {
  let addsLength = needsLength;
  for (let at = 2; at < fields.length; at += 2) {
    if (writeField(fields[at] as string, fields[at + 1] as string) !== null) return false;
    addsLength &&= fields[at] !== 'content-length';
  }
  if (addsLength) headText.append('content-length: 0\r\n');
  headText.endLine();
  return true;
}

/** Returns the three-digit `:status`, which must be the first field, or '' if it is missing or invalid. */
export function statusOf(fields: readonly string[]): string {
  const [name, status = ''] = fields;
  if (name !== ':status' || status.length !== 3) return '';
  for (let at = 0; at < 3; at++) if (status.charCodeAt(at) < 0x30 || status.charCodeAt(at) > 0x39) return '';
  return status;
}
