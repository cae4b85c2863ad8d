/**
 * Extracts the server name from a TLS ClientHello (RFC 8446 §4.1.2, RFC 6066 §3) without terminating TLS, and
 * the session ticket that it offers. Also recognizes the validation of an ACME challenge.
 *
 * The parser is pure and takes all bytes received so far. It strictly validates the structures that it traverses and
 * leaves the rest to the backend.
 */
import { VISIT_PROTOCOL } from '@flotilla/shared';
import { CLIENT_HELLO_MAX_BYTES, CLIENT_HELLO_RECORDS_MAX_COUNT } from '../limits.ts';

export interface ClientHello {
  readonly type: 'hello';
  /** Lowercase, and empty if the client sent no SNI. */
  readonly serverName: string;
  /** Set if the client offers only {@link ACME_PROTOCOL}, as a certificate authority does (RFC 8737 §3). */
  readonly isAcme?: true;
  /** Set if the client is a node that checks the certificate. */
  readonly isVisit?: true;
  /** The session ticket of TLS 1.2, or the first pre-shared key identity of TLS 1.3. */
  readonly ticket?: Buffer;
}

export type ClientHelloResult =
  | { readonly type: 'more' }
  | { readonly type: 'error'; readonly reason: string }
  | ClientHello;

export const ACME_PROTOCOL = 'acme-tls/1';

const RECORD_HANDSHAKE = 22;
/** The first version byte in SSL 3 and all TLS versions. */
const RECORD_VERSION_MAJOR = 3;
const RECORD_HEADER_BYTES = 5;
const RECORD_MAX_BYTES = 16_384;
const CLIENT_HELLO = 1;
const HANDSHAKE_HEADER_BYTES = 4;
const EXTENSION_SERVER_NAME = 0;
const EXTENSION_ALPN = 16;
const EXTENSION_SESSION_TICKET = 35;
const EXTENSION_PRE_SHARED_KEY = 41;
const USED_EXTENSIONS = new Set([
  EXTENSION_SERVER_NAME,
  EXTENSION_ALPN,
  EXTENSION_SESSION_TICKET,
  EXTENSION_PRE_SHARED_KEY,
]);
const ACME_ALPN = Buffer.from([0, ACME_PROTOCOL.length + 1, ACME_PROTOCOL.length, ...Buffer.from(ACME_PROTOCOL)]);
const VISIT_ALPN = Buffer.from([VISIT_PROTOCOL.length, ...Buffer.from(VISIT_PROTOCOL)]);
const NAME_TYPE_HOST = 0;
const HOST_MAX_BYTES = 255;

const MALFORMED: ClientHelloResult = { type: 'error', reason: 'client-hello-malformed' };
export const TOO_LARGE: ClientHelloResult = { type: 'error', reason: 'client-hello-too-large' };
const MORE: ClientHelloResult = { type: 'more' };

export function parseClientHello(bytes: Buffer): ClientHelloResult {
  const handshake = handshakeBytes(bytes);
  if (!Buffer.isBuffer(handshake)) return handshake;
  const cursor = new Cursor(handshake, HANDSHAKE_HEADER_BYTES);
  // Skip the version and random, then the length-prefixed session ID, cipher suites and compression methods.
  cursor.skip(2 + 32);
  cursor.skip(cursor.uint(1));
  cursor.skip(cursor.uint(2));
  cursor.skip(cursor.uint(1));
  if (cursor.failed) return MALFORMED;
  if (cursor.remaining === 0) return { type: 'hello', serverName: '' };
  if (cursor.uint(2) !== cursor.remaining) return MALFORMED;
  let named: ClientHelloResult | null = null;
  let alpn: Buffer | null = null;
  let ticket: Buffer | null = null;
  while (!cursor.failed && cursor.remaining > 0) {
    const type = cursor.uint(2);
    const length = cursor.uint(2);
    if (!USED_EXTENSIONS.has(type)) {
      cursor.skip(length);
      continue;
    }
    const extension = cursor.take(length);
    if (extension === null) break;
    if (type === EXTENSION_SERVER_NAME) named ??= serverName(extension);
    else if (type === EXTENSION_ALPN) alpn = extension;
    else if (type === EXTENSION_SESSION_TICKET && extension.length > 0) ticket ??= extension;
    else if (type === EXTENSION_PRE_SHARED_KEY) ticket = firstIdentity(extension);
  }
  if (named === null && cursor.failed) return MALFORMED;
  if (named !== null && named.type !== 'hello') return named;
  const hello: ClientHello = { type: 'hello', serverName: named?.serverName ?? '', ...(ticket && { ticket }) };
  return named === null || alpn === null ? hello : withPurpose(hello, alpn);
}

