/**
 * Exports the proxy threads' spans as OTLP/HTTP JSON (https://opentelemetry.io/docs/specs/otlp/#otlphttp). It is
 * handwritten because OpenTelemetry's libraries would add fifteen packages for one message. Requests never wait for it:
 * undelivered spans are queued up to a limit and then dropped.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { errorText } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import {
  SPANS_EVERY_MS,
  SPANS_LAST_MS,
  SPANS_REQUEST_MAX_CHARS,
  SPANS_REQUEST_MAX_MS,
  SPANS_RETRY_MAX_MS,
  SPANS_RETRY_MIN_MS,
  SPANS_WAITING_MAX_CHARS,
} from '../limits.ts';
import { VERSION } from '../version.ts';

/** OTLP forbids retries after any other status. */
const RETRIED_STATUSES = [429, 502, 503, 504];
const SECOND_MS = 1_000;
/** The JSON that follows the spans in each request. */
const CLOSING = ']}]}]}';

export interface SpanExportOptions {
  readonly url: string;
  /** Further request headers, with names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly clusterName: string;
  readonly nodeId: string;
  readonly log: Logger;
  /** Pause between two requests, in which spans are collected. */
  readonly everyMs?: number;
}

interface Outcome {
  /** Empty if all spans were accepted. */
  readonly error: string;
  readonly mayRetry: boolean;
  /** The delay that the collector requested in Retry-After. */
  readonly afterMs: number;
}

export class SpanExport {
  readonly #options: SpanExportOptions;
  /** The JSON that precedes the spans in each request. */
  readonly #opening: string;
  readonly #waiting: string[] = [];
  #waitingChars = 0;
  #sending: Promise<void> | null = null;
  readonly #closing = new AbortController();
  /** Whether an ongoing failure has already been logged. */
  #isFailing = false;

  constructor(options: SpanExportOptions) {
    this.#options = options;
    const named = { 'service.name': options.clusterName, 'service.instance.id': options.nodeId };
    const attributes = Object.entries({ ...named, 'service.version': VERSION }).map(([key, stringValue]) => ({
      key,
      value: { stringValue },
    }));
    const empty = {
      resource: { attributes },
      scopeSpans: [{ scope: { name: 'flotilla', version: VERSION }, spans: [] }],
    };
    this.#opening = JSON.stringify({ resourceSpans: [empty] }).slice(0, -CLOSING.length);
  }

  /** Queues JSON spans, each followed by a comma. */
  add(spans: string): void {
    this.#waiting.push(spans);
    this.#waitingChars += spans.length;
    while (this.#waitingChars > SPANS_WAITING_MAX_CHARS) {
      this.#waitingChars -= this.#waiting.shift()?.length ?? 0;
      this.#logFailure('the export queue is full');
    }
    this.#sending ??= this.#sendAll().finally(() => (this.#sending = null));
  }

  /** Waits briefly for the remaining spans to be sent. */
  async close(): Promise<void> {
    this.#closing.abort();
    if (this.#sending !== null) await Promise.race([this.#sending, pause(SPANS_LAST_MS)]);
  }

  async #sendAll(): Promise<void> {
    const { everyMs = SPANS_EVERY_MS } = this.#options;
    let retryMs = SPANS_RETRY_MIN_MS;
    await this.#pause(everyMs);
    while (this.#waiting.length > 0) {
      const spans = this.#take();
      const { error, mayRetry, afterMs } = await this.#send(spans);
      if (error === '') this.#succeed();
      else this.#logFailure(error);
      if (mayRetry && !this.#closing.signal.aborted) {
        this.#waiting.unshift(spans);
        this.#waitingChars += spans.length;
        // Add jitter, so that nodes do not all retry at the same time.
        await this.#pause(Math.max(afterMs, retryMs * (0.5 + Math.random() / 2)));
        retryMs = Math.min(SPANS_RETRY_MAX_MS, 2 * retryMs);
      } else {
        retryMs = SPANS_RETRY_MIN_MS;
        if (this.#waitingChars < SPANS_REQUEST_MAX_CHARS) await this.#pause(everyMs);
      }
    }
  }

  #take(): string {
    let spans = this.#waiting.shift() ?? '';
    while (spans.length + (this.#waiting[0]?.length ?? Infinity) <= SPANS_REQUEST_MAX_CHARS)
      spans += this.#waiting.shift() ?? '';
    this.#waitingChars -= spans.length;
    return spans;
  }

  async #send(spans: string): Promise<Outcome> {
    const { url, headers } = this.#options;
    try {
      const response = await fetch(url, {
        method: 'POST',
        headers: { 'user-agent': `flotilla/${VERSION}`, ...headers, 'content-type': 'application/json' },
        // A redirect would pass an API key in these headers on to another server.
        redirect: Object.keys(headers).length === 0 ? 'follow' : 'manual',
        body: this.#opening + spans.slice(0, -1) + CLOSING,
        signal: AbortSignal.timeout(SPANS_REQUEST_MAX_MS),
      });
      const body = await response.text();
      if (response.ok) return { error: partialFailure(body), mayRetry: false, afterMs: 0 };
      const afterMs = SECOND_MS * (Number(response.headers.get('retry-after')) || 0);
      const mayRetry = RETRIED_STATUSES.includes(response.status);
      return { error: `status ${response.status}`, mayRetry, afterMs: Math.min(SPANS_RETRY_MAX_MS, afterMs) };
    } catch (error) {
      // Report the cause instead of "fetch failed". If several addresses were tried, it has a code but no message.
      const { cause = error } = error as Error;
      const { code = '' } = cause as NodeJS.ErrnoException;
      return { error: errorText(cause) || code, mayRetry: true, afterMs: 0 };
    }
  }

  /** Logs only the first failure of an outage. */
  #logFailure(error: string): void {
    if (this.#isFailing) return;
    this.#isFailing = true;
    // Log only the host, because the query string may contain an API key.
    const { host } = new URL(this.#options.url);
    this.#options.log.warn({ receiver: host }, `spans cannot be delivered, and some will be lost: ${error}`);
  }

  #succeed(): void {
    if (this.#isFailing) this.#options.log.info('spans are delivered again');
    this.#isFailing = false;
  }

  async #pause(ms: number): Promise<void> {
    const { signal } = this.#closing;
    // Closing ends the pause early.
    await pause(ms, undefined, { signal }).catch(() => undefined);
  }
}

/** Returns an error message if the collector rejected some of the spans, otherwise ''. */
function partialFailure(body: string): string {
  try {
    const { partialSuccess } = JSON.parse(body) as {
      partialSuccess?: { rejectedSpans?: unknown; errorMessage?: string };
    };
    const count = Number(partialSuccess?.rejectedSpans ?? 0);
    return count > 0 ? `${count} were rejected: ${partialSuccess?.errorMessage ?? 'no reason given'}` : '';
  } catch {
    // Some collectors respond with an empty body or another format.
    return '';
  }
}
