/**
 * Converts the fields of an HTTP/2 response to an HTTP/1.1 head, or to null if they are invalid. Fields are validated
 * as for requests, and the HTTP/1.1 parser performs the remaining checks.
 */
import { checkField } from './request-fields.ts';
import { acceptValue } from './websocket-key.ts';

export function responseText(fields: readonly string[], isEmpty: boolean): string | null {
  const status = statusOf(fields);
  if (status === '') return null;
  let lines = '';
  let hasLength = false;
  for (let at = 2; at < fields.length; at += 2) {
    const name = fields[at] as string;
    const value = fields[at + 1] as string;
    if (checkField(name, value) !== null) return null;
    if (name === 'content-length') hasLength = true;
    lines += `${name}: ${value}\r\n`;
  }
  // An empty response needs `content-length: 0`, unless its status never has a body.
  const mayHaveLength = status >= '200' && status !== '204' && status !== '304';
  const length = isEmpty && !hasLength && mayHaveLength ? 'content-length: 0\r\n' : '';
  return `HTTP/1.1 ${status} \r\n${lines}${length}\r\n`;
}

/** Converts the 200 response to an extended CONNECT into the 101 that an HTTP/1.1 client expects (RFC 8441 §5). */
export function switchingText(fields: readonly string[], key: string): string | null {
  const text = responseText(['', '101', ...fields.slice(2)], false);
  if (text === null) return null;
  const upgrade = `connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-accept: ${acceptValue(key)}\r\n`;
  return text.replace('HTTP/1.1 101 \r\n', `HTTP/1.1 101 Switching Protocols\r\n${upgrade}`);
}

/** Returns the three-digit `:status`, which must be the first field, or '' if it is missing or invalid. */
export function statusOf(fields: readonly string[]): string {
  const [name, status = ''] = fields;
  if ((name !== ':status' && name !== '') || status.length !== 3) return '';
  for (let at = 0; at < 3; at++) if (status.charCodeAt(at) < 0x30 || status.charCodeAt(at) > 0x39) return '';
  return status;
}
