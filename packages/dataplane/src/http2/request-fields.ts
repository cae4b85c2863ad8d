/**
 * Validates the fields of an HTTP/2 request and converts them to an HTTP/1.1 head.
 *
 * Every byte is checked against the HTTP/2 rules, so that a field cannot inject another field or line. The strict
 * HTTP/1.1 parser then performs the remaining checks. The only framing header accepted from the client is
 * Content-Length, which must match the DATA frames.
 */
import { BYTE_CLASS, TARGET, TOKEN, VALUE } from '../http1/bytes.ts';
import { ERROR, type HttpError } from '../http1/errors.ts';
import { H2_ERROR } from './errors.ts';
import { headText, LOWER_TOKEN } from './head-text.ts';
import { fieldValue } from './message-fields.ts';

interface Pseudo {
  method: string;
  scheme: string;
  authority: string | null;
  path: string;
  protocol: string;
}

/** Writes the head to `headText`. `tunnelKey` generates the key that an extended CONNECT (RFC 8441) lacks. */
export function writeRequest(fields: readonly string[], endStream: boolean, tunnelKey: () => string): HttpError | null {
  const pseudo: Pseudo = { method: '', scheme: '', authority: null, path: '', protocol: '' };
  let at = 0;
  for (; at < fields.length && (fields[at] as string).startsWith(':'); at += 2)
    if (!takePseudo(pseudo, fields[at] as string, fields[at + 1] as string)) return H2_ERROR.pseudoField;
  const error = checkPseudo(pseudo) ?? writeLines(fields, at, pseudo);
  if (error !== null) return error;
  let hasLength = false;
  let hasZeroLength = false;
  for (; at < fields.length; at += 2) {
    if (fields[at] !== 'content-length') continue;
    hasLength = true;
    hasZeroLength ||= fields[at + 1] === '0';
  }
  if (pseudo.method === 'CONNECT') {
    // An extended CONNECT becomes an HTTP/1.1 WebSocket upgrade.
    if (endStream || hasLength) return H2_ERROR.pseudoField;
    headText.append(`connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-key: ${tunnelKey()}\r\n`);
  } else if (endStream && hasLength && !hasZeroLength) return ERROR.badContentLength;
  else if (!endStream && !hasLength) headText.append('transfer-encoding: chunked\r\n');
  headText.endLine();
  return null;
}

function takePseudo(pseudo: Pseudo, name: string, value: string): boolean {
  if (value === '' || !isValue(value)) return false;
  switch (name) {
    case ':method':
      if (pseudo.method !== '' || !consistsOf(value, TOKEN)) return false;
      pseudo.method = value;
      return true;
    case ':scheme':
      if (pseudo.scheme !== '' || (value !== 'http' && value !== 'https')) return false;
      pseudo.scheme = value;
      return true;
    case ':authority':
      if (pseudo.authority !== null) return false;
      pseudo.authority = value;
      return true;
    case ':path':
      if (pseudo.path !== '' || !consistsOf(value, TARGET)) return false;
      pseudo.path = value;
      return true;
    case ':protocol':
      if (pseudo.protocol !== '') return false;
      pseudo.protocol = value;
      return true;
    default:
      return false;
  }
}

function checkPseudo({ method, scheme, path, protocol }: Pseudo): HttpError | null {
  if (method === '') return H2_ERROR.pseudoField;
  if (method === 'CONNECT' && protocol === '') {
    // Supporting plain CONNECT would create an open proxy.
    return scheme === '' && path === '' ? ERROR.connectUnsupported : H2_ERROR.pseudoField;
  }
  if (protocol !== '') {
    if (method !== 'CONNECT') return H2_ERROR.pseudoField;
    if (protocol !== 'websocket') return H2_ERROR.unknownProtocol;
  }
  if (scheme === '' || path === '') return H2_ERROR.pseudoField;
  // Allow only origin-form and `*`. An absolute form would add a second authority.
  if (!path.startsWith('/') && !(path === '*' && method === 'OPTIONS')) return ERROR.badTarget;
  return null;
}

