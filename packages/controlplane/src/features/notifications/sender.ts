/** Finds the URL of a webhook in the replicated state, and sends messages to it from this node. */
import type { Keyring } from '../../secrets/keyring.ts';
import type { ReadonlyState } from '../../state/state.ts';
import type { Notification } from './formats.ts';
import { SEND_TIMEOUT_MS } from './limits.ts';
import type { SendResult } from './send.ts';
import { configuredReceivers } from './state/outbox.ts';

export class Sender {
  readonly #keyring: Keyring;
  readonly #cluster: string;
  readonly #attempts = new Set<AbortController>();

  constructor(keyring: Keyring, cluster: string) {
    this.#keyring = keyring;
    this.#cluster = cluster;
  }

  async send(state: ReadonlyState, webhook: string, message: Omit<Notification, 'cluster'>): Promise<SendResult> {
    const format = configuredReceivers(state).find(({ urlSecret }) => urlSecret === webhook)?.format;
    const stored = state.secrets.get(webhook)?.value;
    if (format === undefined || stored === undefined) return { error: 'the webhook is no longer configured' };
    if (stored === '') return { error: 'the secret is empty, because the backup did not include it' };
    const opened = this.#keyring.open(webhook, stored, 'secret');
    if (!opened.ok) return { error: `the secret ${opened.reason}` };
    const attempt = new AbortController();
    const timer = setTimeout(() => attempt.abort(), SEND_TIMEOUT_MS);
    this.#attempts.add(attempt);
    try {
      const { send } = await import('./send.ts');
      return await send({ url: opened.text, format }, { ...message, cluster: this.#cluster }, attempt.signal);
    } finally {
      clearTimeout(timer);
      this.#attempts.delete(attempt);
    }
  }

  close(): void {
    for (const attempt of this.#attempts) attempt.abort();
  }
}
