/** Selects the fields that a forwarded message keeps. */
import { foldName } from './field-names.ts';
import type { Field } from './field.ts';
import type { MessageHead } from './head.ts';
import { FIELD } from './known-fields.ts';

/** Returns a set of field IDs, with one bit for each. */
export const fieldMask = (...ids: readonly number[]): number => ids.reduce((mask, id) => mask | (1 << id), 0);

export const isInMask = (id: number, mask: number): boolean => (mask & (1 << id)) !== 0;

/** The hop-by-hop fields of RFC 9110 §7.6.1, including legacy ones that Connection does not have to list. */
export const HOP_BY_HOP = [
  FIELD.connection,
  FIELD.keepAlive,
  FIELD.proxyConnection,
  FIELD.te,
  FIELD.transferEncoding,
  FIELD.upgrade,
  FIELD.http2Settings,
] as const;

/** The fields with which a proxy identifies a client or its request, and which a client could forge. */
export const FORWARDING = [
  FIELD.forwardedFor,
  FIELD.forwardedProto,
  FIELD.forwardedHost,
  FIELD.forwardedOther,
  FIELD.forwardedLookalike,
  FIELD.clientCertificate,
  FIELD.requestId,
] as const;

/**
 * Fields that are kept even if Connection lists them. Otherwise a client could strip headers that the proxy or the
 * backend relies on.
 */
const PROTECTED_FIELDS = new Set([
  'host',
  'content-length',
  'transfer-encoding',
  'content-type',
  'content-encoding',
  'authorization',
  'cookie',
  'set-cookie',
  'date',
  'via',
  'forwarded',
  'x-request-id',
  'x-real-ip',
]);

/** Returns the folded names to drop in addition to the mask: those listed in Connection and those the route removes. */
export function droppedNames(head: MessageHead, routeDrops: readonly string[]): readonly string[] {
  const listed = head.connectionNames;
  if (listed === null) return routeDrops;
  const nominated = listed
    .map(foldName)
    .filter((name) => !PROTECTED_FIELDS.has(name) && !name.startsWith('x-forwarded-'));
  return nominated.length === 0 ? routeDrops : [...routeDrops, ...nominated];
}

/** Returns a new list without the fields whose folded name is in `names`, or whose ID is in `mask`. */
export function withoutFields(fields: readonly Field[], names: readonly string[], mask = 0): Field[] {
  const kept: Field[] = [];
  for (const field of fields)
    if (!isInMask(field.id, mask) && !(names.length > 0 && isListed(field, names))) kept.push(field);
  return kept;
}

function isListed(field: Field, names: readonly string[]): boolean {
  for (const name of names) if (field.foldsTo(name)) return true;
  return false;
}
