/** Reads the response to an HTTP/1.1 check whose verdict needs no body, and stops as soon as the result is known. */
import type { Attempt } from './attempt.ts';
import { dependsOnHeaders, evaluateStatus } from './http-response.ts';
import { PROBE_BODY_MAX_BYTES } from './limits.ts';
import { mayReject } from './rejections.ts';
import type { ProbeTarget } from './target.ts';

/** Lines may end with a bare line feed (RFC 9112 §2.2), as those of shell scripts often do. */
const LINE_END = /\r?\n/;
const HEAD_END = /\n\r?\n/;

export function http1Reader(target: ProbeTarget, attempt: Attempt): (latin1: string) => void {
  let received = '';
  return (latin1) => {
    received += latin1;
    const response = finalResponse(received);
    if (response === 'garbage') return attempt.settle(false, 'not an HTTP response');
    if (response !== null) {
      const { status, text } = response;
      const readsBody = mayReject(target, status);
      const headers = readsBody || dependsOnHeaders(status) ? headersOf(text) : undefined;
      const body = readsBody && headers ? text.slice(text.search(HEAD_END)).replace(HEAD_END, '') : '';
      const outcome = evaluateStatus(target, status, headers ?? undefined, body);
      attempt.response = { status };
      attempt.decided = outcome;
      const awaitsBody = readsBody && headers && target.health.method !== 'HEAD' && !isComplete(headers, body);
      if (headers !== null && !awaitsBody) return attempt.settle(outcome.ok, outcome.detail);
    }
    if (received.length > PROBE_BODY_MAX_BYTES) attempt.settle(false, 'response headers too large');
  };
}

/** A body without a length ends with the connection. The sizes of chunks stay in the text, which is only searched. */
const isComplete = (headers: ReadonlyMap<string, string>, body: string): boolean =>
  headers.has('transfer-encoding')
    ? /(^|\n)0\r\n\r\n$/.test(body)
    : body.length >= Number(headers.get('content-length'));

/** Returns the status of a status line, or NaN. */
export const statusOf = (line: string): number => Number(/^HTTP\/1\.[01] (\d{3})(?: |$)/.exec(line)?.[1]);

export const isInterim = (status: number): boolean => status < 200 && status !== 101;

/** Returns the lower-case name and the value of a header line. */
export function fieldOf(line: string): [string, string] {
  const colon = line.indexOf(':');
  return [line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim()];
}

/** Skips interim responses. Returns null if more bytes are needed. */
function finalResponse(received: string): { status: number; text: string } | 'garbage' | null {
  let text = received;
  for (;;) {
    const end = text.search(LINE_END);
    if (end < 0) return text.length >= 5 && !text.startsWith('HTTP/') ? 'garbage' : null;
    const status = statusOf(text.slice(0, end));
    if (Number.isNaN(status)) return 'garbage';
    if (!isInterim(status)) return { status, text };
    const next = HEAD_END.exec(text);
    if (next === null) return null;
    text = text.slice(next.index + next[0].length);
  }
}

/** Returns null if the head is incomplete. */
function headersOf(response: string): Map<string, string> | null {
  const end = response.search(HEAD_END);
  return end < 0 ? null : new Map(response.slice(0, end).split(LINE_END).slice(1).map(fieldOf));
}
