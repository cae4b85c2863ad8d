/** A stored response as one thread uses it, and its form in the shared memory. */
import { type CachePurge, configuredPathKey, normalizedPath, queryDigest } from '@flotilla/shared';
import { CONTENT_LENGTH, type Field, fieldOf, retainedTogether } from '../message/field.ts';
import { ResponseHead } from '../message/head.ts';
import { FIELD } from '../message/known-fields.ts';
import { hasContent } from '../message/reply.ts';
import { droppedNames, fieldMask, HOP_BY_HOP, withoutFields } from '../message/select-fields.ts';
import type { Freshness } from './policy.ts';

/** What a purge is compared with. */
export interface Location {
  readonly host: string;
  readonly path: string;
  /** Without the parameters that the filter ignores. */
  readonly query: string;
  readonly pool: string;
}

/** What was known when the request for a response began. */
export interface Origin extends Location {
  /** The log index of the latest purge at that time. Only purges with a higher index apply to the response. */
  readonly purgeIndex: number;
  /** The hash of the host and the target, under which the node counts the writes and withdrawals of the URL. */
  readonly urlHash: number;
  /** How often a request such as a POST had changed the URL. The response expires when that count changes. */
  readonly writesCount: number;
  /** How often the backend had refused the URL with a 4xx. The response is discarded when that count changes. */
  readonly withdrawalsCount: number;
}

export interface Stored extends Origin, Freshness {
  readonly key: string;
  /** 0 for an entry that only lists the names in `vary`, by which the keys of the responses are built. */
  readonly status: number;
  readonly statusLine: string;
  /** The log time of the latest purge up to `purgeIndex` that has expired the response, or null. */
  readonly expiredAt: number | null;
  readonly fields: readonly (readonly [name: string, value: string])[];
}

const UNSTORED_MASK = fieldMask(...HOP_BY_HOP, FIELD.contentLength, FIELD.requestId, FIELD.trailer);
/** These belong to one client or one request. */
const UNSTORED_NAMES =
  'age set-cookie set-cookie2 proxy-authenticate proxy-authentication-info proxy-authorization authentication-info traceparent traceresponse'.split(
    ' ',
  );
const LENGTH_BYTES = 4;

/** `sessionHeader` is the folded name of the header in which the pool's backends name a session, or ''. */
export function storedFields(head: ResponseHead, requestId: string, sessionHeader: string): Stored['fields'] {
  const kept = withoutFields(head.fields, droppedNames(head, [...UNSTORED_NAMES, sessionHeader]), UNSTORED_MASK);
  return kept.flatMap(({ name, value }) => (value === requestId && value !== '' ? [] : [[name, value] as const]));
}

export function headOf(
  { status, statusLine }: Pick<Stored, 'status' | 'statusLine'>,
  fields: readonly Field[],
  bodyBytes: number,
): ResponseHead {
  const length = hasContent(status) ? [CONTENT_LENGTH.with(String(bodyBytes))] : [];
  const head = new ResponseHead(status, statusLine, retainedTogether([...fields, ...length]));
  head.contentLength = bodyBytes;
  return head;
}

export class Entry {
  readonly stored: Stored;
  readonly body: Buffer;
  readonly fields: readonly Field[];
  slot = -1;
  location = 0;
  /** No purge up to this index removes the entry. `isPurged` updates both fields. */
  purgeIndex: number;
  expiredAt: number | null;
  /** The head of the latest hit, which stays the same until its age reaches the next second. */
  hitHead: ResponseHead | null = null;
  hitAgeSeconds = -1;

  constructor(stored: Stored, body: Buffer) {
    this.stored = stored;
    this.body = body;
    this.fields = stored.fields.map(([name, value]) => fieldOf(name, value));
    this.purgeIndex = stored.purgeIndex;
    this.expiredAt = stored.expiredAt;
  }

  static decode(record: Buffer): Entry {
    const textEnd = record.length - LENGTH_BYTES;
    const bodyEnd = textEnd - record.readUInt32LE(textEnd);
    return new Entry(JSON.parse(record.toString('utf8', bodyEnd, textEnd)) as Stored, record.subarray(0, bodyEnd));
  }

  /** The body comes first, so that it starts on a page of memory. */
  encode(): Buffer[] {
    const text = Buffer.from(
      JSON.stringify({ ...this.stored, purgeIndex: this.purgeIndex, expiredAt: this.expiredAt }),
    );
    const length = Buffer.allocUnsafe(LENGTH_BYTES);
    length.writeUInt32LE(text.length);
    return [this.body, text, length];
  }

  field(lowerName: string): string | undefined {
    return this.fields.find((field) => field.isNamed(lowerName))?.value;
  }

  /** Compares the entry only with the purges that it has not survived yet, and notes those that only expire it. */
  isPurged(purges: readonly CachePurge[]): boolean {
    const latest = latestIndex(purges);
    if (latest <= this.purgeIndex) return false;
    for (const purge of purges.slice(purges.findLastIndex(({ index }) => index <= this.purgeIndex) + 1)) {
      if (!applies(purge, this.stored)) continue;
      if (purge.expiredAt === undefined) return true;
      this.expiredAt = purge.expiredAt;
    }
    this.purgeIndex = latest;
    return false;
  }
}

export const latestIndex = (purges: readonly CachePurge[]): number =>
  purges.length === 0 ? 0 : (purges[purges.length - 1] as CachePurge).index;

function applies(purge: CachePurge, stored: Stored): boolean {
  // The list of names leads to the responses, and each of those is checked by itself.
  return stored.status !== 0 && !(purge.keepsImmutable === true && stored.isImmutable) && covers(purge, stored);
}

export function covers(purge: CachePurge, location: Location): boolean {
  const { host = location.host, pool = location.pool } = purge;
  const isHost = host.startsWith('*') ? location.host.endsWith(host.slice(1)) : host === location.host;
  return isHost && pool === location.pool && coversTarget(purge, location);
}

function coversTarget({ pathPrefix, queryDigests }: CachePurge, { path, query }: Location): boolean {
  if (pathPrefix === undefined) return true;
  if (queryDigests === undefined)
    return path.startsWith(pathPrefix) || normalizedPath(path).startsWith(configuredPathKey(pathPrefix));
  return normalizedPath(path) === configuredPathKey(pathPrefix) && queryDigests.includes(queryDigest(query));
}
