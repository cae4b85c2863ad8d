/**
 * Builds a request head from an HTTP/2 header list (RFC 9113 §8.3.1), and applies the limits and rules that all versions
 * share. The only framing header accepted from the client is Content-Length, which must match the DATA frames.
 */
import { TARGET, TOKEN, VALUE } from '../message/bytes.ts';
import { ERROR, type HttpError } from '../message/errors.ts';
import { trimBlanks } from '../message/field-lists.ts';
import { type Field, FieldName, fieldOf, HOST_NAME } from '../message/field.ts';
import { RequestHead } from '../message/head.ts';
import { FIELD } from '../message/known-fields.ts';
import { checkRequest } from './check-head.ts';
import { type DecodedField, KIND } from './decoded-field.ts';
import { H2_ERROR } from './errors.ts';
import { newKey, WEBSOCKET_UPGRADE } from './websocket-key.ts';

interface Pseudo {
  method: string;
  scheme: string;
  authority: DecodedField | null;
  path: string;
  protocol: string;
}

const COOKIE = new FieldName('cookie');
const UNKNOWN_LENGTH = fieldOf('transfer-encoding', 'chunked');

/** An extended CONNECT (RFC 8441) becomes a WebSocket upgrade with a new key. `maxBytes` is the listener's limit. */
export function readRequest(
  list: readonly DecodedField[],
  endStream: boolean,
  maxBytes?: number,
): RequestHead | HttpError {
  const pseudo: Pseudo = { method: '', scheme: '', authority: null, path: '', protocol: '' };
  let at = 0;
  for (; at < list.length && (list[at] as DecodedField).kind >= KIND.unknownPseudo; at++)
    if (!takePseudo(pseudo, list[at] as DecodedField)) return H2_ERROR.pseudoField;
  const fields: Field[] = [];
  const isConnect = pseudo.method === 'CONNECT';
  const error = checkPseudo(pseudo) ?? addFields(fields, list, at, pseudo) ?? addFraming(fields, isConnect, endStream);
  if (error !== null) return error;
  const head = new RequestHead(isConnect ? 'GET' : pseudo.method, pseudo.path, fields, '2.0');
  return checkRequest(head, maxBytes) ?? head;
}

function takePseudo(pseudo: Pseudo, decoded: DecodedField): boolean {
  const { kind, value, classes } = decoded;
  if (value === '' || (classes & VALUE) === 0) return false;
  switch (kind) {
    case KIND.method:
      if (pseudo.method !== '' || (classes & TOKEN) === 0) return false;
      pseudo.method = value;
      return true;
    case KIND.scheme:
      if (pseudo.scheme !== '' || (value !== 'https' && value !== 'http')) return false;
      pseudo.scheme = value;
      return true;
    case KIND.authority:
      if (pseudo.authority !== null) return false;
      pseudo.authority = decoded;
      return true;
    case KIND.path:
      if (pseudo.path !== '' || (classes & TARGET) === 0) return false;
      pseudo.path = value;
      return true;
    case KIND.protocol:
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

/** Adds Host and the client's regular fields. */
function addFields(fields: Field[], list: readonly DecodedField[], from: number, pseudo: Pseudo): HttpError | null {
  let host = pseudo.authority;
  let cookies = '';
  let hasEmptyCookie = false;
  if (host !== null) fields.push(host.field);
  for (let at = from; at < list.length; at++) {
    const decoded = list[at] as DecodedField;
    const { kind, value, error } = decoded;
    if (error !== null) return error;
    if (kind === KIND.cookie) {
      // RFC 9113 §8.2.3: cookies that were split for compression must be joined for HTTP/1.1.
      const cookie = decoded.classes === 0 ? trimBlanks(value) : value;
      cookies = cookies === '' ? cookie : cookies + '; ' + cookie;
      hasEmptyCookie ||= cookie === '';
    } else if (kind === KIND.host) {
      if (host === null) fields.unshift(HOST_NAME.with(value));
      else if (host.value.toLowerCase() !== value.toLowerCase()) return H2_ERROR.authority;
      host ??= decoded;
    }
    // An extended CONNECT has no use for a key (RFC 8441 §5), but Node.js sends one. The backend gets only ours.
    else if (kind !== KIND.webSocketKey || pseudo.protocol === '') fields.push(decoded.field);
  }
  // `:scheme` is http or https, and such a URI is invalid without a host (RFC 9113 §8.3.1, RFC 9110 §4.2.1). Only
  // HTTP/1 defines an empty Host, for a target that has no authority.
  if (host === null || host.value === '') return ERROR.badHost;
  if (cookies !== '') fields.push(COOKIE.with(hasEmptyCookie ? trimBlanks(cookies) : cookies));
  return null;
}

/** Adds the fields with which HTTP/1.1 says what follows the head, so that rules and filters need not know the version. */
function addFraming(fields: Field[], isConnect: boolean, endStream: boolean): HttpError | null {
  let hasLength = false;
  let hasZeroLength = false;
  for (const field of fields) {
    if (field.id !== FIELD.contentLength) continue;
    hasLength = true;
    hasZeroLength ||= field.hasValue('0');
  }
  if (isConnect) {
    if (endStream || hasLength) return H2_ERROR.pseudoField;
    fields.push(...WEBSOCKET_UPGRADE, fieldOf('sec-websocket-key', newKey()));
  } else if (endStream && hasLength && !hasZeroLength) return ERROR.badContentLength;
  else if (!endStream && !hasLength) fields.push(UNKNOWN_LENGTH);
  return null;
}