/** Writes the request line and the client's header lines. */
function writeLines(fields: readonly string[], from: number, pseudo: Pseudo): HttpError | null {
  let host = pseudo.authority;
  let cookies = '';
  headText.clear();
  headText.append(pseudo.method === 'CONNECT' ? 'GET' : pseudo.method);
  headText.append(' ');
  headText.append(pseudo.path);
  headText.append(' HTTP/1.1\r\nHost: ');
  // The loop validates a Host field.
  headText.append(host ?? fieldValue(fields, 'host'));
  headText.endLine();
  for (let at = from; at < fields.length; at += 2) {
    const name = fields[at] as string;
    const value = fields[at + 1] as string;
    // An extended CONNECT has no use for a key (RFC 8441 §5), but Node.js sends one. The backend gets only ours.
    if (name !== 'host' && name !== 'cookie' && (pseudo.protocol === '' || name !== 'sec-websocket-key')) {
      const error = writeField(name, value);
      if (error !== null) return error;
    } else if (!isValue(value)) return ERROR.badHeaderValue;
    else if (name === 'host') {
      if (host !== null && host.toLowerCase() !== value.toLowerCase()) return H2_ERROR.authority;
      host ??= value;
    } else if (name === 'cookie') {
      // RFC 9113 §8.2.3: cookies that were split for compression must be joined for HTTP/1.1.
      cookies += cookies === '' ? value : `; ${value}`;
    }
  }
  if (host === null) return ERROR.badHost;
  if (cookies !== '') headText.append(`cookie: ${cookies}\r\n`);
  return null;
}

/** Validates a regular field of a request, a response or trailers. After an error, `headText` must not be used. */
export function writeField(name: string, value: string): HttpError | null {
  if ((headText.append(name) & LOWER_TOKEN) === 0 || name === '')
    return name.startsWith(':') ? H2_ERROR.pseudoField : ERROR.badHeaderName;
  headText.endName();
  if ((headText.append(value) & VALUE) === 0 || !isTrimmed(value)) return ERROR.badHeaderValue;
  headText.endLine();
  return isConnectionSpecific(name, value) ? H2_ERROR.connectionField : null;
}

/** HTTP/2 forbids these fields (RFC 9113 §8.2.2). Switching on the length avoids hashing or comparing most names. */
function isConnectionSpecific(name: string, value: string): boolean {
  switch (name.length) {
    case 'te'.length:
      return name === 'te' && value !== 'trailers';
    case 'upgrade'.length:
      return name === 'upgrade';
    case 'connection'.length:
      return name === 'connection' || name === 'keep-alive';
    case 'proxy-connection'.length:
      return name === 'proxy-connection';
    default:
      return name === 'transfer-encoding';
  }
}

/** Returns the trailers as lines followed by an empty line, or null if they are malformed. */
export function trailerText(fields: readonly string[]): string | null {
  if (fields.length === 0) return '';
  headText.clear();
  for (let at = 0; at < fields.length; at += 2)
    if (writeField(fields[at] as string, fields[at + 1] as string) !== null) return null;
  headText.endLine();
  return headText.toString();
}

/** Rejects control characters, and leading or trailing whitespace (RFC 9113 §8.2.1). */
function isValue(value: string): boolean {
  return isTrimmed(value) && consistsOf(value, VALUE);
}

function isTrimmed(value: string): boolean {
  return value === '' || !(isBlank(value.charCodeAt(0)) || isBlank(value.charCodeAt(value.length - 1)));
}

function consistsOf(text: string, bit: number): boolean {
  for (let at = 0; at < text.length; at++) if (((BYTE_CLASS[text.charCodeAt(at)] as number) & bit) === 0) return false;
  return true;
}

function isBlank(code: number): boolean {
  return code === 0x20 || code === 0x09;
}
