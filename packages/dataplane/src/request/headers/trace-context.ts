/**
 * W3C trace context (https://www.w3.org/TR/trace-context/). An incoming context is forwarded unchanged, and the
 * listener can start a trace for requests without one. If spans are exported, a sampled trace continues with the
 * proxy's span as the parent.
 */
import { randomBytes } from 'node:crypto';
import type { Exchange } from '../exchange.ts';

/** The length of `vv-<32 hex>-<16 hex>-ff`. Later versions may append more fields after a dash. */
const LENGTH = 55;
const TRACE_ID_AT = 3;
const TRACE_ID_LENGTH = 32;
const DASHES = [2, 35, 52];
const PARENT_ID_AT = 36;
const DASH = 0x2d;
const FLAGS_AT = 53;
const SAMPLED = 0x01;
/** The flag that marks a trace ID as random (Trace Context Level 2). */
const RANDOM = 0x02;

/** Headers dropped when a new trace starts. A leftover tracestate would link it to another trace. */
const STARTED_FIELDS = ['traceparent', 'tracestate'];
const CONTINUED_FIELDS = ['traceparent'];

export function startTrace(exchange: Exchange): void {
  exchange.traceparent = newTraceparent(exchange);
}

/** Returns a new traceparent for the backend, or '' if the request's trace headers stay as they are. */
function newTraceparent(exchange: Exchange): string {
  const { startRatio } = exchange.listener.spec.traceContext;
  const { spans, random } = exchange.engine.context;
  if (startRatio === 0 && spans === undefined) return '';
  const given = exchange.head.field('traceparent');
  const givenId = traceIdOf(given);
  if (givenId !== '') return given === undefined || spans === undefined ? '' : startChildSpan(exchange, givenId, given);
  if (startRatio === 0 || (startRatio < 1 && random() >= startRatio)) return '';
  const ids = randomBytes(24).toString('hex');
  const [traceId, spanId] = [ids.slice(0, TRACE_ID_LENGTH), ids.slice(TRACE_ID_LENGTH)];
  if (spans?.mayBegin() === true) exchange.span = { traceId, spanId, parentId: '' };
  return traceparentOf(traceId, spanId, SAMPLED);
}

/** Starts a child span if the caller sampled the trace, and returns its traceparent. */
function startChildSpan(exchange: Exchange, traceId: string, traceparent: string): string {
  const flags = Number.parseInt(traceparent.slice(FLAGS_AT, LENGTH), 16);
  if ((flags & SAMPLED) === 0 || exchange.engine.context.spans?.mayBegin() !== true) return '';
  const spanId = randomBytes(8).toString('hex');
  exchange.span = { traceId, spanId, parentId: traceparent.slice(PARENT_ID_AT, DASHES[2]) };
  return traceparentOf(traceId, spanId, flags & (SAMPLED | RANDOM));
}

const traceparentOf = (traceId: string, spanId: string, flags: number): string => `00-${traceId}-${spanId}-0${flags}`;

/** Returns the request headers that {@link newTraceparent} replaces. */
export const replacedTraceFields = ({ span }: Exchange): readonly string[] =>
  span === null || span.parentId === '' ? STARTED_FIELDS : CONTINUED_FIELDS;

/** Returns the request's trace ID for the access log, or '' if it has none. */
export function traceId(exchange: Exchange): string {
  return traceIdOf(exchange.traceparent || exchange.head.field('traceparent'));
}

/** Returns the trace ID of a traceparent, or '' if it is invalid or incompatible with version 00. */
export function traceIdOf(traceparent: string | undefined): string {
  if (traceparent === undefined || traceparent.length < LENGTH) return '';
  const isVersion00 = traceparent.startsWith('00');
  if (traceparent.length > LENGTH && (isVersion00 || traceparent.charCodeAt(LENGTH) !== DASH)) return '';
  for (let at = 0; at < LENGTH; at++) {
    const code = traceparent.charCodeAt(at);
    const isHex = (code >= 0x30 && code <= 0x39) || (code >= 0x61 && code <= 0x66);
    if (DASHES.includes(at) ? code !== DASH : !isHex) return '';
  }
  if (traceparent.startsWith('ff')) return '';
  const id = traceparent.slice(TRACE_ID_AT, TRACE_ID_AT + TRACE_ID_LENGTH);
  const parent = traceparent.slice(PARENT_ID_AT, DASHES[2]);
  return isZero(id) || isZero(parent) ? '' : id;
}

function isZero(digits: string): boolean {
  for (let at = 0; at < digits.length; at++) if (digits.charCodeAt(at) !== 0x30) return false;
  return true;
}
