/** Responses that the proxy generates itself: errors, redirects, and replies to TRACE and OPTIONS. */
import type { HttpError } from '../http1/errors.ts';
import type { ClientSide } from './client.ts';
import type { HttpEngine } from './engine.ts';
import type { Exchange } from './exchange.ts';
import { logRefused } from './log.ts';
import { idLine, requestIdLine } from './request-id.ts';

export interface Reply {
  readonly status: number;
  /** The error reason for X-Flotilla-Error, logs and metrics, or '' if this is not an error. */
  readonly reason: string;
  /** Header lines in addition to those that every reply has. */
  readonly fields: string;
  readonly body: string;
}

const PHRASES: Readonly<Record<number, string>> = {
  200: 'OK',
  301: 'Moved Permanently',
  302: 'Found',
  303: 'See Other',
  307: 'Temporary Redirect',
  308: 'Permanent Redirect',
  400: 'Bad Request',
  408: 'Request Timeout',
  411: 'Length Required',
  413: 'Content Too Large',
  414: 'URI Too Long',
  417: 'Expectation Failed',
  431: 'Request Header Fields Too Large',
  501: 'Not Implemented',
  502: 'Bad Gateway',
  503: 'Service Unavailable',
  504: 'Gateway Timeout',
  505: 'HTTP Version Not Supported',
};

const RETRY_AFTER = 'Retry-After: 1\r\n';

export function errorReply(error: HttpError): Reply {
  const body = `{"error":{"code":"${error.reason}","status":${error.status}}}\n`;
  const retryAfter = error.status === 503 ? RETRY_AFTER : '';
  const fields = `Content-Type: application/json\r\nX-Flotilla-Error: ${error.reason}\r\n${retryAfter}`;
  return { status: error.status, reason: error.reason, fields, body };
}

/** Serializes the reply to a valid request, omitting the body for HEAD. */
export function localReplyText(exchange: Exchange, reply: Reply, keepAlive: boolean): string {
  const lines = exchange.engine.dateLine() + requestIdLine(exchange);
  return replyText(reply, lines, keepAlive, exchange.head.method !== 'HEAD');
}

/** `lines` holds Date and X-Request-Id. If `withBody` is false, the body is omitted but Content-Length is kept. */
function replyText(reply: Reply, lines: string, keepAlive: boolean, withBody: boolean): string {
  const { status, fields, body } = reply;
  const connection = keepAlive ? '' : 'Connection: close\r\n';
  const head = `HTTP/1.1 ${status} ${PHRASES[status] ?? ''}\r\n${lines}${fields}Content-Length: ${body.length}\r\n`;
  return `${head}${connection}\r\n${withBody ? body : ''}`;
}

/** Responds to a malformed request, then counts and logs it. The caller must close the connection or stream. */
export function refuse(client: ClientSide, error: HttpError, engine: HttpEngine): void {
  const { out, stats } = client;
  const requestId = engine.nextRequestId();
  stats.request('', '', error.status, 0);
  stats.error(error.reason);
  out.text(replyText(errorReply(error), engine.dateLine() + idLine(requestId), false, true));
  out.flush();
  stats.bytesOut += out.takeBytes();
  logRefused(client, engine.context, { requestId, status: error.status, reason: error.reason });
}
