/**
 * Delivers queued messages. Each webhook has its own attempt and backoff, and gets its messages one at a time, oldest
 * first. The courier has no timer: its owner calls `run` in each round.
 */
import { FAILING_AFTER_COUNT, RETRY_AFTER_MAX_MS, RETRY_MAX_MS, SEND_PAUSE_MS } from './limits.ts';
import type { SendResult } from './send.ts';
import type { DeliveryReport } from './state/commands.ts';
import type { Message } from './state/tables.ts';

export interface CourierOptions {
  /** The oldest message that waits for the webhook. */
  readonly next: (webhook: string) => Message | undefined;
  /** Must not throw. */
  readonly send: (webhook: string, message: Message) => Promise<SendResult>;
  /** Updates the queue. Called for each accepted message, and for each failure once the webhook counts as failing. */
  readonly report: (report: DeliveryReport) => Promise<void>;
  readonly onError: (error: unknown) => void;
  /** A monotonic clock. */
  readonly nowMs: () => number;
}

interface Lane {
  attempt: Promise<void> | null;
  notBeforeMs: number;
  failuresCount: number;
  /** If the report of an accepted message fails, only the report is repeated. */
  acceptedId: string | null;
}

export class Courier {
  readonly #options: CourierOptions;
  readonly #lanes = new Map<string, Lane>();

  constructor(options: CourierOptions) {
    this.#options = options;
  }

  /** Starts the attempts that are due, and does not wait for them. */
  run(webhooks: readonly string[]): void {
    const { next, nowMs, onError } = this.#options;
    for (const [name, { attempt }] of this.#lanes)
      if (attempt === null && !webhooks.includes(name)) this.#lanes.delete(name);
    for (const webhook of webhooks) {
      const lane = this.#lanes.getOrInsert(webhook, {
        attempt: null,
        notBeforeMs: 0,
        failuresCount: 0,
        acceptedId: null,
      });
      const message = lane.attempt === null && nowMs() >= lane.notBeforeMs ? next(webhook) : undefined;
      if (message === undefined) continue;
      lane.attempt = this.#attempt(webhook, lane, message)
        .catch(onError)
        .finally(() => (lane.attempt = null));
    }
  }

  /** Ends the backoff of all webhooks, because a URL may have been corrected. */
  retryNow(): void {
    for (const lane of this.#lanes.values()) if (lane.failuresCount > 0) lane.notBeforeMs = 0;
  }

  /** Resolves when the current attempts have ended. */
  async settled(): Promise<void> {
    await Promise.all([...this.#lanes.values()].flatMap(({ attempt }) => attempt ?? []));
  }

  async #attempt(webhook: string, lane: Lane, message: Message): Promise<void> {
    const { send, report, nowMs } = this.#options;
    const { id } = message;
    const result: SendResult = lane.acceptedId === id ? { error: null } : await send(webhook, message);
    const { error, isRejected = false, retryAfterMs = 0 } = result;
    lane.failuresCount = error === null ? 0 : lane.failuresCount + 1;
    const backoffMs = Math.min(SEND_PAUSE_MS * 2 ** Math.max(0, lane.failuresCount - 1), RETRY_MAX_MS);
    lane.notBeforeMs = nowMs() + Math.max(backoffMs, Math.min(retryAfterMs, RETRY_AFTER_MAX_MS));
    if (error === null) lane.acceptedId = id;
    // A long Retry-After holds up messages just like repeated failures.
    else if (lane.failuresCount < FAILING_AFTER_COUNT && retryAfterMs <= RETRY_MAX_MS) return;
    await report({ webhook, id, error, isDropped: isRejected });
  }
}