function withPurpose(hello: ClientHello, alpn: Buffer): ClientHello {
  if (alpn.equals(ACME_ALPN)) return { ...hello, isAcme: true };
  return alpn.length > VISIT_ALPN.length && alpn.includes(VISIT_ALPN) ? { ...hello, isVisit: true } : hello;
}

/** The identities follow the length of their list (RFC 8446 §4.2.11). */
function firstIdentity(extension: Buffer): Buffer | null {
  const cursor = new Cursor(extension, 0);
  cursor.skip(2);
  return cursor.take(cursor.uint(2));
}

const joined = (parts: readonly Buffer[]): Buffer => (parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts));

/** Reassembles the ClientHello message from its records. */
function handshakeBytes(bytes: Buffer): Buffer | ClientHelloResult {
  const parts: Buffer[] = [];
  let receivedBytes = 0;
  /** Length of the whole message, or null until the handshake header has arrived. */
  let messageBytes: number | null = null;
  for (let offset = 0; ; ) {
    const contentBytes = recordContentBytes(bytes, offset);
    if (contentBytes === null) return MALFORMED;
    if (contentBytes === 0) break;
    const start = offset + RECORD_HEADER_BYTES;
    const part = bytes.subarray(start, start + contentBytes);
    if (offset === 0 && part.length > 0 && part[0] !== CLIENT_HELLO) return MALFORMED;
    if (parts.push(part) > CLIENT_HELLO_RECORDS_MAX_COUNT) return TOO_LARGE;
    receivedBytes += part.length;
    if (messageBytes === null && receivedBytes >= HANDSHAKE_HEADER_BYTES) {
      messageBytes = HANDSHAKE_HEADER_BYTES + joined(parts).readUIntBE(1, 3);
      if (messageBytes > CLIENT_HELLO_MAX_BYTES) return TOO_LARGE;
    }
    if (messageBytes !== null && receivedBytes >= messageBytes) return joined(parts).subarray(0, messageBytes);
    if (part.length < contentBytes) break;
    offset = start + contentBytes;
  }
  return MORE;
}

/**
 * Returns the content length of the record at `offset`, or 0 if its header is incomplete. Returns null as soon as the
 * bytes cannot be a valid handshake record.
 */
function recordContentBytes(bytes: Buffer, offset: number): number | null {
  if (bytes.length > offset && bytes[offset] !== RECORD_HANDSHAKE) return null;
  if (bytes.length > offset + 1 && bytes[offset + 1] !== RECORD_VERSION_MAJOR) return null;
  if (bytes.length < offset + RECORD_HEADER_BYTES) return 0;
  const contentBytes = bytes.readUInt16BE(offset + 3);
  return contentBytes === 0 || contentBytes > RECORD_MAX_BYTES ? null : contentBytes;
}

function serverName(extension: Buffer): ClientHelloResult {
  const cursor = new Cursor(extension, 0);
  if (cursor.uint(2) !== cursor.remaining) return MALFORMED;
  while (!cursor.failed && cursor.remaining > 0) {
    const type = cursor.uint(1);
    const name = cursor.take(cursor.uint(2));
    if (name === null) return MALFORMED;
    if (type !== NAME_TYPE_HOST) continue;
    if (name.length === 0 || name.length > HOST_MAX_BYTES || !name.every(isHostByte)) return MALFORMED;
    return { type: 'hello', serverName: name.toString('latin1').toLowerCase() };
  }
  return cursor.failed ? MALFORMED : { type: 'hello', serverName: '' };
}

/** Accepts the characters that host names use in practice: letters, digits, hyphen, dot and underscore. */
function isHostByte(byte: number): boolean {
  const lower = byte | 0x20;
  return (
    (lower >= 0x61 && lower <= 0x7a) ||
    (byte >= 0x30 && byte <= 0x39) ||
    byte === 0x2d ||
    byte === 0x2e ||
    byte === 0x5f
  );
}

/** A byte reader that records any read past the end in `failed`, so that callers need to check only once. */
class Cursor {
  readonly #bytes: Buffer;
  #offset: number;
  failed = false;

  constructor(bytes: Buffer, offset: number) {
    this.#bytes = bytes;
    this.#offset = offset;
  }

  get remaining(): number {
    return this.#bytes.length - this.#offset;
  }

  uint(size: 1 | 2): number {
    return this.skip(size) ? this.#bytes.readUIntBE(this.#offset - size, size) : 0;
  }

  /** Returns false on failure. */
  skip(count: number): boolean {
    if (count > this.remaining) this.failed = true;
    if (!this.failed) this.#offset += count;
    return !this.failed;
  }

  take(count: number): Buffer | null {
    return this.skip(count) ? this.#bytes.subarray(this.#offset - count, this.#offset) : null;
  }
}
