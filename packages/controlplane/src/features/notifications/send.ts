/**
 * Posts one message to a webhook. The URL is a secret, and the errors of Node.js and of receivers often quote a part of
 * it, so a failure is described only by fixed texts and codes.
 */
import type { IncomingMessage } from 'node:http';
import { openRequest } from '@flotilla/shared/runtime';
import type { WebhookConfig } from '@flotilla/shared/schema';
import { formatPayload, type Notification } from './formats.ts';

/** These statuses are about the message. With any other, the receiver may accept it later. */
const REJECTIONS = [400, 413, 422];

const NETWORK_ERRORS: Readonly<Record<string, string>> = {
  ABORT_ERR: 'no response in time',
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection reset',
  EHOSTUNREACH: 'host unreachable',
  ENETUNREACH: 'host unreachable',
  ENOTFOUND: 'name not found',
  EAI_AGAIN: 'name not found',
};

/** Healthchecks.io reports these failures in the body of a response with status 200. */
const FAILURE_BODIES = new Map([
  ['OK (not found)', 'the receiver has no check with this URL'],
  ['OK (rate limited)', 'the receiver has ignored the call because of its rate limit'],
]);
const BODY_START_CHARS = 32;

export interface SendResult {
  /** Null if the receiver accepted the message. */
  readonly error: string | null;
  readonly isRejected?: boolean;
  readonly retryAfterMs?: number;
}

export interface Target {
  readonly url: string;
  readonly format: WebhookConfig['format'];
}

/** Never throws. A user name and password in the URL are sent with basic authentication. */
export async function send(
  { url, format }: Target,
  notification: Notification,
  signal: AbortSignal,
): Promise<SendResult> {
  const parsed = /\s/.test(url.trim()) ? null : URL.parse(url.trim());
  if (parsed?.protocol !== 'https:' && parsed?.protocol !== 'http:')
    return { error: 'the secret is not one URL that starts with https:// or http://' };
  const { method = 'POST', headers, body } = formatPayload(format, notification);
  try {
    const request = { method, headers: { ...headers, 'user-agent': 'flotilla' }, body, signal };
    const response = await openRequest(parsed, { ...request, agent: false });
    const failure = response.statusCode === 200 ? FAILURE_BODIES.get(await startOf(response)) : undefined;
    response.destroy();
    return failure === undefined ? resultOf(response) : { error: failure };
  } catch (error) {
    const { code = 'invalid URL' } = error as NodeJS.ErrnoException;
    return { error: NETWORK_ERRORS[code] ?? `the request failed (${code})` };
  }
}

async function startOf(response: IncomingMessage): Promise<string> {
  let text = '';
  try {
    for await (const chunk of response.setEncoding('latin1') as AsyncIterable<string>) {
      text += chunk;
      if (text.length >= BODY_START_CHARS) break;
    }
  } catch {
    // The receiver has sent its status, so treating a broken body as a failure would deliver the message twice.
  }
  return text.trim();
}

function resultOf({ statusCode: status = 0, headers }: IncomingMessage): SendResult {
  if (status >= 200 && status < 300) return { error: null };
  // Following a redirect would send the message, and perhaps the credentials, to a server that was not configured.
  if (status < 400) return { error: `status ${status}, and redirects are not followed` };
  const retryAfter = headers['retry-after'] ?? '';
  const retryAfterMs = /^\d+$/.test(retryAfter) ? Number(retryAfter) * 1_000 : Date.parse(retryAfter) - Date.now();
  return {
    error: `status ${status}`,
    isRejected: REJECTIONS.includes(status),
    ...(retryAfterMs > 0 ? { retryAfterMs } : {}),
  };
}
