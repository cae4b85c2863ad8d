/**
 * Validates and filters trailer fields. They are forwarded as trailers and never merged into the head (RFC 9110
 * §6.5.1).
 */
import { FIELDS_MAX_COUNT } from '../limits.ts';
import type { Field } from './field.ts';
import { FIELD } from './known-fields.ts';
import { fieldMask, FORWARDING, HOP_BY_HOP, withoutFields } from './select-fields.ts';

/** Fields removed from request trailers because they affect routing or identify the client. */
const FORBIDDEN = fieldMask(
  ...HOP_BY_HOP,
  FIELD.host,
  FIELD.trailer,
  FIELD.expect,
  FIELD.via,
  FIELD.maxForwards,
  ...FORWARDING,
  FIELD.cookie,
);
const FORBIDDEN_NAMES = ['authorization', 'content-encoding', 'content-type', 'content-range', 'set-cookie'];
/**
 * Response trailers are filtered less. Clients do not act on the other fields, and gRPC servers put arbitrary metadata
 * there.
 */
const FORBIDDEN_IN_RESPONSE = fieldMask(...HOP_BY_HOP, FIELD.trailer, FIELD.contentLength);
const FORBIDDEN_NAMES_IN_RESPONSE = FORBIDDEN_NAMES.slice(1);

/** Some parsers have applied framing fields in trailers to the next message. They fail a request, and a response loses them. */
export const areValidTrailers = (trailers: readonly Field[], isResponse = false): boolean =>
  trailers.length <= FIELDS_MAX_COUNT &&
  (isResponse || trailers.every(({ id }) => id !== FIELD.contentLength && id !== FIELD.transferEncoding));

/** `dropped` lists the folded names that Connection, the route or a filter removed from the head. */
export function forwardableTrailers(
  trailers: readonly Field[],
  dropped: readonly string[],
  isResponse = false,
): Field[] {
  const names = isResponse ? FORBIDDEN_NAMES_IN_RESPONSE : FORBIDDEN_NAMES;
  const mask = isResponse ? FORBIDDEN_IN_RESPONSE : FORBIDDEN;
  return withoutFields(trailers, dropped.length === 0 ? names : [...names, ...dropped], mask);
}
