/**
 * Parses incoming BGP messages and frames outgoing ones (RFC 4271 section 4). The speaker learns no routes, so the body
 * of an UPDATE is skipped.
 */
import { type BgpError, bgpError, HEADER } from './errors.ts';
import { MESSAGE_MAX_BYTES } from './limits.ts';
import { type Family, familyOf, type Open, readOpen } from './open.ts';

export type Message =
  | { readonly type: 'open'; readonly open: Open }
  | { readonly type: 'update' }
  | { readonly type: 'notification'; readonly error: BgpError }
  | { readonly type: 'keepalive' }
  /** A ROUTE-REFRESH request. `family` is null for an unsupported address family. */
  | { readonly type: 'refresh'; readonly family: Family | null };

export interface ParseResult {
  readonly messages: readonly Message[];
  /** The start of an incomplete message. It is always shorter than `MESSAGE_MAX_BYTES`. */
  readonly rest: Buffer;
  /** A protocol error that follows `messages`. The stream cannot be read past it. */
  readonly error: BgpError | null;
}

const HEADER_BYTES = 19;
const MARKER = Buffer.alloc(16, 0xff);
const TYPES = { open: 1, update: 2, notification: 3, keepalive: 4, refresh: 5 } as const;
/** Minimum and maximum length by message type, including the header. */
const LENGTHS: Readonly<Record<number, readonly [number, number]>> = {
  [TYPES.open]: [29, MESSAGE_MAX_BYTES],
  [TYPES.update]: [23, MESSAGE_MAX_BYTES],
  [TYPES.notification]: [21, MESSAGE_MAX_BYTES],
  [TYPES.keepalive]: [HEADER_BYTES, HEADER_BYTES],
  [TYPES.refresh]: [23, 23],
};

export function message(type: keyof typeof TYPES, body: Uint8Array = Buffer.alloc(0)): Buffer {
  const header = Buffer.alloc(HEADER_BYTES, 0xff);
  header.writeUInt16BE(HEADER_BYTES + body.length, 16);
  header.writeUInt8(TYPES[type], 18);
  return Buffer.concat([header, body]);
}

export function notification({ code, subcode, data }: BgpError): Buffer {
  return message('notification', Buffer.concat([Buffer.from([code, subcode]), data]));
}

/** Parses all complete messages. It does not throw on malformed input. */
export function readMessages(bytes: Buffer): ParseResult {
  const messages: Message[] = [];
  let at = 0;
  for (;;) {
    const remaining = bytes.subarray(at);
    const length = lengthOf(remaining);
    if (typeof length !== 'number') return { messages, rest: Buffer.alloc(0), error: length };
    // Copy the remainder, because a slice would retain the whole receive buffer.
    if (length === 0 || remaining.length < length) return { messages, rest: Buffer.from(remaining), error: null };
    const next = readBody(remaining.readUInt8(18), remaining.subarray(HEADER_BYTES, length));
    if ('code' in next) return { messages, rest: Buffer.alloc(0), error: next };
    messages.push(next);
    at += length;
  }
}

/** Validates the header and returns the message length, or 0 if the header is incomplete. */
function lengthOf(bytes: Buffer): number | BgpError {
  const marker = Math.min(bytes.length, MARKER.length);
  if (bytes.compare(MARKER, 0, marker, 0, marker) !== 0) return bgpError(HEADER, 1);
  if (bytes.length < HEADER_BYTES) return 0;
  const length = bytes.readUInt16BE(16);
  const type = bytes.readUInt8(18);
  const [min, max] = LENGTHS[type] ?? [HEADER_BYTES, MESSAGE_MAX_BYTES];
  if (length < min || length > max) return bgpError(HEADER, 2, Buffer.from(bytes.subarray(16, 18)));
  return LENGTHS[type] === undefined ? bgpError(HEADER, 3, Buffer.from([type])) : length;
}

function readBody(type: number, body: Buffer): Message | BgpError {
  switch (type) {
    case TYPES.open: {
      const open = readOpen(body);
      return 'code' in open ? open : { type: 'open', open };
    }
    case TYPES.notification:
      return {
        type: 'notification',
        error: bgpError(body.readUInt8(0), body.readUInt8(1), Buffer.from(body.subarray(2))),
      };
    case TYPES.keepalive:
      return { type: 'keepalive' };
    case TYPES.refresh:
      return { type: 'refresh', family: familyOf(body.readUInt16BE(0), body.readUInt8(3)) };
    default:
      return { type: 'update' };
  }
}
