/**
 * Converts HTTP/1.1 heads to HTTP/2 fields (RFC 9113 §8.2): pseudo-headers first, lower-case names, and no
 * connection-specific fields.
 */
import { fieldMask, HOP_BY_HOP } from '../http1/copy-fields.ts';
import { MessageHead, type RequestHead } from '../http1/head.ts';
import { FIELD } from '../http1/known-fields.ts';
import { DONE, parseFields } from '../http1/parse-fields.ts';
import { loadText } from './head-text.ts';

/** The fields of a head that has just been parsed, except those whose IDs are marked in `dropped`. */
export interface HeadLines {
  readonly head: MessageHead;
  readonly dropped: Uint8Array;
}

const DROPPED = fieldMask(...HOP_BY_HOP);
const DROPPED_WITH_HOST = fieldMask(...HOP_BY_HOP, FIELD.host);
const trailers = new MessageHead();

export const responseLines = (head: MessageHead): HeadLines => ({ head, dropped: DROPPED });
export const requestLines = (head: MessageHead): HeadLines => ({ head, dropped: DROPPED_WITH_HOST });

/** Returns the fields that precede {@link requestLines}. */
export function requestFields(head: RequestHead, scheme: 'http' | 'https'): string[] {
  const { method, target, host } = head;
  // gRPC servers require `te: trailers`, and we do forward trailers.
  return head.field('content-type')?.startsWith('application/grpc') === true
    ? [':method', method, ':scheme', scheme, ':authority', host, ':path', target, 'te', 'trailers']
    : [':method', method, ':scheme', scheme, ':authority', host, ':path', target];
}

/** Converts trailer lines, which must end with an empty line, to HTTP/2 fields. */
export function trailerFields(text: string): string[] {
  loadText(trailers, text);
  const fields = parseFields(trailers, false) === DONE ? listFields(requestLines(trailers)) : [];
  trailers.reset();
  return fields;
}

/** Returns alternating names and values. */
export function listFields({ head, dropped }: HeadLines): string[] {
  const fields: string[] = [];
  for (let index = 0; index < head.fieldCount; index++)
    if (dropped[head.ids[index] as number] !== 1) fields.push(head.name(index).toLowerCase(), head.value(index));
  return fields;
}

/** Returns the first value of a field in a list of alternating names and values, or '' if it is absent. */
export function fieldValue(fields: readonly string[], name: string): string {
  for (let at = 0; at < fields.length; at += 2) if (fields[at] === name) return fields[at + 1] as string;
  return '';
}
