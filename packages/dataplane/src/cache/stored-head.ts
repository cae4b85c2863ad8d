/** Builds the head with which a stored response answers a request, also one with a condition or a range. */
import { type ByteRange, type Conditions, evaluate } from '../message/conditions.ts';
import { type Field, FieldName } from '../message/field.ts';
import type { ResponseHead } from '../message/head.ts';
import { httpDateMs } from '../message/http-date.ts';
import { localHead } from '../message/reply.ts';
import { Entry, headOf } from './entry.ts';

const AGE = new FieldName('Age');
const CACHE_STATUS = new FieldName('Cache-Status');
const CONTENT_RANGE = new FieldName('Content-Range');
/** RFC 9110 §15.4.5. */
const NOT_MODIFIED_NAMES =
  'cache-control cdn-cache-control content-location date etag expires last-modified vary'.split(' ');
const LIFETIME_NAMES = new Set(['cache-control', 'cdn-cache-control', 'expires']);
const NO_BODY = Buffer.alloc(0);

export interface Served {
  readonly head: ResponseHead;
  readonly body: Buffer;
}

/** RFC 9211. */
export const cacheStatus = (parameters: string): Field => CACHE_STATUS.with(`Flotilla; ${parameters}`);

const ageSeconds = ({ stored }: Entry, nowMs: number): number =>
  Math.max(0, Math.floor((nowMs - stored.bornMs) / 1_000));

/** Returns `Age` and `Cache-Status`. */
export function statusFields(entry: Entry, nowMs: number, parameters: string): Field[] {
  const ttl = Math.floor((entry.stored.expiresMs - nowMs) / 1_000);
  return [AGE.with(String(ageSeconds(entry, nowMs))), cacheStatus(`${parameters}; ttl=${ttl}`)];
}

/** The head of an ordinary hit. */
export function hitHead(entry: Entry, nowMs: number): ResponseHead {
  const age = ageSeconds(entry, nowMs);
  if (entry.hitHead !== null && entry.hitAgeSeconds === age) return entry.hitHead;
  entry.hitAgeSeconds = age;
  return (entry.hitHead = headOf(
    entry.stored,
    [...entry.fields, ...statusFields(entry, nowMs, 'hit')],
    entry.body.length,
  ));
}

/** Returns a copy of the entry whose fields forbid browsers and other caches to store it. */
export function withNoStore({ stored, body }: Entry): Entry {
  const fields = stored.fields.filter(([name]) => !LIFETIME_NAMES.has(name.toLowerCase()));
  return new Entry({ ...stored, fields: [...fields, ['Cache-Control', 'no-store']] }, body);
}

/** `added` are fields for this client alone. */
export function servedPart(entry: Entry, conditions: Conditions | null, added: readonly Field[]): Served {
  const { stored, body, fields } = entry;
  const result = conditions === null || stored.status !== 200 ? 200 : evaluateOn(entry, conditions);
  if (result === 200) return { head: headOf(stored, [...fields, ...added], body.length), body };
  const status = typeof result === 'number' ? result : 206;
  const line = localHead(status, []);
  if (typeof result === 'object') {
    const { start, length } = result;
    const range = CONTENT_RANGE.with(`bytes ${start}-${start + length - 1}/${body.length}`);
    return { head: headOf(line, [...fields, range, ...added], length), body: body.subarray(start, start + length) };
  }
  const kept = result === 304 ? fields.filter((field) => NOT_MODIFIED_NAMES.some((name) => field.isNamed(name))) : [];
  const range = result === 416 ? [CONTENT_RANGE.with(`bytes */${body.length}`)] : [];
  return { head: headOf(line, [...kept, ...range, ...added], 0), body: NO_BODY };
}

/** Without `Last-Modified`, a cache compares with `Date` (RFC 9111 §4.3.2). */
function evaluateOn(entry: Entry, conditions: Conditions): 200 | 304 | 412 | 416 | ByteRange {
  const modified = entry.field('last-modified') ?? (conditions.ifRange === undefined ? entry.field('date') : undefined);
  return evaluate(conditions, {
    tag: entry.field('etag') ?? null,
    modifiedMs: httpDateMs(modified),
    sizeBytes: entry.body.length,
  });
}
