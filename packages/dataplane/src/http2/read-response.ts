/** Builds a response head from an HTTP/2 header list (RFC 9113 §8.3.2). The result is null if the list is invalid. */
import { DIGIT } from '../message/bytes.ts';
import { fieldOf } from '../message/field.ts';
import { ResponseHead } from '../message/head.ts';
import { FIELD } from '../message/known-fields.ts';
import { hasContent } from '../message/reply.ts';
import { checkResponse } from './check-head.ts';
import { type DecodedField, KIND, responseFields } from './decoded-field.ts';
import { acceptValue, WEBSOCKET_UPGRADE } from './websocket-key.ts';

const ZERO_LENGTH = fieldOf('content-length', '0');
const SWITCHING_LINE = 'HTTP/1.1 101 Switching Protocols\r\n';

/** Returns the `:status`, which must be the first field and have three digits, or 0 if it is missing or invalid. */
export function statusOf(list: readonly DecodedField[]): number {
  const first = list[0];
  return first?.kind === KIND.status && first.value.length === 3 && (first.classes & DIGIT) !== 0
    ? Number(first.value)
    : 0;
}

export function readResponse(list: readonly DecodedField[], isEmpty: boolean, maxBytes?: number): ResponseHead | null {
  const status = statusOf(list);
  const fields = responseFields(list, 'head');
  if (status < 100 || fields === null) return null;
  const head = new ResponseHead(status, status === 200 ? 'HTTP/1.1 200 \r\n' : `HTTP/1.1 ${status} \r\n`, fields);
  if (isEmpty && hasContent(status) && !head.has(FIELD.contentLength)) fields.push(ZERO_LENGTH);
  return checkResponse(head, maxBytes) === null ? head : null;
}

/** Converts the 200 response to an extended CONNECT into the 101 that an HTTP/1.1 client expects (RFC 8441 §5). */
export function readSwitching(list: readonly DecodedField[], key: string, maxBytes?: number): ResponseHead | null {
  const fields = responseFields(list, 'head');
  if (fields === null) return null;
  const proof = fieldOf('sec-websocket-accept', acceptValue(key));
  const head = new ResponseHead(101, SWITCHING_LINE, [...WEBSOCKET_UPGRADE, proof, ...fields]);
  return checkResponse(head, maxBytes) === null ? head : null;
}
