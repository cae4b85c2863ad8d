/**
 * Calls the heartbeat URLs while all is well. A service that expects these calls thus notices what the cluster cannot
 * report itself: that it is entirely down, or that its messages do not get out.
 */
import { type Finding, findingOf } from '../../node/finding.ts';
import { FAILING_AFTER_COUNT } from './limits.ts';
import type { SendResult } from './send.ts';

const EVERY_MS = 60_000;
const RETRY_MS = 5_000;

interface Beat {
  dueMs: number;
  failuresCount: number;
  error: string | null;
}

export class Heartbeat {
  readonly #send: (webhook: string) => Promise<SendResult>;
  readonly #nowMs: () => number;
  #beats = new Map<string, Beat>();

  constructor(send: (webhook: string) => Promise<SendResult>, nowMs: () => number) {
    this.#send = send;
    this.#nowMs = nowMs;
  }

  /** Starts the calls that are due. */
  run(webhooks: readonly string[], isWell: () => boolean): void {
    this.#beats = new Map(
      webhooks.map((name) => [name, this.#beats.get(name) ?? { dueMs: 0, failuresCount: 0, error: null }]),
    );
    for (const [name, beat] of this.#beats) if (this.#nowMs() >= beat.dueMs && isWell()) void this.#call(name, beat);
  }

  findings(): Finding[] {
    return [...this.#beats].flatMap(([subject, { failuresCount, error }]) => {
      const warnings = failuresCount < FAILING_AFTER_COUNT ? [] : [`heartbeat ${subject} is failing: ${error}`];
      return findingOf(warnings, {
        code: 'notification-failing',
        subject,
        effect: 'Its receiver may report the cluster as down.',
      });
    });
  }

  async #call(name: string, beat: Beat): Promise<void> {
    beat.dueMs = Infinity;
    beat.error = (await this.#send(name)).error;
    beat.failuresCount = beat.error === null ? 0 : beat.failuresCount + 1;
    const isRetry = beat.failuresCount > 0 && beat.failuresCount < FAILING_AFTER_COUNT;
    beat.dueMs = this.#nowMs() + (isRetry ? RETRY_MS : EVERY_MS);
  }
}
