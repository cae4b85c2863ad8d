/** HTTP checks that read the body: the rules for all HTTP versions, and the scripts for HTTP/1.1. */
import type { HealthSpec } from '@flotilla/shared';
import { examinesBody } from '@flotilla/shared/schema';
import { PAGE_BODY_MAX_BYTES, PROBE_BODY_MAX_BYTES } from '../limits.ts';
import { quote, quoteExpected, regexOf, utf8 } from '../bytes.ts';
import { type Conversation, down, type Outcome, type Reading, up } from '../conversation.ts';
import { http1Request } from '../http-request.ts';
import {
  dependsOnHeaders,
  evaluatePage,
  evaluateRole,
  evaluateStatus,
  mayReportRole,
  pageMaxBytes,
  type ResponseHeaders,
  withBody,
} from '../http-response.ts';
import { fieldOf, isInterim, statusOf } from '../http1-head.ts';
import type { ProbeTarget } from '../target.ts';

const INVALID_FRAMING = 'invalid Content-Length or chunked encoding';

/** A compressed body would never contain the text of `rejectBody`. */
export function evaluateEncoding(contentEncoding = 'identity'): Outcome | null {
  return /^(identity)?$/i.test(contentEncoding) ? null : down(`body is encoded with ${quote(contentEncoding)}`);
}

/** `received` is the complete body, or at least its first `PROBE_BODY_MAX_BYTES`. */
export function evaluateBody(health: HealthSpec, status: number, received: string): Outcome {
  const { expectBody, expectBodyRegex, rejectBody, rejectBodyRegex } = health;
  const body = received.slice(0, PROBE_BODY_MAX_BYTES);
  const subject = body.length < PROBE_BODY_MAX_BYTES ? 'body' : `body (first ${PROBE_BODY_MAX_BYTES / 1024} KiB)`;
  const failure = (what: string, text: string): Outcome =>
    down(`${subject} ${what} ${quoteExpected(utf8(text))}: ${quote(body)}`);
  if (expectBody !== undefined && !body.includes(utf8(expectBody))) return failure('lacks', expectBody);
  if (rejectBody !== undefined && body.includes(utf8(rejectBody))) return failure('contains', rejectBody);
  if (expectBodyRegex !== undefined && !regexOf(expectBodyRegex).test(body))
    return failure('does not match', expectBodyRegex);
  if (rejectBodyRegex !== undefined && regexOf(rejectBodyRegex).test(body)) return failure('matches', rejectBodyRegex);
  return up(`status ${status}`);
}

export function* checkHttpBody(peer: Conversation, target: ProbeTarget): Reading<Outcome> {
  const { health } = target;
  const { attempt } = peer;
  const status = yield* request(peer, target);
  if (typeof status !== 'number') return down(`not an HTTP response: ${quote(status.line)}`);
  const byStatus = evaluateStatus(target, status);
  if (byStatus.ok && examinesBody(health)) {
    const headers = yield* readHeaders(peer);
    const failure = evaluateEncoding(headers.get('content-encoding'));
    if (failure !== null) return failure;
    const body = yield* readBody(peer, status, headers);
    return body === null ? down(INVALID_FRAMING) : evaluateBody(health, status, body);
  }
  attempt.decided = byStatus;
  const hasRole = mayReportRole(health, status) && health.method !== 'HEAD';
  if (!hasRole && !dependsOnHeaders(status)) return byStatus;
  const headers = yield* readHeaders(peer);
  const role = hasRole ? evaluateRole(health, (yield* readBody(peer, status, headers)) ?? '') : null;
  attempt.decided = role ?? evaluateStatus(target, status, headers);
  return attempt.decided;
}

/** Reads a page to its end or to its limit. The result quotes nothing of it. */
export function* fetchPage(peer: Conversation, target: ProbeTarget): Reading<Outcome> {
  peer.isConfidential = true;
  const status = yield* request(peer, target);
  if (typeof status !== 'number') return down('not an HTTP response');
  const headers = yield* readHeaders(peer);
  const head = { status, location: headers.get('location'), contentType: headers.get('content-type') };
  peer.attempt.response = head;
  const text = target.visit?.text;
  const body = yield* readBody(peer, status, headers, text ? PAGE_BODY_MAX_BYTES : pageMaxBytes(head.contentType));
  if (body === null) return down(INVALID_FRAMING);
  peer.attempt.response = text === undefined ? withBody(head, body) : { status, hasText: body.includes(utf8(text)) };
  return evaluatePage(target, status, body);
}

/** Sends the request, and returns the status of the final response, or the line that came in place of a status line. */
function* request(peer: Conversation, target: ProbeTarget): Reading<number | { readonly line: string }> {
  peer.send(http1Request(target));
  peer.expected = 'an HTTP response';
  for (;;) {
    const line = yield* peer.line();
    const status = statusOf(line);
    if (Number.isNaN(status)) return { line };
    if (!isInterim(status)) {
      peer.attempt.response = { status };
      return status;
    }
    yield* readHeaders(peer);
  }
}

function* readHeaders(peer: Conversation): Reading<Map<string, string>> {
  const headers = new Map<string, string>();
  for (let line = yield* peer.line(); line !== ''; line = yield* peer.line()) headers.set(...fieldOf(line));
  return headers;
}

/** Returns null if the framing is invalid. */
function* readBody(
  peer: Conversation,
  status: number,
  headers: ResponseHeaders,
  maxBytes = PROBE_BODY_MAX_BYTES,
): Reading<string | null> {
  if (maxBytes === 0 || status === 101 || status === 204 || status === 304) return '';
  peer.expected = 'the rest of the body';
  const coding = headers.get('transfer-encoding');
  if (coding !== undefined) return coding.toLowerCase() === 'chunked' ? yield* readChunks(peer, maxBytes) : null;
  const length = headers.get('content-length');
  if (length !== undefined)
    return /^\d+$/.test(length) ? yield* readBytes(peer, Math.min(Number(length), maxBytes)) : null;
  let body = peer.take(Infinity);
  while (!peer.hasEnded && body.length < maxBytes) {
    yield;
    body += peer.take(Infinity);
  }
  return body;
}

function* readChunks(peer: Conversation, maxBytes: number): Reading<string | null> {
  let body = '';
  for (;;) {
    const size = /^([0-9a-f]+)[ \t]*(?:;|$)/i.exec(yield* peer.line())?.[1];
    if (size === undefined) return null;
    const sizeBytes = parseInt(size, 16);
    body += yield* readBytes(peer, Math.min(sizeBytes, maxBytes - body.length));
    if (sizeBytes === 0 || body.length >= maxBytes) return body;
    if ((yield* peer.line()) !== '') return null;
  }
}

function* readBytes(peer: Conversation, wanted: number): Reading<string> {
  let bytes = peer.take(wanted);
  while (bytes.length < wanted) {
    yield;
    bytes += peer.take(wanted - bytes.length);
  }
  return bytes;
}
