/**
 * Sends the spans of the proxy threads to whoever collects them, by OTLP over HTTP with JSON
 * (https://opentelemetry.io/docs/specs/otlp/#otlphttp). Written for this one message: OpenTelemetry's own libraries are fifteen packages
 * for it. Nothing waits for it; what nobody takes is kept for a while, then lost.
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

/** After any other one, the same spans must not be sent again. */
const RETRIED_STATUSES = [429, 502, 503, 504];
const SECOND_MS = 1_000;
/** What stands after the spans in each request. */
const CLOSING = ']}]}]}';

export interface SpanExportOptions {
  readonly url: string;
  readonly clusterName: string;
  readonly nodeId: string;
  readonly log: Logger;
  /** Pause between two requests, in which spans are collected. */
  readonly everyMs?: number;
}

interface Outcome {
  /** '' where all were taken. */
  readonly fault: string;
  readonly mayRetry: boolean;
  /** As long as the receiver wants to be left alone. */
  readonly afterMs: number;
}

export class SpanExport {
  readonly #options: SpanExportOptions;
  /** What stands before the spans in each request. */
  readonly #opening: string;
  readonly #waiting: string[] = [];
  #waitingChars = 0;
  #sending: Promise<void> | null = null;
  readonly #closing = new AbortController();
  /** Told of, and not over yet. */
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

  /** In JSON, each with a comma behind it. */
  add(spans: string): void {
    this.#waiting.push(spans);
    this.#waitingChars += spans.length;
    while (this.#waitingChars > SPANS_WAITING_MAX_CHARS) {
      this.#waitingChars -= this.#waiting.shift()?.length ?? 0;
      this.#complain('more than can be sent');
    }
    this.#sending ??= this.#sendAll().finally(() => (this.#sending = null));
  }

  /** The last ones get a moment. */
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
      const { fault, mayRetry, afterMs } = await this.#send(spans);
      if (fault === '') this.#succeed();
      else this.#complain(fault);
      if (mayRetry && !this.#closing.signal.aborted) {
        this.#waiting.unshift(spans);
        this.#waitingChars += spans.length;
        // Not all nodes at the same moment.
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
    try {
      const response = await fetch(this.#options.url, {
        method: 'POST',
        headers: { 'content-type': 'application/json', 'user-agent': `flotilla/${VERSION}` },
        body: this.#opening + spans.slice(0, -1) + CLOSING,
        signal: AbortSignal.timeout(SPANS_REQUEST_MAX_MS),
      });
      const answer = await response.text();
      if (response.ok) return { fault: partialFault(answer), mayRetry: false, afterMs: 0 };
      const afterMs = SECOND_MS * (Number(response.headers.get('retry-after')) || 0);
      const mayRetry = RETRIED_STATUSES.includes(response.status);
      return { fault: `status ${response.status}`, mayRetry, afterMs: Math.min(SPANS_RETRY_MAX_MS, afterMs) };
    } catch (error) {
      // `fetch failed` alone would help nobody; where several addresses were tried, only the code says more.
      const { cause = error } = error as Error;
      const { code = '' } = cause as NodeJS.ErrnoException;
      return { fault: errorText(cause) || code, mayRetry: true, afterMs: 0 };
    }
  }

  /** Once, not for each second of an outage. */
  #complain(fault: string): void {
    if (this.#isFailing) return;
    this.#isFailing = true;
    // Its query may hold a key.
    const { host } = new URL(this.#options.url);
    this.#options.log.warn({ receiver: host }, `spans cannot be delivered, and some will be lost: ${fault}`);
  }

  #succeed(): void {
    if (this.#isFailing) this.#options.log.info('spans are delivered again');
    this.#isFailing = false;
  }

  async #pause(ms: number): Promise<void> {
    const { signal } = this.#closing;
    // A node that stops goes on at once.
    await pause(ms, undefined, { signal }).catch(() => undefined);
  }
}

/** A receiver may take some spans and refuse others. */
function partialFault(answer: string): string {
  try {
    const { partialSuccess } = JSON.parse(answer) as {
      partialSuccess?: { rejectedSpans?: unknown; errorMessage?: string };
    };
    const count = Number(partialSuccess?.rejectedSpans ?? 0);
    return count > 0 ? `${count} were refused: ${partialSuccess?.errorMessage ?? 'no reason given'}` : '';
  } catch {
    // Some answer with nothing, or in another format.
    return '';
  }
}
