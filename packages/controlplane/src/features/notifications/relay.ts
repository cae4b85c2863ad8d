/** Chooses the node that sends for the leader, because the leader may be the one node without a way to the receiver. */
import type { ApiResponse } from '@flotilla/shared';
import type { ApiContext } from '../../api/context.ts';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { SEND_TIMEOUT_MS } from './limits.ts';
import type { SendResult } from './send.ts';
import type { Sender } from './sender.ts';
import type { Message } from './state/tables.ts';

const CALL = {
  method: 'POST',
  path: '/v1/notifications/relay',
  caller: { role: 'operator', actor: 'node:notifications', authorization: null },
  timeoutMs: SEND_TIMEOUT_MS + 2_000,
} as const;

export class Relay {
  readonly #host: ClusterHost;
  readonly #sender: Sender;
  readonly #call: ApiContext['callMember'];
  /** The failures of each webhook. Each one passes the turn to the next node, which keeps it for as long as it succeeds. */
  readonly #failuresCounts = new Map<string, number>();

  constructor(host: ClusterHost, sender: Sender, call: ApiContext['callMember']) {
    this.#host = host;
    this.#sender = sender;
    this.#call = call;
  }

  /** Never throws. The message must be in the outbox, unless the webhook is a heartbeat. */
  async send(webhook: string, message: Message): Promise<SendResult> {
    const { state, nodeId } = this.#host;
    const others = state.members.sortedKeys().filter((id) => id !== nodeId && state.members.get(id)?.alive === true);
    const failuresCount = this.#failuresCounts.get(webhook) ?? 0;
    const node = [nodeId, ...others][failuresCount % (others.length + 1)] ?? nodeId;
    const relayed = node === nodeId ? null : await this.#ask(node, webhook, message.id);
    const result = relayed ?? (await this.#sender.send(state, webhook, message));
    if (result.error !== null) this.#failuresCounts.set(webhook, failuresCount + 1);
    return result;
  }

  /** Returns null if the node cannot be reached. */
  #ask(node: string, urlSecret: string, id: string): Promise<SendResult | null> {
    return this.#call(node, { ...CALL, body: { urlSecret, id } }).then(
      (response) => response as ApiResponse<'POST /v1/notifications/relay'>,
      () => null,
    );
  }
}
