/** Runs the exchange of limits with real time and calls to the peers. It exists only while there are limits to share. */
import { randomUUID } from 'node:crypto';
import { errorText, type Quotas, sharedClockMs } from '@flotilla/shared';
import type { NodeServices } from '../../node/feature.ts';
import type { Caller } from '../../rpc/delegated-call.ts';
import { PeerConnections } from '../../rpc/peer-connections.ts';
import type { LimitHolders } from '../../state/limit-holders.ts';
import { Exchange } from './exchange.ts';
import { HubExchange } from './hub/hub-exchange.ts';
import { isHubReply } from './hub/messages.ts';
import { isReply } from './messages.ts';
import { type Call, CALL_TIMEOUT_MS, type Protocol } from './protocol.ts';

export const REPORT_PATH = '/v1/quotas/reports';
export const HUB_REPORT_PATH = '/v1/quotas/hub-reports';
export const REPORT_ROLE = 'admin';

const CALLER: Caller = { role: REPORT_ROLE, actor: 'quotas', authorization: null };

export const nowMs = (): number => sharedClockMs(performance.now());

export class Sharing {
  readonly exchange: Protocol;
  readonly usesHub: boolean;
  /** The last error of each peer whose calls fail. */
  readonly #errors = new Map<string, string>();
  readonly #node: NodeServices;
  readonly #connections: PeerConnections;
  readonly #quotas: Quotas;
  #timer: NodeJS.Timeout | undefined;
  #isWaiting = false;
  #isClosed = false;

  constructor(node: NodeServices, quotas: Quotas, usesHub: boolean) {
    this.usesHub = usesHub;
    this.#node = node;
    this.#connections = new PeerConnections(node);
    this.#quotas = quotas;
    const options = { self: node.settings.nodeId, session: randomUUID(), quotas };
    this.exchange = usesHub ? new HubExchange(options) : new Exchange(options);
  }

  get warnings(): string[] {
    const { missing } = this.exchange;
    if (!this.usesHub)
      return [...this.#errors]
        .filter(([id]) => missing.includes(id))
        .map(([id, error]) => `cannot share limits with ${id}, so its share is not available here: ${error}`);
    if (missing.length === 0) return [];
    const [error = 'check that they run and can reach the API ports of the other nodes'] = missing.flatMap(
      (id) => this.#errors.get(id) ?? [],
    );
    return [`cannot share limits with ${missing.join(', ')}, so their shares are not available here: ${error}`];
  }

  setMembers(nodes: LimitHolders): void {
    const ids = nodes.members;
    this.exchange.setMembers(nodes, nowMs());
    this.#connections.keepOnly(ids);
    for (const id of this.#errors.keys()) if (!ids.includes(id)) this.#errors.delete(id);
  }

  receive(report: object): object {
    const reply = this.exchange.receive(report, nowMs());
    this.tick();
    return reply;
  }

  tick(): void {
    if (this.#isClosed) return;
    const startMs = nowMs();
    for (const call of this.exchange.tick(startMs)) void this.#send(call);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.tick(), Math.ceil(this.exchange.nextTickMs(startMs) - startMs)).unref();
    const { shares } = this.#quotas;
    if (this.#isWaiting || shares.isUrgent) return;
    this.#isWaiting = true;
    void shares.whenUrgent().finally(() => {
      this.#isWaiting = false;
      this.tick();
    });
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#connections.keepOnly([]);
    // Ends the wait for urgency.
    this.#quotas.shares.urge();
  }

  async #send({ to, report }: Call): Promise<void> {
    const [path, isValid] = this.usesHub ? [HUB_REPORT_PATH, isHubReply] : [REPORT_PATH, isReply];
    let reply: object | null = null;
    try {
      const api = this.#node.api.host().state.members.get(to)?.api;
      const post = { id: to, api, path, body: report, timeoutMs: CALL_TIMEOUT_MS };
      const response = await this.#connections.post(post, CALLER);
      if (!isValid(response)) throw new Error('the response has an unknown format');
      reply = response as object;
      this.#errors.delete(to);
    } catch (error) {
      this.#errors.set(to, errorText(error));
    }
    if (this.#isClosed) return;
    this.exchange.settle(to, reply, nowMs());
    this.tick();
  }
}
