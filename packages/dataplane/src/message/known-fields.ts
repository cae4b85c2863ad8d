/** Maps the header names that the proxy handles to small integer IDs, without allocating a string for the name. */
import { BYTE_CLASS, PLAIN_NAME } from './bytes.ts';
import { foldName } from './field-names.ts';

export const FIELD = {
  other: 0,
  host: 1,
  connection: 2,
  contentLength: 3,
  transferEncoding: 4,
  keepAlive: 5,
  proxyConnection: 6,
  te: 7,
  upgrade: 8,
  expect: 9,
  via: 10,
  date: 11,
  maxForwards: 12,
  requestId: 13,
  forwardedFor: 14,
  forwardedProto: 15,
  forwardedHost: 16,
  /** Other forwarding headers, which are dropped unless the peer is trusted. */
  forwardedOther: 17,
  http2Settings: 18,
  cookie: 19,
  trailer: 20,
  /** A spoofed spelling of a forwarding header, such as `X_Forwarded_For`. */
  forwardedLookalike: 21,
  authorization: 22,
  contentType: 23,
  grpcStatus: 24,
  grpcTimeout: 25,
  clientCertificate: 26,
  /** Any other name with an underscore, or with other punctuation than hyphens. */
  underscored: 27,
} as const;

const NAMES: readonly (readonly [string, number])[] = [
  ['host', FIELD.host],
  ['connection', FIELD.connection],
  ['content-length', FIELD.contentLength],
  ['transfer-encoding', FIELD.transferEncoding],
  ['keep-alive', FIELD.keepAlive],
  ['proxy-connection', FIELD.proxyConnection],
  ['te', FIELD.te],
  ['upgrade', FIELD.upgrade],
  ['expect', FIELD.expect],
  ['via', FIELD.via],
  ['date', FIELD.date],
  ['max-forwards', FIELD.maxForwards],
  ['x-request-id', FIELD.requestId],
  ['x-forwarded-for', FIELD.forwardedFor],
  ['x-forwarded-proto', FIELD.forwardedProto],
  ['x-forwarded-host', FIELD.forwardedHost],
  ['x-forwarded-port', FIELD.forwardedOther],
  ['x-forwarded-client-cert', FIELD.clientCertificate],
  ['x-forwarded-server', FIELD.forwardedOther],
  ['x-forwarded-prefix', FIELD.forwardedOther],
  ['x-forwarded-ssl', FIELD.forwardedOther],
  ['x-forwarded-by', FIELD.forwardedOther],
  ['forwarded', FIELD.forwardedOther],
  ['x-real-ip', FIELD.forwardedOther],
  // CGI exposes this as HTTP_PROXY, which libraries use as their outbound proxy (httpoxy).
  ['proxy', FIELD.forwardedOther],
  ['http2-settings', FIELD.http2Settings],
  ['cookie', FIELD.cookie],
  ['trailer', FIELD.trailer],
  ['authorization', FIELD.authorization],
  ['content-type', FIELD.contentType],
  ['grpc-status', FIELD.grpcStatus],
  ['grpc-timeout', FIELD.grpcTimeout],
];

interface KnownField {
  readonly name: Uint8Array;
  readonly id: number;
}

/** Known names indexed by length. Most lengths have few candidates or none. */
const BY_LENGTH: (readonly KnownField[] | undefined)[] = [];
for (const [name] of NAMES)
  BY_LENGTH[name.length] = NAMES.filter(([other]) => other.length === name.length).map(([known, id]) => ({
    name: Buffer.from(known, 'latin1'),
    id,
  }));

const LOWER = 0x20;

/** Whether an ID stands for all the names that the proxy does not know. */
export const isOpaque = (id: number): boolean => id === FIELD.other || id === FIELD.underscored;

/** Returns the ID of a header name that has only letters, digits and hyphens. */
export function plainNameId(bytes: Uint8Array, start: number, end: number): number {
  const candidates = BY_LENGTH[end - start];
  if (candidates === undefined) return FIELD.other;
  const first = (bytes[start] as number) | LOWER;
  for (const { name, id } of candidates) if (name[0] === first && isName(bytes, start, name)) return id;
  return FIELD.other;
}

const nameBytes = Buffer.alloc(BY_LENGTH.length);

/** Returns the ID of any header name. */
export function idOfName(name: string): number {
  for (let at = 0; at < name.length; at++)
    if (((BYTE_CLASS[name.charCodeAt(at)] as number) & PLAIN_NAME) === 0) return punctuatedNameId(name);
  if (BY_LENGTH[name.length] === undefined) return FIELD.other;
  return plainNameId(nameBytes, 0, nameBytes.write(name, 0, name.length, 'latin1'));
}

/** Compares case-insensitively by setting bit 0x20, which digits and hyphens have already. */
function isName(bytes: Uint8Array, start: number, name: Uint8Array): boolean {
  for (let at = 0; at < name.length; at++) if (((bytes[start + at] as number) | LOWER) !== name[at]) return false;
  return true;
}

/** Recognizes the spellings that applications would treat as a forwarding header. */
function punctuatedNameId(name: string): number {
  const folded = foldName(name);
  const isForwardingField = folded.startsWith('x-forwarded-') || folded === 'x-real-ip' || folded === 'x-request-id';
  return isForwardingField ? FIELD.forwardedLookalike : FIELD.underscored;
}
