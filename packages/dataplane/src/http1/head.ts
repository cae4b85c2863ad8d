/**
 * The head of an HTTP/1.1 message, stored as one Latin-1 string plus the offsets of each field.
 *
 * Field strings are created only on demand. Heads come from a free list and are returned after each message, so an idle
 * connection holds none.
 */
import { FIELDS_MAX_COUNT } from '../limits.ts';
import { equalsIgnoreCase } from './bytes.ts';
import type { HttpError } from './errors.ts';

/** How much of the first read is converted to text. Most heads fit, and a large body is not converted needlessly. */
export const FIRST_READ_BYTES = 2_048;
const NO_BYTES = new Uint8Array(0);

export class MessageHead {
  /** All bytes received since the start of the message. May extend past the head. */
  raw = '';
  /** The bytes of `raw`, starting at {@link base}. The buffer is borrowed and valid only while parsing. */
  bytes: Uint8Array = NO_BYTES;
  base = 0;
  /** Replaces the default limits of the head and of the request target. */
  maxBytes: number | undefined = undefined;
  /** The offset of the next line to parse. */
  position = 0;
  startLineDone = false;
  /** Why parsing failed, or null if it has not. */
  error: HttpError | null = null;
  /** The offset of the start line. Nonzero if the client sent an empty line first. */
  startLine = 0;
  fieldsStart = 0;
  /** The offset of the empty line after the last field. */
  fieldsEnd = 0;
  /** The offset of the first byte after the head. */
  end = 0;
  fieldCount = 0;
  /** The number of continuation lines (obs-fold). */
  foldCount = 0;
  readonly ids: Uint8Array = new Uint8Array(FIELDS_MAX_COUNT);
  readonly nameStart: Int32Array = new Int32Array(FIELDS_MAX_COUNT + 1);
  readonly nameEnd: Int32Array = new Int32Array(FIELDS_MAX_COUNT);
  readonly valueStart: Int32Array = new Int32Array(FIELDS_MAX_COUNT);
  readonly valueEnd: Int32Array = new Int32Array(FIELDS_MAX_COUNT);
  /** 1 for each line that has the exact form `name: value` and can be forwarded unchanged. */
  readonly canonical: Uint8Array = new Uint8Array(FIELDS_MAX_COUNT);

  /** The HTTP minor version, 0 or 1. Higher versions are treated as 1. */
  minorVersion = 1;
  /** The Content-Length, or -1 if the header is absent. */
  contentLength = -1;
  chunked = false;
  connectionClose = false;
  connectionKeepAlive = false;
  connectionUpgrade = false;
  /** Lower-case Connection options other than close, keep-alive and upgrade, or null if there are none. */
  connectionNames: string[] | null = null;

  reset(): void {
    this.raw = '';
    this.bytes = NO_BYTES;
    this.base = this.position = 0;
    this.startLineDone = false;
    this.error = null;
    this.startLine = this.fieldsStart = this.fieldsEnd = this.end = 0;
    this.fieldCount = 0;
    this.foldCount = 0;
    this.minorVersion = 1;
    this.contentLength = -1;
    this.chunked = false;
    this.connectionClose = false;
    this.connectionKeepAlive = false;
    this.connectionUpgrade = false;
    this.connectionNames = null;
  }

  feed(buffer: Buffer, start: number, end: number): void {
    const text = buffer.toString('latin1', start, end);
    if (this.raw === '') {
      this.raw = text;
      this.bytes = buffer;
      this.base = start;
    } else this.feedText(text);
  }

  /** Like {@link feed}, but takes a Latin-1 string. */
  feedText(text: string): void {
    this.raw += text;
    this.bytes = Buffer.from(this.raw, 'latin1');
    this.base = 0;
  }

  /** Returns the byte at an offset of {@link raw}. Valid only while parsing. */
  at(position: number): number {
    return this.bytes[this.base + position] as number;
  }

  name(index: number): string {
    return this.raw.slice(this.nameStart[index], this.nameEnd[index]);
  }

  value(index: number): string {
    return this.raw.slice(this.valueStart[index], this.valueEnd[index]);
  }

  isNamed(index: number, lowerName: string): boolean {
    return equalsIgnoreCase(this.raw, this.nameStart[index] as number, this.nameEnd[index] as number, lowerName);
  }

  /** Returns a field's value with repeated lines combined (RFC 9110 §5.3), or undefined if it is absent. */
  field(lowerName: string): string | undefined {
    let found: string | undefined;
    for (let index = 0; index < this.fieldCount; index++) {
      if (!this.isNamed(index, lowerName)) continue;
      const separator = lowerName === 'cookie' ? '; ' : ', ';
      found = found === undefined ? this.value(index) : found + separator + this.value(index);
    }
    return found;
  }

  /** Returns the index of the first field with this ID, or -1. */
  indexOf(id: number): number {
    for (let index = 0; index < this.fieldCount; index++) if (this.ids[index] === id) return index;
    return -1;
  }
}

export class RequestHead extends MessageHead {
  method = '';
  /** The request target to send to the backend: origin-form or `*`. */
  target = '';
  /** True if `target` is unchanged from the request line. */
  targetAsSent = true;
  path = '';
  query = '';
  /** The host and port from an absolute-form target or the Host header, or '' if the client sent none. */
  host = '';
  /** True if the Host header can be forwarded unchanged. */
  hostAsSent = true;
  expectContinue = false;
  /** True if Authorization uses a scheme that authenticates the whole connection (NTLM or Negotiate). */
  hasConnectionAuth = false;
  /** The Max-Forwards value of a TRACE or OPTIONS request, otherwise -1. */
  maxForwards = -1;

  override reset(): void {
    super.reset();
    this.method = this.target = this.path = this.query = this.host = '';
    this.targetAsSent = true;
    this.hostAsSent = true;
    this.expectContinue = false;
    this.hasConnectionAuth = false;
    this.maxForwards = -1;
  }
}

export class ResponseHead extends MessageHead {
  status = 0;

  override reset(): void {
    super.reset();
    this.status = 0;
  }
}

const FREE_MAX_COUNT = 1_024;
const freeRequests: RequestHead[] = [];
const freeResponses: ResponseHead[] = [];

export function takeRequestHead(maxBytes?: number): RequestHead {
  const head = freeRequests.pop() ?? new RequestHead();
  head.maxBytes = maxBytes;
  return head;
}

export function releaseRequestHead(head: RequestHead): void {
  head.reset();
  if (freeRequests.length < FREE_MAX_COUNT) freeRequests.push(head);
}

export function takeResponseHead(maxBytes?: number): ResponseHead {
  const head = freeResponses.pop() ?? new ResponseHead();
  head.maxBytes = maxBytes;
  return head;
}

export function releaseResponseHead(head: ResponseHead): void {
  head.reset();
  if (freeResponses.length < FREE_MAX_COUNT) freeResponses.push(head);
}
