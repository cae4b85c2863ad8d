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
  readonly #closing = new AbortController();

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
    const signal = AbortSignal.any([this.#closing.signal, AbortSignal.timeout(SEND_TIMEOUT_MS)]);
    const { send } = await import('./send.ts');
    return send({ url: opened.text, format }, { ...message, cluster: this.#cluster }, signal);
  }

  close(): void {
    this.#closing.abort();
  }
}
