/** What queues and connection pools need to know about a request before it is sent. */
import type { ProxiedAddresses } from '../base/connection.ts';
import type { ReuseCheck } from '../upstream/user.ts';
import type { Exchange } from './exchange.ts';
import { proofFor } from './retries/retry.ts';

export abstract class QueuedAttempt {
  abstract readonly exchange: Exchange;

  get method(): string {
    return this.exchange.method;
  }

  get upgradeOffer(): string {
    return this.exchange.upgradeRequested ? (this.exchange.head.field('upgrade') ?? '') : '';
  }

  get reuseCheck(): ReuseCheck {
    return proofFor(this.exchange);
  }

  proxiedAddresses(): ProxiedAddresses {
    return this.exchange.client.addresses();
  }

  get queueKey(): string {
    return this.exchange.selector.queueKey;
  }

  get queueDelayMs(): number | null {
    const { selector } = this.exchange;
    return selector.waitsForSession ? null : (selector.steering?.queueDelayMs ?? null);
  }

  get queueLimitMs(): number {
    return this.exchange.selector.queueLimitMs;
  }

  findBackend(): boolean {
    const { selector } = this.exchange;
    const { waitsForSession } = selector;
    // The two kinds of wait have different limits, so a request that changes between them joins the queue again.
    return (
      selector.chooseFromQueue() === null || !selector.waitsForPool || selector.waitsForSession !== waitsForSession
    );
  }

  hasLostBackend(): boolean {
    return this.exchange.selector.hasLostBackend();
  }
}
