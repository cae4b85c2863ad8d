/**
 * Validates and filters trailer fields. They are forwarded as trailers and never merged into the head (RFC 9110
 * §6.5.1).
 */
import { copyFields, fieldMask, HOP_BY_HOP } from './copy-fields.ts';
import { MessageHead } from './head.ts';
import { FIELD } from './known-fields.ts';
import { DONE, parseFields } from './parse-fields.ts';

/** Fields removed from request trailers because they affect routing or identify the client. */
const FORBIDDEN = fieldMask(
  ...HOP_BY_HOP,
  FIELD.host,
  FIELD.trailer,
  FIELD.expect,
  FIELD.via,
  FIELD.maxForwards,
  FIELD.requestId,
  FIELD.forwardedFor,
  FIELD.forwardedProto,
  FIELD.forwardedHost,
  FIELD.forwardedOther,
  FIELD.forwardedLookalike,
  FIELD.cookie,
);
const FORBIDDEN_NAMES = ['authorization', 'content-encoding', 'content-type', 'content-range', 'set-cookie'];
/**
 * Response trailers are filtered less. Clients do not act on the other fields, and gRPC servers put arbitrary metadata
 * there.
 */
const FORBIDDEN_IN_RESPONSE = fieldMask(...HOP_BY_HOP, FIELD.trailer);
const FORBIDDEN_NAMES_IN_RESPONSE = FORBIDDEN_NAMES.slice(1);
/** Reused, because every gRPC call has trailers, and a head has six typed arrays. */
const lines = new MessageHead();

/**
 * Returns the trailers to forward, including the final empty line, or null if they are malformed. `dropped` lists the
 * folded names that Connection or the route removed from the head.
 */
export function forwardableTrailers(text: string, dropped: readonly string[], isResponse = false): string | null {
  if (text === '') return '\r\n';
  lines.reset();
  // The connection that received the trailers has limited their size.
  lines.maxBytes = text.length;
  lines.feedText(text);
  if (parseFields(lines, false) !== DONE) return null;
  // Reject framing fields, because some parsers have applied them to the next message.
  if (lines.indexOf(FIELD.contentLength) >= 0 || lines.indexOf(FIELD.transferEncoding) >= 0) return null;
  const mask = isResponse ? FORBIDDEN_IN_RESPONSE : FORBIDDEN;
  const names = isResponse ? FORBIDDEN_NAMES_IN_RESPONSE : FORBIDDEN_NAMES;
  return `${copyFields(lines, 0, mask, [...names, ...dropped])}\r\n`;
}
