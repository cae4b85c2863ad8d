/**
 * Copies header lines to a forwarded message, byte for byte and in order.
 *
 * The parser has validated each line, so consecutive lines can be copied as one slice of the original text. Lines with
 * unusual whitespace are rewritten as `name: value`.
 */
import { foldName, isFoldedName } from './field-names.ts';
import type { MessageHead } from './head.ts';
import { FIELD } from './known-fields.ts';

const ID_COUNT = 32;

export function fieldMask(...ids: readonly number[]): Uint8Array {
  const mask = new Uint8Array(ID_COUNT);
  for (const id of ids) mask[id] = 1;
  return mask;
}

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

/** Returns `head.raw` from `from` to the end of the last field, without the fields in `mask` or `names` (folded). */
export function copyFields(head: MessageHead, from: number, mask: Uint8Array, names: readonly string[]): string {
  const { raw, ids, nameStart, canonical, fieldCount } = head;
  let out = '';
  let runStart = from;
  for (let index = 0; index < fieldCount; index++) {
    const dropped = mask[ids[index] as number] === 1 || (names.length > 0 && isNamedIn(head, index, names));
    if (!dropped && canonical[index] === 1) continue;
    const lineStart = nameStart[index] as number;
    if (lineStart > runStart) out += raw.slice(runStart, lineStart);
    // This also works for the last field, because `nameStart` has an extra entry for the empty line.
    runStart = nameStart[index + 1] as number;
    if (!dropped) out += `${head.name(index)}: ${head.value(index)}\r\n`;
  }
  if (head.fieldsEnd > runStart) out += raw.slice(runStart, head.fieldsEnd);
  return out;
}

function isNamedIn({ raw, nameStart, nameEnd }: MessageHead, index: number, names: readonly string[]): boolean {
  const start = nameStart[index] as number;
  const end = nameEnd[index] as number;
  for (const name of names) if (isFoldedName(raw, start, end, name)) return true;
  return false;
}
