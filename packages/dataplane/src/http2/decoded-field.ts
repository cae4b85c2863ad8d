/**
 * A field as the HPACK decoder delivers it. It is validated (RFC 9113 §8.2) and classified when it is decoded, so a
 * reference to a table entry needs no work. An invalid field is a table entry too, and fails each message that uses it.
 */
import { isBlank } from '../http1/chunk-extension.ts';
import { blankControls, BYTE_CLASS, TOKEN, VALUE } from '../message/bytes.ts';
import { ERROR, type HttpError } from '../message/errors.ts';
import { trimBlanks } from '../message/field-lists.ts';
import { type Field, FieldName, HOST_NAME, retained } from '../message/field.ts';
import { FIELD, isOpaque } from '../message/known-fields.ts';
import { H2_ERROR } from './errors.ts';
import { ENTRY_OVERHEAD_BYTES } from './hpack-table.ts';

/** The names that need special treatment. Pseudo-headers come last. */
export const KIND = {
  regular: 0,
  host: 1,
  cookie: 2,
  webSocketKey: 3,
  te: 4,
  /** HTTP/2 forbids these fields (RFC 9113 §8.2.2). */
  connectionSpecific: 5,
  invalid: 6,
  unknownPseudo: 7,
  method: 8,
  scheme: 9,
  authority: 10,
  path: 11,
  protocol: 12,
  status: 13,
} as const;

const KINDS = new Map<string, number>([
  ['host', KIND.host],
  ['cookie', KIND.cookie],
  ['sec-websocket-key', KIND.webSocketKey],
  ['te', KIND.te],
  ['connection', KIND.connectionSpecific],
  ['keep-alive', KIND.connectionSpecific],
  ['proxy-connection', KIND.connectionSpecific],
  ['transfer-encoding', KIND.connectionSpecific],
  ['upgrade', KIND.connectionSpecific],
  [':method', KIND.method],
  [':scheme', KIND.scheme],
  [':authority', KIND.authority],
  [':path', KIND.path],
  [':protocol', KIND.protocol],
  [':status', KIND.status],
]);

const RETAIN_AFTER_COUNT = 8;
/** Fails a request. A response may use the field, in which the control characters have become spaces. */
const HAS_CONTROLS: HttpError = { ...ERROR.badHeaderValue };

export interface DecodedName {
  readonly text: string;
  readonly kind: number;
  readonly fieldName: FieldName;
}

export interface DecodedField {
  readonly name: DecodedName;
  readonly kind: number;
  /** As received. That of `field` may have been repaired. */
  readonly value: string;
  /** The bits of `BYTE_CLASS` that all bytes of the value share, or 0 if white space surrounds it. */
  readonly classes: number;
  /** Why this is not a valid regular field, or null if it is one. */
  readonly error: HttpError | null;
  /** The field for a head. For `:authority`, that is Host. It must not be used unless it has been found valid. */
  field: Field;
  /** How often the field has been used again, up to the point at which its line is worth a copy. */
  reuseCount: number;
  /** The size in the dynamic table and in a header list. */
  readonly sizeBytes: number;
}

/** Returns the value of `DecodedField.classes` for some bytes. */
export function classesOf(bytes: Uint8Array, start: number, end: number): number {
  if (end > start && (isBlank(bytes[start] as number) || isBlank(bytes[end - 1] as number))) return 0;
  const table = BYTE_CLASS;
  let shared = 0xff;
  for (let at = start; at < end; at++) shared &= table[bytes[at] as number] as number;
  return shared;
}

export function decodedName(text: string, classes: number): DecodedName {
  const isValid = text !== '' && (classes & TOKEN) !== 0 && text === text.toLowerCase();
  const kind = KINDS.get(text) ?? (isValid ? KIND.regular : text.startsWith(':') ? KIND.unknownPseudo : KIND.invalid);
  return { text, kind, fieldName: kind === KIND.authority ? HOST_NAME : new FieldName(text) };
}

export function decodedField(name: DecodedName, value: string, classes: number): DecodedField {
  const { kind, text, fieldName } = name;
  const sizeBytes = text.length + value.length + ENTRY_OVERHEAD_BYTES;
  const decoded = {
    name,
    kind,
    value,
    classes,
    error: errorOf(kind, value, classes),
    field: fieldName.with(value),
    reuseCount: 0,
    sizeBytes,
  };
  return decoded.error === ERROR.badHeaderValue ? repaired(decoded) : decoded;
}

/**
 * gRPC libraries send values with surrounding white space, which is removed as in HTTP/1.1. The host and the length are
 * never repaired. The size remains that of the original, because the peer's table counts it.
 */
function repaired(decoded: DecodedField): DecodedField {
  const {
    kind,
    name,
    field: { id },
  } = decoded;
  if (id === FIELD.host || id === FIELD.contentLength) return decoded;
  const printable = isOpaque(id) ? blankControls(decoded.value) : decoded.value;
  const value = trimBlanks(printable);
  const classes = classesOf(Buffer.from(value, 'latin1'), 0, value.length);
  if (errorOf(kind, value, classes) !== null) return decoded;
  return { ...decoded, error: printable === decoded.value ? null : HAS_CONTROLS, field: name.fieldName.with(value) };
}

/** Call this for each further use of a field, to make a frequent one cheaper to write. */
export function reused(decoded: DecodedField): DecodedField {
  if (decoded.reuseCount < RETAIN_AFTER_COUNT && ++decoded.reuseCount === RETAIN_AFTER_COUNT)
    decoded.field = retained(decoded.field);
  return decoded;
}

function errorOf(kind: number, value: string, classes: number): HttpError | null {
  if (kind >= KIND.invalid) return kind === KIND.invalid ? ERROR.badHeaderName : H2_ERROR.pseudoField;
  if ((classes & VALUE) === 0) return ERROR.badHeaderValue;
  const isForbidden = kind === KIND.connectionSpecific || (kind === KIND.te && value !== 'trailers');
  return isForbidden ? H2_ERROR.connectionField : null;
}

/** Returns the fields of a header list, or null if one of them is not a valid regular field. */
export function regularFields(list: readonly DecodedField[]): Field[] | null {
  return list.every(({ error }) => error === null) ? list.map(({ field }) => field) : null;
}

/**
 * Returns the regular fields of a response, or null if it is malformed. Applications copy the headers of other messages
 * into gRPC trailers, so a name that is not allowed there costs only its field, and not the status of the call.
 */
export function responseFields(list: readonly DecodedField[], section: 'head' | 'trailers'): Field[] | null {
  const fields: Field[] = [];
  for (let at = section === 'head' ? 1 : 0; at < list.length; at++) {
    const { error, field, kind } = list[at] as DecodedField;
    if (error === null || error === HAS_CONTROLS) fields.push(field);
    else if (kind !== KIND.te && (section === 'head' || (kind !== KIND.connectionSpecific && kind !== KIND.invalid)))
      return null;
  }
  return fields;
}
