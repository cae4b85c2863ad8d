/** Connects in-process proxies to the login tables of several nodes, in place of control threads and their API. */
import { exchangeLogin, type LoginReply, type LoginRequest, LoginTable } from '@flotilla/shared';

export class LoginNetwork {
  /** Replace a table to restart its node. */
  readonly tables: LoginTable[];
  /** The nodes whose control threads are down. */
  readonly stopped = new Set<number>();
  /** The nodes that reach no other node. */
  readonly cutOff = new Set<number>();
  /** Every request that has reached a table, as JSON. */
  readonly messages: string[] = [];
  /** Runs before each request and each reply is delivered. */
  transit: () => Promise<unknown> = () => Promise.resolve();
  /** Offset added to the clock of the tables. */
  aheadMs = 0;

  constructor(nodeCount: number) {
    this.tables = Array.from({ length: nodeCount }, () => new LoginTable());
  }

  /** Returns `DataplaneContext.logins` for a proxy of this node. */
  linkOf(from: number): (request: LoginRequest) => Promise<LoginReply | null> {
    const ids = [...this.tables.keys()].map(String);
    const send = (id: string, request: LoginRequest) => this.#send(from, Number(id), request);
    return async (request) => (this.stopped.has(from) ? null : exchangeLogin(request, { ids, send }));
  }

  async #send(from: number, to: number, request: LoginRequest): Promise<LoginReply | null> {
    await this.transit();
    if (this.stopped.has(to) || (from !== to && (this.cutOff.has(from) || this.cutOff.has(to)))) return null;
    this.messages.push(JSON.stringify(request));
    const reply = this.tables[to]?.apply(request, performance.now() + this.aheadMs) ?? null;
    await this.transit();
    return reply;
  }
}
